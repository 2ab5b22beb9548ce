// Six nightly builds of one broker: good, buggy, buggy, unable to start, fixed, and buggy again. It has a server of its own.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, test } from "@playwright/test";
import type { CampaignMessage } from "../src/api/types";
import { complaints, expectAccessible, expectNoOverflow, picture, shoot } from "./support/page";

const PROGRAM = process.env["PERJURY_PROGRAM"] ?? "perjury";
const PLAN = `name = "nightly"
seeds = [1, 2, 3]
verify_fixes = true

[run]
cluster = "mybroker"
nodes = 1
time_limit = "3s"
nemesis = ["none"]
rate = 300
concurrency = 4
`;
const BUGGY = 'bugs = ["duplicate-on-retry"]';
const SIGNATURE = "retry-appended-again";

test.describe.configure({ mode: "serial" });

let dir: string;
let server: ChildProcess;
let origin: string;
let receiver: Server;
let isReceiving = true;
const messages: CampaignMessage[] = [];

const options = () => ({ cwd: dir, env: { ...process.env, PERJURY_CLUSTERS: join(dir, "clusters.toml") } });

async function serve(): Promise<void> {
  const notify = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/hook`;
  const words = ["serve", "--no-token", "--bind", "127.0.0.1:0", "--notify", notify];
  const child = spawn(PROGRAM, [...words, "--public-url", "https://perjury.example"], {
    ...options(),
    stdio: ["ignore", "pipe", "ignore"],
  });
  server = child;
  origin = new URL(/http:\S+/.exec(String(await once(child.stdout, "data")))?.[0] ?? "").origin;
}

/** The exit code of a command, and what it printed, as one line. */
function perjury(...words: string[]): Promise<{ code: number; said: string }> {
  return new Promise((done) => {
    execFile(PROGRAM, words, options(), (error, out, err) =>
      done({ code: Number(error?.code ?? 0), said: `${out} ${err}`.replace(/\s+/g, " ") }),
    );
  });
}

async function night(build: number, broker: string): Promise<{ code: number; said: string }> {
  await writeFile(join(dir, "clusters.toml"), `[mybroker]\ncluster = "testbed"\n${broker}\n`);
  return perjury("campaign", "run", "nightly.toml", "--build", String(build), "--only-new");
}

test.beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), "builds-"));
  await writeFile(join(dir, "clusters.toml"), "");
  await writeFile(join(dir, "nightly.toml"), PLAN);
  receiver = createServer((request, response) => {
    text(request).then(
      (body) => {
        if (isReceiving) messages.push(JSON.parse(body) as CampaignMessage);
        response.writeHead(isReceiving ? 200 : 503).end();
      },
      // The test kills the server as soon as a request begins, which can be before its body has arrived.
      () => response.destroy(),
    );
  });
  await once(receiver.listen(0, "127.0.0.1"), "listening");
  messages.length = 0;
  await serve();
});

test.afterAll(async () => {
  if (server.kill()) await once(server, "exit");
  receiver.close();
  await rm(dir, { recursive: true });
});

test("five builds are told in the terminal, in five messages and on the page, and a sixth is a regression @picture", async ({
  page,
}) => {
  test.setTimeout(600_000);
  const errors = complaints(page);
  const nights = [await night(1, ""), await night(2, BUGGY), await night(3, BUGGY)];
  await expect.poll(() => messages.length).toBe(3);
  // The fourth message finds no receiver, and has to outlast a crash of the server.
  isReceiving = false;
  const refused = once(receiver, "request");
  nights.push(await night(4, 'binary = "/bin/false"'));
  await refused;
  server.kill("SIGKILL");
  await once(server, "exit");
  nights.push(await night(5, ""));
  isReceiving = true;
  await serve();
  await expect.poll(() => messages.length).toBe(5);

  const told = [
    /build 1: no findings/,
    /New: .*It began with build 2/,
    /Still present: .*It began with build 2.*last in build 3/,
    /Not tested: Build 4 could not start.*exit code 1/,
    /Fixed: .*Build 5 fixed it: \d+ tries passed, and it used to occur in \d of \d runs/,
  ];
  told.forEach((words, at) => {
    expect(nights[at]?.said).toMatch(words);
    expect(messages[at]?.text).toMatch(words);
    expect(messages[at]?.text).toContain(`https://perjury.example/campaigns/${messages[at]?.campaign}`);
  });
  expect(nights.map(({ code }) => code === 1)).toEqual([false, true, false, false, false]);
  expect(nights[3]?.code).toBe(2);
  expect(messages[1]?.text).toContain(`https://perjury.example/findings/${SIGNATURE}?cluster=mybroker`);
  expect((await perjury("findings")).said).toMatch(/gone, .*began with build 2.*Build 5 fixed it/);

  await page.goto(origin);
  const shown = page.getByTestId("since").getByTestId("change").filter({ visible: true });
  await expect(shown).toHaveText([/Fixed.*Build 5 fixed it/, /Build 4 could not start/, /New.*began with build 2/]);
  const cells = page
    .getByTestId("build-grid")
    .getByRole("row", { name: /No duplicates/ })
    .getByRole("cell");
  // Without faults, only the bug makes producers retry.
  const broken = /broken in [1-3] of \d/;
  await expect(cells).toHaveText(["not tested", broken, broken, /did not start/, "not tested"]);
  await expectAccessible(page);
  await shoot(page, "builds");
  await picture(page, "builds");
  await cells.nth(1).getByRole("link").click();
  await expect(page.getByRole("row").filter({ hasText: "invalid" }).first()).toBeVisible();
  expect(new URL(page.url()).searchParams.get("build")).toBe("2");
  await page.goBack();
  await shown.first().getByRole("link").click();
  await expect(page.getByTestId("answer")).toContainText(/gone.*began with build 2.*Build 5 fixed it/);
  await page.goBack();
  await page.getByRole("button", { name: "Mark as seen" }).click();
  await expect(page.getByTestId("since")).toContainText("Nothing has changed");

  const sixth = await night(6, BUGGY);
  const regression = /Regression.*It came back with build 6, after build 5 had fixed it/;
  expect(sixth.said).toMatch(regression);
  expect(sixth.code).toBe(1);
  await expect.poll(() => messages.at(5)?.text).toMatch(regression);
  await page.reload();
  await expect(shown).toHaveText([regression]);
  await page.setViewportSize({ width: 390, height: 900 });
  await expectNoOverflow(page);
  expect(messages).toHaveLength(6);
  expect(errors).toEqual([]);
});

test("a campaign's plan gets a timetable, which executes it with new seeds until it is paused", async ({ page }) => {
  await page.goto(`${origin}/campaigns/${messages[0]?.campaign}`);
  await page.getByRole("button", { name: "Run on a timetable" }).click();
  await page.getByLabel("Cron expression").fill("every night");
  await page.getByRole("button", { name: "Save the timetable" }).click();
  await expect(page.getByRole("alert")).toContainText("no usable cron expression");
  await page.getByLabel("Cron expression").fill("* * * * * *");
  await page.getByRole("button", { name: "Save the timetable" }).click();
  const row = page.getByTestId("timetable");
  await expect(row.getByRole("link", { name: "last campaign" })).toBeVisible();
  await row.getByRole("button", { name: "Pause" }).click();
  await expect(row).toContainText("paused");
  await expectAccessible(page);
  await shoot(page, "timetables");
  await row.getByRole("link", { name: "last campaign" }).click();
  const answer = await page.request.get(page.url().replace("/campaigns/", "/api/v1/campaigns/"));
  const { runs } = (await answer.json()) as { runs: { seed: number }[] };
  expect(runs.filter(({ seed }) => seed > 3)).toHaveLength(3);
});

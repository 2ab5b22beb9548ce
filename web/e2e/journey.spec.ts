// From an empty store to a filed ticket whose attachment verifies, in the browser alone. It has a server of its own.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, type Locator, type Page, test } from "@playwright/test";
import { strFromU8, strToU8, unzipSync, zipSync } from "fflate";
import { complaints, expectNoOverflow, share, shoot } from "./support/page";
import { type Issue, ISSUES, PROJECT, startTracker, type Tracker } from "./support/tracker";

const PLAN = `name = "journey"
seeds = [1]

[run]
bugs = ["batch-cut"]
time_limit = "1m"
nemesis = ["none"]
rate = 60
concurrency = 4
`;

test.describe.configure({ mode: "serial" });
test.use({ actionTimeout: 60_000 });

let tracker: Tracker;
let server: ChildProcess;
let store: string;
let entrance: URL;

test.beforeAll(async () => {
  [tracker, store] = await Promise.all([startTracker(), mkdtemp(join(tmpdir(), "journey-"))]);
  await writeFile(join(store, "clusters.toml"), "");
  await writeFile(
    join(store, "applications.toml"),
    '[invoicing]\nrun = "exit 7"\ninput = ["a"]\neffects = ["topic:b"]',
  );
  const tickets = ["--tracker", "gitea", "--tracker-url", tracker.url, "--tracker-project", PROJECT];
  const child = spawn(
    process.env["PERJURY_PROGRAM"] ?? "perjury",
    ["serve", "--store", store, "--bind", "127.0.0.1:0", ...tickets],
    {
      env: { ...process.env, PERJURY_GITEA_TOKEN: tracker.token, PERJURY_CLUSTERS: join(store, "clusters.toml") },
      stdio: ["ignore", "pipe", "inherit"],
    },
  );
  server = child;
  entrance = new URL(/http:\S+/.exec(String(await once(child.stdout, "data")))?.[0] ?? "");
});

test.afterAll(async () => {
  if (server.kill()) await once(server, "exit");
  tracker.close();
  await rm(store, { recursive: true });
});

async function downloaded(button: Locator): Promise<string> {
  const [download] = await Promise.all([button.page().waitForEvent("download"), button.click()]);
  return readFile(await download.path(), "utf8");
}

async function upload(page: Page, zip: Uint8Array): Promise<void> {
  await page.goto(entrance.origin);
  await page.getByRole("button", { name: "Check a history" }).click();
  await page
    .locator("input[type=file]")
    .setInputFiles({ name: "attached.zip", mimeType: "application/zip", buffer: Buffer.from(zip) });
  await page.getByRole("button", { name: "Check it" }).click();
}

test("a campaign's finding is filed from its preview, and its attachment verifies", async ({ page, request }) => {
  const errors = complaints(page);
  const answers: Promise<string>[] = [];
  page.on("requestfinished", (sent) =>
    answers.push(
      sent
        .response()
        .then((r) => r?.text() ?? "")
        .catch(() => ""),
    ),
  );
  await page.goto(entrance.href);
  await page.getByRole("link", { name: "Choose a plan" }).click();
  await expect(page.getByTestId("plan-ok")).toBeVisible();
  await page.getByRole("textbox", { name: "Plan, as TOML" }).fill(PLAN);
  const start = page.getByRole("button", { name: "Start the campaign" });
  await expect(page.getByTestId("plan-ok")).toContainText("1 run");
  await expect(start).toBeEnabled();
  // The click that leaves the field also starts the campaign.
  await page.getByLabel(/^Duration/).fill("3s");
  await start.click();
  await expect(page.getByTestId("campaign")).toContainText("done", { timeout: 180_000 });
  expect(await downloaded(page.getByRole("link", { name: "Download as Markdown" }))).toMatch(
    /\| 1 \| invalid \| \d+ \| [1-9]/,
  );

  await page.getByRole("link", { name: "Findings" }).click();
  await page.getByTestId("finding").first().getByRole("link").first().click();
  await expect(page.getByTestId("finding-title")).toBeVisible();
  const finding = page.url();
  await shoot(page, "journey-finding");
  await page.getByRole("button", { name: "File a ticket" }).click();
  const previewed = await page.getByRole("group", { name: "Preview of the ticket" }).locator("pre").innerText();
  await page.getByRole("button", { name: `File in ${PROJECT}` }).click();
  await expect(page.getByRole("link", { name: "ticket 1" })).toBeVisible();

  const fromTracker = (url: string) => request.get(url, { headers: { authorization: `token ${tracker.token}` } });
  const issues = async () => (await (await fromTracker(tracker.url + ISSUES)).json()) as Issue[];
  const [issue] = await issues();
  expect(previewed).toContain(issue?.title);
  await page.goto(/The whole report: (\S+)/.exec(issue?.body ?? "")?.[1] ?? "");
  await expect(page.getByTestId("verdict")).toContainText(/invalid/i);
  await share(page);
  await page.getByRole("button", { name: "File a ticket" }).click();
  await page.getByRole("button", { name: `File in ${PROJECT}` }).click();
  await expect(page.getByRole("link", { name: "Open the ticket" })).toHaveAttribute("href", issue?.html_url ?? "");
  expect(await issues()).toHaveLength(1);
  await shoot(page, "journey-filed");

  const attached = await (await fromTracker(issue?.assets[0]?.browser_download_url ?? "")).body();
  const files = unzipSync(attached);
  expect(Object.keys(files)).toContain("logs/node-1.log");
  const verification = page.getByTestId("verification");
  await upload(page, attached);
  await expect(verification).toContainText(/^Unsigned.*made it\.VERIFIED/);
  await upload(page, zipSync(files));
  await expect(verification).toContainText(/^Unsigned.*packed it again/s);
  const forged = strFromU8(files["history.jsonl"] ?? new Uint8Array()).replace('"acks":"all"', '"acks":"1"');
  await upload(page, zipSync({ ...files, "history.jsonl": strToU8(forged) }));
  await expect(verification).toContainText(/^Changed.*history\.jsonl: its content/s);
  await page.setViewportSize({ width: 390, height: 900 });
  await expectNoOverflow(page);
  await shoot(page, "journey-changed");

  await page.goto(finding);
  await expect(page.getByRole("main")).toContainText("1 of 1 run");
  expect((await Promise.all(answers)).filter((text) => text.includes(tracker.token))).toEqual([]);
  expect(errors).toEqual([]);
});

test("several files are checked together, and again with the answer to their question", async ({ page }) => {
  const joined = await readFile("../histories/unknown/gap-in-the-log-of-an-application.log", "utf8");
  const files = joined
    .split("==> ")
    .slice(1)
    .map((part) => part.split(" <==\n"))
    .map(([name = "", text = ""]) => ({ name, mimeType: "text/plain", buffer: Buffer.from(text) }));
  await page.setViewportSize({ width: 390, height: 900 });
  await page.goto(entrance.href);
  await page.getByRole("button", { name: "Check a history" }).click();
  await page.locator("input[type=file]").setInputFiles(files);
  await page.getByRole("button", { name: "Check it" }).click();
  await expect(page.locator(".upload").getByRole("status")).toContainText("unless its log is incomplete");
  await page.getByLabel("Role of app.log").selectOption("alone");
  await expectNoOverflow(page);
  await shoot(page, "journey-question");
  await page.getByRole("button", { name: "Check again" }).click();
  await expect(page.getByTestId("verdict")).toContainText(/invalid/i);
});

test("a source and a sink are compared, and the missing records downloaded", async ({ page }) => {
  const files = Object.entries({ "source.csv": "no,sum\n1,5\n2,5\n3,5\n", "sink.csv": "sum,no\n5,1\n5,3\n" });
  await page.goto(entrance.href);
  await page.getByRole("button", { name: "Check a history" }).click();
  await page
    .locator("input[type=file]")
    .setInputFiles(files.map(([name, text]) => ({ name, mimeType: "text/csv", buffer: Buffer.from(text) })));
  await page.getByLabel("Role of source.csv").selectOption("sent");
  await page.getByText("Settings, layout and claims").click();
  await page.getByLabel("Column or field").fill("no");
  await page.getByRole("button", { name: "Check it" }).click();
  expect(await downloaded(page.getByRole("button", { name: "(CSV)" }))).toMatch(/\n"lost",".*source.csv","",2,""\n$/);
  await shoot(page, "journey-sides", { fullPage: true });
});

test("a fault is scheduled in the form, and its run is stopped", async ({ page }) => {
  await page.setViewportSize({ width: 390, height: 900 });
  await page.goto(entrance.href);
  await page.getByRole("link", { name: "New campaign" }).click();
  await expect(page.getByTestId("plan-ok")).toBeVisible();
  await page.getByRole("textbox", { name: "Plan, as TOML" }).fill(PLAN.replace(/bugs.*/, "").replace("1m", "1h"));
  await page.getByRole("button", { name: "Schedule a fault" }).click();
  await page.getByRole("group", { name: "Fault 1" }).getByRole("combobox").first().selectOption("pause");
  await expectNoOverflow(page);
  await shoot(page, "journey-schedule");
  await page.getByRole("button", { name: "Start the campaign" }).click();
  const live = page.getByTestId("live");
  await expect(live).toContainText(/about .* left.*The fault pause hit broker \d/s);
  await live.getByRole("link").first().click();
  await expect(page.getByRole("link", { name: "Its campaign" })).toBeVisible();
  await shoot(page, "journey-live", { fullPage: true });
  await page.getByRole("button", { name: "Stop this run" }).click();
  await expect(page.getByRole("main")).toContainText("It was interrupted.");
});

test("a configured application is tested from the form, and again from its report", async ({ page }) => {
  await page.goto(entrance.href);
  await page.getByRole("link", { name: "New campaign" }).click();
  await expect(page.getByTestId("plan-ok")).toBeVisible();
  await page.getByRole("combobox", { name: "Application" }).selectOption("invoicing");
  await page.getByRole("button", { name: "Start the campaign" }).click();
  await expect(page.getByTestId("campaign")).toContainText("done");
  await page.locator("#matrix a[href^='/runs/']").first().click();
  await expect(page.getByTestId("verdict")).toContainText(/unknown.*\b7\b/is);
  await page.getByRole("button", { name: "Run again" }).click();
  await expect(page.getByTestId("campaign")).toContainText("done");
});

// What a report page shows of anomalies and runs that the demo's store has none of: cycles, prefixes, goals, logs of
// ten million offsets, runs that are under way.

import { pathToFileURL } from "node:url";
import { expect, type Page, type Route, test } from "@playwright/test";
import type { Finding, Report, RunDetail } from "../src/api/types";
import { FINDING, json, KNOWN, LEDGER, LOSSY, mock, refuse, REMEDY, SESSION, UPSTREAM } from "./support/mock";
import { complaints, drawn, expectAccessibleInBoth, expectNoOverflow, share, shoot, unfold } from "./support/page";
import { ID, anomaly, detail, REPORT, TIMELINE, open } from "./support/kinds";

test("a cycle of operations is drawn, with a sentence for each edge", async ({ page }) => {
  const errors = complaints(page);
  await open(page, "complete");
  const proof = page.locator(".hero");
  await expect(proof.getByRole("group", { name: /A cycle of 3 operations: T1 before T2 \(wr\)/ })).toBeVisible();
  await expect(proof.locator(".cycle-steps li")).toHaveCount(3);
  await expect(proof.locator(".cycle-steps li").last()).toContainText(
    "However, T3 < T1 because T3 ended before T1 began",
  );
  await expect(proof).toContainText("A contradiction");
  await expect(page.getByRole("row", { name: /election/ })).toContainText("missed");
  await expect(page.getByRole("row", { name: /formation/ })).toContainText("met");
  await unfold(page, "sure");
  await expect(page.locator("#sure")).toContainText("1 could not decide");
  await shoot(page, "cycle", { fullPage: true });
  await expectAccessibleInBoth(page);
  await proof.getByRole("link", { name: "T3 6" }).click();
  await expect(page).toHaveURL(/op=6/);
  expect(errors).toEqual([]);
});

test("operations get no wall-clock time where the history does not say when it began", async ({ page }) => {
  await open(page, "complete");
  await page.locator(".hero").getByRole("link", { name: "T3 6" }).click();
  const moment = page.getByTestId("drawer").getByTestId("operation");
  await expect(moment).toContainText("1.010 s");
  await expect(moment).not.toContainText("2026-");
});

test("the longest linearizable prefix and operations of every outcome are drawn", async ({ page }) => {
  const errors = complaints(page);
  await open(page, "complete");
  const proof = page.locator(".example-body");
  await expect(page.locator("#anomalies")).toBeVisible();
  await page.keyboard.press("n");
  await page.keyboard.press("n");
  await expect(proof.getByRole("region", { name: "Longest linearizable prefix" })).toContainText(
    "40 operations before event 9 can be put into an order",
  );
  await expect(proof).toContainText("operation 9 read 13, which nobody had sent");
  await expect(proof.getByRole("link", { name: /^9 .*info, by client 3/ })).toBeVisible();
  await expect(proof.getByRole("link", { name: /^11 .*fail, by client 0/ })).toBeVisible();
  await expect(proof.getByLabel("Leaders of orders-0")).toBeVisible();
  await proof.getByText("Show as a table").click();
  await expect(proof.getByRole("row", { name: /op 9/ })).toContainText("timed out");
  await shoot(page, "prefix", { fullPage: true });
  await page.setViewportSize({ width: 400, height: 800 });
  await expectNoOverflow(page);
  expect(errors).toEqual([]);
});

test("a log of ten million offsets is scrolled by windows", async ({ page }) => {
  const errors = complaints(page);
  const asked: number[] = [];
  await open(page, "complete", asked);
  await unfold(page, "log");
  const box = page.getByTestId("log-box");
  await expect(box).toHaveAttribute("aria-label", "Log of orders-0: offsets 0 to 9999999");
  await box.focus();
  await page.keyboard.press("End");
  await expect(box.getByRole("rowheader", { name: "9999999" })).toBeInViewport();
  await page.getByLabel("Offset", { exact: true }).fill("5000000");
  await page.getByRole("button", { name: "Go" }).click();
  await expect(box.locator("tr.here")).toContainText("5000000");
  await expect(box.locator("tr.here").locator(".op-link").first()).toBeVisible();
  await page.keyboard.press("Tab");
  // The scroll bar reaches every part, though no element is ten million rows high.
  await box.evaluate((e) => (e.scrollTop = e.scrollHeight / 4));
  await expect.poll(async () => Number(await box.locator("tbody th").first().innerText())).toBeGreaterThan(2_000_000);
  expect(await box.locator("tbody tr").count()).toBeLessThanOrEqual(16);
  expect(asked.length).toBeLessThan(20);
  expect(Math.max(...asked)).toBeLessThanOrEqual(200);
  expect(errors).toEqual([]);
});

test("a run without a report is judged by a press", async ({ page }) => {
  const errors = complaints(page);
  await open(page, "unchecked");
  await expect(page.getByTestId("verdict")).toContainText("has not been checked yet");
  await page.getByRole("button", { name: "Check this run" }).click();
  await expect(page.getByTestId("verdict")).toContainText("Invalid");
  expect(errors).toEqual([]);
});

test("evidence that takes long shows that it is being made, can be stopped, and says why it failed", async ({
  page,
}) => {
  const errors = complaints(page);
  await open(page, "complete");
  let answer = (_route: Route) => Promise.resolve();
  await page.route("**/evidence", (route) => answer(route));
  const hero = page.locator(".hero");
  await share(page);
  const button = hero.getByRole("button", { name: "Download the evidence" });
  const stopped = page.waitForEvent("requestfailed");
  await button.click();
  await expect(hero.getByRole("status").filter({ hasText: "Being made" })).toBeVisible();
  await hero.getByRole("button", { name: "Cancel" }).click();
  expect((await stopped).url()).toContain("/evidence");
  await expect(hero.getByText("Being made")).toHaveCount(0);
  await expect(hero.getByRole("alert")).toHaveCount(0);
  expect(errors).toEqual([]);

  answer = refuse(500, "internal", "the disk is full", "Free some of it.");
  await button.click();
  await expect(hero.getByRole("alert")).toContainText("The disk is full");
  const headers = { "content-disposition": 'attachment; filename="nightly.zip"' };
  answer = (route) => route.fulfill({ headers, contentType: "application/zip", body: "PK" });
  const download = page.waitForEvent("download");
  await hero.getByRole("button", { name: "Try again" }).click();
  expect((await download).suggestedFilename()).toBe("nightly.zip");
  await expect(hero.getByRole("alert")).toHaveCount(0);
});

test("a run under way is shown live", async ({ page }) => {
  const errors = complaints(page);
  await open(page, "running");
  const live = page.getByTestId("live");
  await expect(live.getByTestId("live-operations")).toHaveText("1,200");
  await expect(live).toContainText("lost-write");
  await expect(live.getByTestId("lanes")).toHaveAccessibleName(/broker 3 leads 2 partitions/);
  await expect(page).toHaveTitle(/^✕ lost-write/);
  await expect(live.getByRole("img", { name: /Node 3 was elected without the record/ })).toBeVisible();
  await expectAccessibleInBoth(page);
  await shoot(page, "live");
  await live.getByRole("link", { name: "op 3" }).click();
  await expect(page.getByTestId("drawer")).toBeVisible();
  expect(errors).toEqual([]);
});

const PROVED: Report = { ...REPORT, findings: [{ ...FINDING, anomaly: "G1c", explains: ["nonlinearizable"] }] };

test("what one cause explains is folded under its finding", async ({ page }) => {
  await open(page, "complete", [], { report: PROVED });
  const folded = page.getByRole("article", { name: "nonlinearizable" });
  await expect(
    page.getByRole("article", { name: "G1c" }).getByText("Consequences: nonlinearizable (1 case)"),
  ).toBeVisible();
  await expect(folded).toBeHidden();
  await page.keyboard.press("p");
  await expect(folded.getByTestId("anomaly-example")).toBeFocused();
});

test("a cause that is not proved says what would prove it", async ({ page }) => {
  const { cause: _, diagram: _drawn, ...unproved } = { ...FINDING, missing: ["Brokers log it at level DEBUG."] };
  await open(page, "complete", [], { report: { ...REPORT, findings: [unproved] } });
  await expect(page.locator(".hero")).toContainText("lost-write is not proved. Brokers log it at level DEBUG.");
});

test("the decisive line is shown however much was printed before it", async ({ page }) => {
  await open(page, "complete", [], { report: PROVED, nodes: ["3"] });
  await expect(page.locator(".log-lines .here")).toContainText("decisive broker 3 at 800 ms");
});

const at = (...ranges: [number, number][]) => ({ ranges, more: 0 });

/** Valid under acks=1, and yet records are gone. */
const ALLOWED: Report = {
  ...REPORT,
  verdict: "valid",
  headline: "VALID · 19,150 acknowledged records · acks=1",
  answer: {
    tone: "warning",
    records: LOSSY.answer?.records ?? "",
    availability: "Writes were unavailable for 2.4 s.",
    remedy: "With acks=all they would have been safe.",
  },
  ledger: {
    ...LEDGER,
    partitions: [
      {
        key: "orders-0",
        ...LEDGER,
        offsets: {
          present: at([0, 15_637]),
          lost: at([4, 43], [9000, 12_471]),
          removed: at(),
          undetermined: at(),
          duplicated: at(),
        },
      },
    ],
  },
  anomalies: {
    "lost-write": {
      ...anomaly("allowed", "lost records", { sentence: "It is gone.", key: "orders-0", offset: 4, ops: [3] }),
      count: 3512,
      places: [{ key: "orders-0", count: 3512, offsets: at([4, 43], [9000, 12_471]) }],
    },
    "int-send-skip": { ...anomaly("allowed", "a gap", { sentence: "Another wrote.", ops: [5] }), harmless: true },
  },
  findings: [{ signature: "lost-write", anomaly: "lost-write", judgement: "allowed", count: 3512, why: "", chain: [] }],
};

test("loss that the configuration allows comes first, in amber, with its ledger", async ({ page }) => {
  const errors = complaints(page);
  const summary = { ...detail("complete").summary, verdict: "valid", verdict_in_words: "valid, with loss" };
  await open(page, "complete", [], { summary, report: ALLOWED, nodes: ["3"] });
  await expect(page.getByTestId("verdict")).toContainText("3,512 records lost, which acks=1 allows.");
  await expect(page.getByTestId("verdict").locator(".verdict-warning")).toHaveText("Valid, with loss");
  await expect(page.getByTestId("answer")).toContainText(/With acks=all.*unavailable for 2.4 s/);
  await expect(page.locator(".hero-facts dt")).toHaveText(["Promise", "Fault", "Extent"]);
  const ledger = page.locator("#ledger");
  await expect(ledger.locator(".figure-alarm")).toHaveText([/^Lost3,512/, /^Lost after being read40/]);
  await expect(ledger.getByRole("row", { name: /orders-0/ })).toContainText("3,512 · offsets 4–43, 9000–12471");
  await expect(page.locator("#anomalies")).toContainText("3,512 cases on orders-0 (offsets 4–43, 9000–12471)");
  await expect(page.locator("#anomalies")).not.toContainText("int-send-skip");
  await unfold(page, "observations");
  await expect(page.locator("#observations")).toContainText("int-send-skip");
  // A valid report does not open on the brokers' errors.
  await expect(page.locator(".cursor-log")).toHaveCount(0);
  await page.getByRole("button", { name: "Show the brokers’ log lines" }).click();
  await expect(page.locator(".log-lines li").first()).toBeVisible();
  await expectAccessibleInBoth(page);
  await page.setViewportSize({ width: 390, height: 800 });
  await expectNoOverflow(page);
  expect(errors).toEqual([]);
});

test("the log marks all that was lost, and keeps two values of one offset apart", async ({ page }) => {
  await open(page, "complete", [], { report: ALLOWED });
  const seen = (i: number, value: number, final = false) => ({ i, process: 1, type: "ok", value, t: 1, final });
  const rows = [
    { offset: 4, writes: [seen(3, 1320), seen(5, 3309)], reads: [seen(7, 1320), seen(9, 3309, true)], hidden_reads: 0 },
    { offset: 5, writes: [seen(11, 1321)], reads: [seen(7, 1321)], hidden_reads: 0 },
  ];
  await page.route("**/log?*", json({ key: "orders-0", from: 0, to: 199, highest: 15_637, observers: [1], rows }));
  await unfold(page, "log");
  await expect(page.locator("#log tr.here .written")).toHaveText("✕ 1320, then 3309");
  await expect(page.locator("#log .state-vanished")).toContainText("read, then lost");
  await expect(page.getByRole("img", { name: /damaged offsets: 4–43, 9000–12471;/ })).toBeVisible();
});

test("a log in which many clients read a replaced value fits on paper", async ({ page }) => {
  await open(page, "complete", [], { report: ALLOWED });
  const seen = (process: number, value: number) => ({ i: process, process, type: "ok", value, t: 1, final: false });
  const observers = [...Array(16).keys()];
  const reads = observers.map((client) => seen(client, 1_476_900));
  const rows = [{ offset: 4, writes: [seen(20, 1997), seen(21, 1_476_900)], reads, hidden_reads: 0 }];
  await page.route("**/log?*", json({ key: "orders-0", from: 0, to: 199, highest: 15_637, observers, rows }));
  await unfold(page, "log");
  await page.emulateMedia({ media: "print" });
  await page.setViewportSize({ width: 794, height: 1123 });
  await expect(page.locator("#log tr.here .observer").nth(9)).toContainText("1476900");
  const right = await page.locator("#log tr.here").evaluate((row) => row.getBoundingClientRect().right);
  expect(right).toBeLessThanOrEqual(794);
  await shoot(page.locator("#log tr.here"), "log-print");
});

test("a history without times gets no time axis", async ({ page }) => {
  await open(page, "complete");
  await page.route("**/timeline*", json({ ...TIMELINE, duration: 0, to: 0, points: [], bands: [], leaders: [] }));
  await page.reload();
  await expect(page.locator("#timeline")).toContainText("This history has no times");
  await expect(page.locator("#timeline canvas")).toHaveCount(0);
});

test("a dark page is printed light, and its picture can be read as a file", async ({ page }, info) => {
  await page.emulateMedia({ colorScheme: "dark" });
  await open(page, "complete", [], { report: PROVED });
  await expect(page.locator(".space-time svg")).toBeVisible();
  const root = page.locator(":root");
  const dark = await root.evaluate((e) => getComputedStyle(e).backgroundColor);
  await page.evaluate(() => dispatchEvent(new Event("beforeprint")));
  await expect(root).not.toHaveCSS("background-color", dark);
  await page.evaluate(() => dispatchEvent(new Event("afterprint")));

  await page.getByText("Step by step").click();
  const download = page.waitForEvent("download");
  await page.getByRole("button", { name: "Save the picture as SVG" }).click();
  const file = info.outputPath("picture.svg");
  await (await download).saveAs(file);
  await page.goto(pathToFileURL(file).href);
  await expect(root).toHaveCSS("background-color", dark);
  // Otherwise the halo of a label covers its letters.
  await expect(page.getByText("acknowledged", { exact: true })).toHaveCSS("paint-order", "stroke");
});

test("two sides begin with their files, and their ledger counts what was reordered", async ({ page }) => {
  const files = [{ name: "<b>ids.txt", taken_for: "a list of ids", lines: 1200, lines_used: 1199, claims: [] }];
  const report = { ...REPORT, model: "sides", files, ledger: { ...LEDGER, reordered: 17, partitions: [] } };
  await open(page, "complete", [], { report });
  await expect(page.getByTestId("files")).toContainText("<b>ids.txta list of ids1,199 of 1,200");
  await expect(page.locator(".ledger")).toContainText("Reordered17");
});

const BATCH =
  "baseOffset: 177 lastOffset: 177 count: 1 baseSequence: -1 lastSequence: -1 producerId: 2001 producerEpoch: 0 partitionLeaderEpoch: 0 isTransactional: true isControl: true position: 14210";

const LATE: Finding = {
  ...FINDING,
  signature: "late-end-of-transaction",
  anomaly: "G1a",
  diagram: {
    lanes: ["producer 1", "broker 1", "broker 3", "consumer 2"].map((name) => ({
      name,
      client: !name.startsWith("b"),
    })),
    events: Array.from({ length: 16 }, (_, i) => ({
      lane: 1 + (i % 2),
      from: i < 12 ? 0 : 3,
      time: i * 1e8,
      label: "EndTxn(commit) of the earlier transaction arrives 1.0 s late, with producer id 2001 and with epoch 0",
      mark: "plain",
    })),
    logs: [
      { key: "orders-1 on brokers 1 and 2", cells: [{ first: 177, last: 177, label: "COMMIT", mark: "plain" }] },
      { key: "orders-1 on broker 3", cells: [{ first: 177, last: 177, label: "no marker", mark: "damage" }] },
    ],
  },
};

const ANSWER = { tone: "bad", records: "Nothing was lost.", availability: "They paused.", remedy: REMEDY } as const;

/** Two findings, of which the worse is a published bug. */
const PUBLISHED: Report = {
  ...REPORT,
  answer: ANSWER,
  findings: [LATE, FINDING],
  anomalies: {
    G1a: anomaly("violation", "aborted read", {
      sentence: "An aborted record was read.",
      ops: [3],
      harm: {
        cases: { G1a: 1 },
        records_lost: 0,
        records_duplicated: 0,
        deleted_keys_returned: 0,
        inputs_processed_twice: 0,
        aborted_records_read: 0,
        aborted_transactions_read: 0,
        partial_transactions: 0,
        groups_stuck: 0,
        published: true,
        at_fault: { party: "client", library: "KafkaJS 2.2.4", evidence: "its requests show it" },
        segments: [
          { key: "orders-1", brokers: [1, 2], lines: [BATCH, BATCH] },
          { key: "orders-1", brokers: [3], lines: [BATCH] },
        ],
      },
    }),
  },
};

const openPublished = (page: Page, routes: Parameters<typeof mock>[1] = {}, more: Partial<RunDetail> = {}) =>
  open(
    page,
    "complete",
    [],
    { report: PUBLISHED, plan: {}, ...more },
    { "/findings": json({ findings: KNOWN }), ...routes },
  );

test("the answer has labelled lines, and links to nothing but a published bug", async ({ page }) => {
  await openPublished(page);
  const answer = page.getByTestId("answer");
  await expect(answer.locator("dt")).toHaveText(["At fault", "Upstream", "Remedy", "Records", "Writes"]);
  await expect(answer).toContainText("The client, KafkaJS 2.2.4: its requests show it.");
  await expect(answer.getByRole("link", { name: "KAFKA-17754" })).toHaveAttribute("href", UPSTREAM);
  await expect(page.getByTestId("known-finding").locator(".tag")).toHaveText(["new", "open", "known upstream"]);
  const foreign = { ...ANSWER, records: `Value ${UPSTREAM} is gone.`, remedy: "See https://example.org/a." };
  await openPublished(page, {}, { report: { ...PUBLISHED, answer: foreign } });
  await expect(answer).toContainText(foreign.remedy);
  await expect(answer.getByRole("link")).toHaveCount(0);
});

test("the Share menu previews the chosen finding's ticket, and files that one", async ({ page }) => {
  const errors = complaints(page);
  const filed: string[] = [];
  await openPublished(page, {
    "/session": json({ ...SESSION, tracker: { project: "team/broker", takes_files: true } }),
    [`/runs/${ID}/ticket`]: (route) => {
      const { search } = new URL(route.request().url());
      if (route.request().method() === "GET")
        return json({ title: "", text: `<b>${search}`, attachment: "a.zip" })(route);
      filed.push(search);
      return json({ url: "https://example.org/7" })(route);
    },
  });
  await expect(page.locator(".hero-row").getByRole("button")).toHaveText(["Run again", "Share"]);
  const menu = await share(page);
  const file = menu.getByRole("button", { name: "File in team/broker" });
  await expect(file).toHaveCount(0);
  await menu.getByRole("button", { name: "File a ticket" }).click();
  const preview = menu.getByRole("group", { name: "Preview of the ticket" });
  await expect(preview).toContainText("known upstream: see KAFKA-17754");
  await expectAccessibleInBoth(page);
  await page.setViewportSize({ width: 390, height: 900 });
  await menu.getByRole("button", { name: "File elsewhere" }).click();
  await expectNoOverflow(page);
  await shoot(menu, "share-390");
  await menu.getByLabel("Finding").selectOption({ label: "A replica outside the ISR became leader" });
  await menu.getByLabel("hosts").check();
  await expect(preview.locator("pre")).toHaveText("<b>?flavor=github&redact=hosts&anomaly=unclean-election");
  await expect(preview).not.toContainText("known upstream");
  expect(filed).toEqual([]);
  await file.click();
  await menu.getByRole("link", { name: "Open the ticket" }).press("Escape");
  expect(filed).toEqual(["?redact=hosts&anomaly=unclean-election"]);
  await expect(menu).toBeHidden();
  await expect(page.getByRole("button", { name: "Share" })).toBeFocused();
  expect(errors).toEqual([]);
});

test("a finding is shrunk from its report and from its page", async ({ page }) => {
  await openPublished(page, { [`/runs/${ID}/shrink`]: json({ campaign: "20261123-1" }, 202) });
  for (const path of [`/runs/${ID}`, `/findings/${LATE.signature}`]) {
    await page.goto(path);
    const sent = page.waitForRequest(`**/shrink?finding=${LATE.signature}`);
    await page.getByRole("button", { name: "Shrink" }).last().click();
    expect((await sent).method()).toBe("POST");
    await expect(page).toHaveURL("/campaigns/20261123-1");
  }
  await openPublished(page, { [`/runs/${ID}/shrink`]: refuse(403, "forbidden", "it needs consent", "Ask.") });
  await page.getByRole("button", { name: "Shrink" }).first().click();
  await expect(page.getByRole("alert")).toContainText("It needs consent");
});

test("an upload, a watch, an application and a reader are offered no shrinking", async ({ page }) => {
  const expectNone = async () => {
    await expect(page.getByTestId("known-finding")).toHaveCount(2);
    await expect(page.getByRole("button", { name: "Shrink" })).toHaveCount(0);
  };
  for (const more of [{ plan: null }, { plan: { watch: {} } }, { report: { ...PUBLISHED, model: "application" } }])
    await openPublished(page, {}, more).then(expectNone);
  await openPublished(page, { "/session": json({ ...SESSION, open: false, role: "read" }) }).then(expectNone);
});

test("report and finding show the replicas' batches under the proof, and the finding its versions", async ({
  page,
}) => {
  await openPublished(page);
  for (const [path, width] of [
    [`/runs/${ID}`, 390],
    [`/findings/${LATE.signature}`, 1280],
  ] as const) {
    await page.setViewportSize({ width, height: 900 });
    await page.goto(path);
    await page.getByText("kafka-dump-log").click();
    await expect(page.locator(".segments figcaption")).toHaveText(["orders-1 on brokers 1, 2", "orders-1 on broker 3"]);
    await expect(page.getByText(BATCH).last()).toBeVisible();
    await expectNoOverflow(page);
    await shoot(page.locator(".space-time").first(), `segments-${width}`);
  }
  await expect(page.getByTestId("answer")).toContainText(/processed twice.*Java client.*known upstream/);
  await expect(page.getByRole("row", { name: "kafka 4.4.0" })).toContainText("0 of 2 runs");
  await expect(page.getByRole("row", { name: "librdkafka" })).toContainText("1 of 3 runs");
  await expectAccessibleInBoth(page);
});

test("a hundred faults leave the charts clear, and are bands again after zooming in", async ({ page }) => {
  const bands = Array.from({ length: 100 }, (_, i) => ({
    ...TIMELINE.bands[0],
    fault: i,
    start: i * 3e7,
    end: (i + 1) * 3e7,
  }));
  const timeline = (route: Route) => {
    const to = Number(new URL(route.request().url()).searchParams.get("to") ?? TIMELINE.to);
    return json({ ...TIMELINE, operations: 500, bands, to })(route);
  };
  await open(page, "complete", [], {}, { [`/runs/${ID}/timeline`]: timeline });
  const painted = () =>
    page
      .locator("#timeline canvas")
      .nth(1)
      .evaluate((canvas: HTMLCanvasElement) => {
        const { data } = canvas.getContext("2d")!.getImageData(0, 0, canvas.width, canvas.height);
        return data.filter((value, i) => i % 4 === 3 && value > 0).length / (data.length / 4);
      });
  await drawn(page);
  expect(await painted()).toBeLessThan(0.2);
  await page.goto(`/runs/${ID}#from=0&to=150000000`);
  await expect.poll(painted).toBeGreaterThan(0.6);
});

test("a defect of raw requests shows its steps and its script, and no picture of operations", async ({ page }) => {
  const errors = complaints(page);
  const why = "An acknowledged record is missing in Fetch, with lz4.";
  const requests = [
    { request: 'Produce v9: write "<b>r1</b>" to a-0', answer: "offset 0", expected: null },
    { request: "Fetch v11: read a-0 from offset 0", answer: "no records", expected: '"r1" at offset 0' },
  ];
  const example = { sentence: why, ops: [3, 5], requests, script: "expect(lambda: fetch())" };
  const report: Report = {
    ...REPORT,
    model: "protocol",
    conformance: [
      { api: "Fetch", right: [4, 5, 6, 12], wrong: [11], refused: [], never_tried: [7] },
      { api: "Heartbeat", right: [], wrong: [], refused: [], never_tried: [0] },
    ],
    anomalies: { "missing-data": anomaly("violation", "something is gone", example) },
    findings: [{ signature: "missing", anomaly: "missing-data", judgement: "violation", count: 1, why, chain: [] }],
  };
  await open(page, "complete", [], { report, summary: { ...detail("complete").summary, workload: "protocol" } });
  const defect = page.getByTestId("defect");
  await expect(defect.getByRole("row", { name: /Produce v9/ })).toContainText("<b>r1</b>");
  await expect(defect.getByRole("row", { name: /Fetch v11/ })).toContainText('Expected: "r1" at offset 0');
  await expect(page.getByTestId("conformance").getByRole("cell")).toHaveText(["4-6, 12", "11", "", "7"]);
  await expect(page.getByText("Never tried: Heartbeat.")).toBeVisible();
  await defect.getByText("A Python script").click();
  await expect(defect.locator("pre")).toHaveText(example.script);
  await expect(page.locator(".hero").getByText("Show as a table")).toHaveCount(0);
  await expectAccessibleInBoth(page);
  expect(errors).toEqual([]);
});

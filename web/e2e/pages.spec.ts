// The pages beside the report, over answers in the shapes of the API's contract.

import { expect, test } from "@playwright/test";
import type { Breach, CampaignState, Scorecard, ShrinkResult } from "../src/api/types";
import {
  campaign,
  CHOICES,
  DOCTOR,
  json,
  KNOWN,
  LISTED,
  mock,
  refuse,
  REMEDY,
  RUNS,
  SESSION,
  TREND,
  UPSTREAM,
} from "./support/mock";
import { complaints, expectAccessibleInBoth, expectNoOverflow, shoot } from "./support/page";

test("an empty store says what to do next", async ({ page }) => {
  const errors = complaints(page);
  const verdicts = { invalid: 0, valid: 0, unknown: 0, none: 0 };
  await mock(page, { "/runs": json({ runs: [], total: 0, stored: 0, verdicts }) });
  await page.goto("/");
  await expect(page.getByRole("heading", { name: "No runs yet" })).toBeVisible();
  await expect(page.getByText("perjury run --cluster testbed")).toBeVisible();
  await expectAccessibleInBoth(page);
  await shoot(page, "start", { fullPage: true });
  await page.getByRole("link", { name: "Choose a plan" }).click();
  await expect(page).toHaveURL("/campaigns/new");
  expect(errors).toEqual([]);
});

test("a trend over several builds has a rate for each build, and none for all together", async ({ page }) => {
  await mock(page);
  await page.goto("/");
  await page.getByRole("button", { name: "Group by name" }).click();
  await page.getByRole("button", { name: "nightly" }).click();
  const trend = page.getByRole("region", { name: "Trend of nightly" });
  await expect(trend.getByRole("table", { name: "By build" }).getByRole("rowheader")).toHaveText(["2.9.0", "2.10.4"]);
  await expect(trend.getByRole("img", { name: /3 of 6 checked runs/ })).toBeVisible();
  await expect(page.getByRole("img", { name: /3 of 12 checked runs/ })).toHaveCount(0);
  await expectAccessibleInBoth(page);
});

test("runs are filtered, grouped, and compared", async ({ page }) => {
  const errors = complaints(page);
  await mock(page, { "/trends": json({ ...TREND, by_build: [] }) });
  await page.goto("/");
  await page.getByRole("button", { name: "More filters" }).click();
  const asked = page.waitForRequest(
    (r) => r.url().includes("anomaly=lost-write") && r.url().includes("status=complete"),
  );
  await page.getByLabel("Status").selectOption("complete");
  await page.getByLabel("Anomaly").fill("lost-write");
  await page.getByLabel("Anomaly").blur();
  await asked;
  await expect(page).toHaveURL(/anomaly=lost-write/);
  await expectAccessibleInBoth(page);
  await shoot(page, "filters", { fullPage: true });
  await page.getByRole("button", { name: "Clear all" }).click();
  await expect(page).not.toHaveURL(/anomaly/);

  await page.getByRole("button", { name: "Group by name" }).click();
  await expect(page.getByRole("img", { name: /3 of 12 checked runs broke a promise: 25 %/ }).first()).toBeVisible();
  await shoot(page, "groups", { fullPage: true });
  await expectAccessibleInBoth(page);
  await page.getByRole("button", { name: "nightly" }).click();
  await expect(page.getByRole("region", { name: "Trend of nightly" })).toContainText("with 95 % confidence between");
  await expect(page.getByRole("region", { name: "Trend of nightly" })).toContainText("3,512 lost in 1 run");
  await expectAccessibleInBoth(page);
  await shoot(page, "trend", { fullPage: true });

  await page.getByLabel(`Compare ${RUNS[0]?.id}`).check();
  await expect(page.getByRole("button", { name: "Compare", exact: true })).toBeDisabled();
  await page.getByLabel(`Compare ${RUNS[1]?.id}`).check();
  await page.getByRole("button", { name: "Compare", exact: true }).click();
  await expect(page.getByRole("article", { name: "Run B" })).toContainText("valid");
  await expect(page.getByRole("row", { name: /workload.rate/ })).toContainText("800");
  await expect(page.locator("#ledger").getByRole("row", { name: /^lost/ })).toContainText("3");
  await expect(page.locator("#anomalies")).not.toContainText("int-send-skip");
  await expect(page.locator("#observations")).toContainText("int-send-skip");
  await expect(page.getByRole("row", { name: /longest gap/ })).toContainText("−21 %");
  await expectAccessibleInBoth(page);
  await shoot(page, "compare", { fullPage: true });
  expect(errors).toEqual([]);
});

test("what is typed into a filter stays when the list is drawn anew", async ({ page }) => {
  await mock(page);
  await page.goto("/");
  await page.getByRole("button", { name: "More filters" }).click();
  await page.getByLabel("Anomaly").fill("lost-write");
  await page.getByRole("button", { name: "valid", exact: false }).first().dispatchEvent("click");
  await expect(page).toHaveURL(/verdict=/);
  await expect(page.getByLabel("Anomaly")).toHaveValue("lost-write");
  await page.getByLabel("Anomaly").blur();
  await expect(page).toHaveURL(/anomaly=lost-write/);
});

test("a plan is checked while it is typed, and becomes a campaign that is watched", async ({ page }) => {
  const errors = complaints(page);
  await mock(page);
  await page.goto("/campaigns");
  await expect(page.getByRole("link", { name: "leader-kills" })).toBeVisible();
  await expect(page.getByRole("row", { name: /leader-kills/ })).toContainText(LISTED.conclusion);
  await expectAccessibleInBoth(page);
  await shoot(page, "campaigns", { fullPage: true });
  await page.getByRole("link", { name: "New campaign" }).click();
  await expect(page.getByTestId("plan-ok")).toContainText("2 runs");
  const text = page.getByRole("textbox", { name: "Plan, as TOML" });
  const good = await text.inputValue();
  const wrong = page.getByRole("list", { name: "Errors in the plan" });

  await text.fill(good.replace("rate = 400", "rate = "));
  await expect(wrong).toContainText("not TOML");
  await text.fill(good.replace('"leader"', '"leeder"'));
  await expect(wrong).toContainText("nemesis.target");
  await text.fill(good.replace("rate = 400", "rate = -1"));
  await expect(wrong).toContainText("a rate is at least 1");
  await expect(page.getByRole("button", { name: "Start the campaign" })).toBeDisabled();
  await expectAccessibleInBoth(page);
  await shoot(page, "plan-errors", { fullPage: true });
  await wrong.getByRole("button", { name: /line 10/ }).click();
  await expect(text).toBeFocused();

  await text.fill(good);
  await expect(page.getByTestId("plan-ok")).toContainText("2 runs");
  await shoot(page, "plan", { fullPage: true });
  const sent = page.waitForRequest((r) => r.method() === "POST" && r.url().endsWith("/campaigns"));
  await page.getByRole("button", { name: "Start the campaign" }).click();
  const request = await sent;
  expect(request.headers()["x-csrf-token"]).toBe("c5rf");
  expect(request.postDataJSON()).toEqual({ toml: good, name: "leader-kills" });

  await expect(page).toHaveURL("/campaigns/20261123-1");
  await expect(page.getByTestId("campaign")).toContainText("running");
  await expect(page.getByTestId("live")).toContainText("lost-write");
  await expect(page.getByTestId("live")).toContainText("broker 3");
  await expect(page.getByRole("img", { name: /Node 3 was elected without the record/ })).toBeVisible();
  const setting = page.getByTestId("campaign-setting").first();
  await expect(setting).toContainText("1 of 1");
  await expect(setting).toContainText("1 run worse");
  await expect(setting.getByRole("link", { name: "acknowledged-before-replication" })).toBeVisible();
  await expect(page.getByTestId("campaign-cell")).toHaveText([
    /acknowledged/,
    "running",
    /valid, with loss\s*3,512 lost/,
    "queued",
  ]);
  await expect(page.getByTestId("campaign-cell").nth(2)).toHaveClass(/verdict-warning/);
  await expect(page.getByTestId("conclusion")).toContainText("1 of 2 runs broke a promise");
  await expect(page.getByTestId("conclusion")).toContainText("The current run has broken a promise.");
  await expect(page.getByTestId("time-left")).toContainText("about 50 s left");
  await expect(page).toHaveTitle(/^✕ lost-write/);
  await page.getByText("Runs in order").click();
  await expect(page.getByTestId("campaign-run")).toHaveCount(4);
  await expectAccessibleInBoth(page);
  await shoot(page, "campaign", { fullPage: true });
  expect(errors).toEqual([]);
});

test("a cluster of one's own is described for the server's machine, and never sent to it", async ({ page }) => {
  const errors = complaints(page);
  const { clusters, ...rest } = CHOICES;
  let described = clusters;
  await mock(page, { "/plans/choices": (route) => json({ ...rest, clusters: described })(route) });
  await page.goto("/");
  await page.getByRole("link", { name: "Test my cluster" }).click();
  const own = page.getByTestId("own-cluster");
  await own.getByLabel("Addresses").fill("broker-7:9094");
  await own.getByLabel("Security protocol").selectOption("SASL_SSL");
  await expect(own.getByLabel("Table for clusters.toml")).toContainText('bootstrap_server = "broker-7:9094"');
  await expect(own.getByLabel("Command", { exact: true })).toContainText("--command-config my-cluster.properties");
  await expect(own).toContainText("/etc/perjury/clusters.toml");
  await expectAccessibleInBoth(page);
  await shoot(page, "own-cluster", { fullPage: true });
  const text = page.getByRole("textbox", { name: "Plan, as TOML" });
  expect(await text.inputValue()).not.toContain("broker-7");

  // It is looked for again and again.
  described = [...clusters, { name: "my-cluster", kind: "attach", address: "broker-7:9094", version: null }];
  await own.getByRole("button", { name: "my-cluster is described: choose it" }).click({ timeout: 20_000 });
  await expect(text).toHaveValue(/\[run\]\ncluster = "my-cluster"/);
  expect(errors).toEqual([]);
});

test("a valid run that lost records is amber in the list, and its cluster has a name", async ({ page }) => {
  await mock(page);
  await page.goto("/");
  const row = page.getByRole("row", { name: /acks-1/ });
  await expect(row.locator(".verdict-warning")).toHaveText("valid, with loss");
  await expect(row.locator(".verdict-valid")).toHaveCount(0);
  await expect(row).toContainText("3,512 records lost, which acks=1 allows.");
  await expect(row).toContainText("staging · broker-1:9092 · 3.9.1");
  await expect(row).not.toContainText(/attach|int-send-skip/);
});

test("a plan loses the faults that its new cluster cannot take, and cannot start beside an error", async ({ page }) => {
  const faults = DOCTOR.faults.map((f) => ({ ...f, possible: false, why: "Perjury did not start this cluster" }));
  let findings = [{ severity: "error", what: "broker 2 does not answer", fix: "start it" }];
  await mock(page, {
    "/plans/doctor": (route) =>
      json(route.request().postData()?.includes("staging") ? { healthy: false, findings, faults } : DOCTOR)(route),
  });
  await page.goto("/campaigns/new");
  const start = page.getByRole("button", { name: "Start the campaign" });
  const text = page.getByRole("textbox", { name: "Plan, as TOML" });
  await expect(start).toBeEnabled();
  await page.getByRole("radio", { name: /staging.*broker-1:9092 · version 3.9.1/ }).check();
  await expect(text).toHaveValue(/nemesis = \["none"\]/);
  await expect(page.getByText("kill cannot be injected into this cluster")).toBeVisible();
  await expect(page.getByTestId("plan-ok")).toBeVisible();
  await expect(start).toBeDisabled();
  findings = [];
  await page.getByRole("button", { name: "Examine again" }).click();
  await expect(start).toBeEnabled();
  // What is written by hand stays, and is refused.
  await text.fill((await text.inputValue()).replace('["none"]', '["pause"]'));
  await expect(page.getByTestId("plan-ok")).toBeVisible();
  await expect(page.getByTestId("obstacle")).toHaveText("First remove pause from the plan.");
  await expect(start).toBeDisabled();
});

test("a duration that is typed while the plan is being checked stays", async ({ page }) => {
  await mock(page);
  await page.goto("/campaigns/new");
  await expect(page.getByTestId("plan-ok")).toBeVisible();
  let answer = () => {};
  const typed = new Promise<void>((resolve) => (answer = resolve));
  await page.route("**/plans/validate", (route) => typed.then(() => route.fallback()));
  await page.getByRole("button", { name: /^pauses/ }).click();
  await expect(page.getByTestId("plan-ok")).toHaveCount(0);
  const duration = page.getByLabel("Duration of a run");
  await duration.fill("45s");
  answer();
  await expect(page.getByTestId("plan-ok")).toBeVisible();
  await expect(duration).toHaveValue("45s");
  await duration.blur();
  await expect(page.getByRole("textbox", { name: "Plan, as TOML" })).toHaveValue(/time_limit = "45s"/);
});

test("a campaign is paused, resumed and cancelled", async ({ page }) => {
  const errors = complaints(page);
  let state: CampaignState = "running";
  const steer = (next: CampaignState) => async (route: Parameters<ReturnType<typeof json>>[0]) => {
    state = next;
    await json({})(route);
  };
  await mock(page, {
    "/campaigns/20261123-1": (route) => json(campaign(state))(route),
    "/campaigns/20261123-1/pause": steer("paused"),
    "/campaigns/20261123-1/resume": steer("running"),
    "/campaigns/20261123-1/cancel": steer("cancelled"),
  });
  await page.goto("/campaigns/20261123-1");
  for (const [press, then] of [
    ["Pause", "paused"],
    ["Resume", "running"],
  ] as const) {
    await page.getByRole("button", { name: press, exact: true }).click();
    await expect(page.getByTestId("campaign")).toContainText(then);
  }
  const question = page.getByRole("alertdialog");
  await page.getByRole("button", { name: "Cancel …" }).click();
  await expect(question).toContainText("cannot be resumed");
  await expect(question).toContainText("1 queued run will never start");
  await expectAccessibleInBoth(page);
  await question.getByRole("button", { name: "Keep the campaign" }).click();
  expect(state).toBe("running");
  await page.getByRole("button", { name: "Cancel …" }).click();
  await question.getByRole("button", { name: "Cancel it for good" }).click();
  await expect(page.getByTestId("campaign")).toContainText("cancelled");
  await expect(page.getByRole("button", { name: "Pause" })).toHaveCount(0);
  expect(errors).toEqual([]);
});

test("every anomaly is explained", async ({ page }) => {
  const errors = complaints(page);
  await mock(page);
  await page.goto("/glossary#anomaly=G1c");
  const entry = page.getByRole("article", { name: /lost-write/ });
  await expect(entry).toContainText("Data that the producer was told is safe is gone.");
  await expect(entry).toContainText("an unclean leader election");
  await entry.getByText("A history that shows it").click();
  await expect(entry.locator("pre")).toContainText('"format"');
  await expectAccessibleInBoth(page);
  await shoot(page, "glossary", { fullPage: true });
  await page.getByRole("searchbox", { name: "Search anomalies" }).fill("circular");
  await expect(page.getByRole("article")).toHaveCount(1);
  expect(errors).toEqual([]);
});

test("who has no token is asked for one, and may then do what it allows", async ({ page }) => {
  let role: string | null = null;
  const session = () => ({ ...SESSION, open: false, authenticated: role !== null, role });
  const locked = refuse(401, "unauthorized", "a token is needed", "Sign in, or send it as `Authorization: Bearer`.");
  await mock(page, {
    "/session": (route) => {
      if (route.request().method() === "GET") return json(session())(route);
      const { token } = route.request().postDataJSON() as { token: string };
      if (token !== "right")
        return refuse(401, "unauthorized", "this token is not known", "Make one with `perjury token create`.")(route);
      role = "read";
      return json(session())(route);
    },
    "/campaigns": (route) =>
      role === null ? locked(route) : json({ items: [LISTED], total: 1, offset: 0, limit: 50 })(route),
  });
  await page.goto("/campaigns");
  await expect(page.getByRole("alert")).toContainText("A token is needed");
  await page.getByRole("alert").getByRole("link", { name: "Sign in" }).click();
  await expect(page).toHaveURL("/login?next=%2Fcampaigns");
  await expectAccessibleInBoth(page);
  await shoot(page, "login");
  await page.getByLabel("Token").fill("wrong");
  await page.locator("form").getByRole("button", { name: "Sign in" }).click();
  await expect(page.getByRole("alert")).toContainText("This token is not known");
  await page.getByLabel("Token").fill("right");
  await page.locator("form").getByRole("button", { name: "Sign in" }).click();
  await expect(page).toHaveURL("/campaigns");
  await expect(page.getByRole("note")).toContainText("read-only");
  await expect(page.getByRole("link", { name: "New campaign" })).toHaveCount(0);
  await shoot(page, "read-only");
});

test("a share link shows its run and leads nowhere else", async ({ page }) => {
  const only = RUNS[0]?.id ?? "";
  await mock(page, {
    "/session": json({ ...SESSION, open: false, authenticated: true, role: "read", only }),
    "/runs": refuse(403, "forbidden", "this link shows one run", `See /runs/${only}.`),
  });
  await page.goto("/");
  await expect(page.getByRole("note")).toContainText("You opened a shared link");
  await expect(page.getByRole("alert")).toContainText("This link shows one run");
  await expect(page.getByRole("navigation", { name: "Pages" })).toHaveCount(0);
});

test("the way back after signing in never leads to another server", async ({ page }) => {
  await mock(page);
  await page.goto("/login?next=//elsewhere.example/");
  await page.getByLabel("Token").count();
  await page.evaluate(() => undefined);
  await mock(page, { "/session": json({ ...SESSION, open: false, authenticated: true, role: "admin" }) });
  await page.reload();
  await page.getByLabel("Token").fill("right");
  await page.locator("form").getByRole("button", { name: "Sign in" }).click();
  await expect(page).toHaveURL("/");
});

test("errors say what to change", async ({ page }) => {
  await mock(page, {
    "/campaigns/7": refuse(404, "not-found", "there is no campaign 7", "See the list of campaigns."),
    "/compare": refuse(
      404,
      "not-found",
      "there is no run a/1",
      "It may have been deleted: choose two rows of the list.",
    ),
  });
  await page.goto("/campaigns/7");
  await expect(page.getByRole("alert")).toContainText("See the list of campaigns.");
  await page.goto("/compare?a=a/1&b=b/2");
  await expect(page.getByRole("alert")).toContainText("choose two rows");
  await page.goto("/compare");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("Which two runs?");
  await page.goto("/no/such/page");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("Page not found");
  await expectAccessibleInBoth(page);
  await shoot(page, "not-found");
});

test("a page that was opened while the server was away comes with it", async ({ page }) => {
  let away = true;
  await mock(page);
  await page.route("**/api/v1/**", (route) => (away ? route.abort() : route.fallback()));
  await page.goto("/campaigns");
  await expect(page.getByRole("alert")).toContainText("The server does not answer");
  away = false;
  await expect(page.getByRole("link", { name: "leader-kills" })).toBeVisible();
  await expect(page.getByRole("link", { name: "New campaign" })).toBeVisible();
  await expect(page.getByRole("alert")).toHaveCount(0);
});

test("a page that meets data of another shape says so instead of staying blank", async ({ page }) => {
  await mock(page, { "/compare": json({ a: RUNS[0], b: RUNS[1] }) });
  await page.goto("/compare?a=a/1&b=b/2");
  await expect(page.getByRole("alert")).toContainText("This page has crashed");
  await expect(page.getByRole("alert")).toContainText("of the same version");
  await expectAccessibleInBoth(page);
});

test("the pages fit a narrow screen", async ({ page }) => {
  await mock(page);
  await page.setViewportSize({ width: 400, height: 800 });
  for (const path of [
    "/",
    "/?group=name",
    "/campaigns",
    "/campaigns/new",
    "/campaigns/20261123-1",
    "/glossary",
    "/compare?a=a&b=b",
  ]) {
    await page.goto(path);
    await expect(page.getByRole("main").getByText(/\w/).first()).toBeVisible();
    await page.waitForLoadState("networkidle");
    await expectNoOverflow(page);
  }
  await shoot(page, "compare-narrow", { fullPage: true });
});

test("findings have a title, their harm and a search, and a published one is known upstream", async ({ page }) => {
  const reported = { ...KNOWN[1], cluster: "staging", status: "reported" };
  await mock(page, { "/findings": json({ findings: [...KNOWN, reported] }) });
  await page.goto("/findings");
  const rows = page.getByTestId("finding");
  await expect(rows.locator(".tag")).toHaveText(
    ["open", "known upstream", "reported"].flatMap((status) => ["still present", status]),
  );
  await expectAccessibleInBoth(page);
  await page.getByRole("searchbox").fill("Twice kafka-17754 upstream");
  await expect(rows).toHaveText([/^A delayed EndTxn ended the next transaction2 inputs were processed twice/]);
  await expect(rows.getByRole("link", { name: "KAFKA-17754" })).toHaveAttribute("href", UPSTREAM);
  // That version was tried, and showed none of them.
  await page.getByRole("searchbox").fill("4.4.0");
  await expect(page.getByText("No finding matches.")).toBeVisible();
});

test("an audit shows its verdict, what is broken first, and the published bug", async ({ page }) => {
  const effort = { runs: 1, faults: 3, aimed: 0, records: 900 };
  const breach: Partial<Breach> = { run: "a/b", signature: "late", title: "aborted read", published: REMEDY };
  const rows = Object.entries({ durability: "kept", order: "kept", isolation: "broken" }).map(([name, standing]) => ({
    promise: name,
    name,
    standing,
    effort,
  }));
  const scorecard = {
    id: LISTED.id,
    cluster: "kafka",
    verdict: "invalid",
    verdict_in_words: "invalid",
    rows,
    findings: [breach],
    effort,
    faults: {},
    spent_ms: 1,
  } as Scorecard;
  const items = [
    ["done", "invalid"],
    ["running", "invalid"],
    ["running", "valid"],
  ].map(([state, verdict], i) => ({ ...LISTED, id: String(i), audit: true, state, verdict }));
  await mock(page, {
    "/campaigns": json({ items, total: 3 }),
    "/campaigns/0": json({ ...campaign("done"), scorecard }),
  });
  await page.goto("/campaigns");
  await expect(page.locator(".campaigns td:first-child")).toHaveText(["invalid", "invalid running", "running"]);
  await page.getByRole("link", { name: "scorecard" }).first().click();
  await expect(page.getByTestId("campaign").locator(".verdict")).toHaveText("invalid");
  await expect(page.getByTestId("scorecard").getByRole("rowheader")).toHaveText([
    "late",
    "Isolation",
    "Durability",
    "Order",
  ]);
  for (const part of [page.getByTestId("finding-late"), page.locator(".grounds")])
    await expect(part.getByRole("link", { name: "KAFKA-17754" })).toHaveAttribute("href", UPSTREAM);
});

test("a campaign that shrinks shows its result and its trials in place of the matrix", async ({ page }) => {
  const shrink: ShrinkResult = {
    run: "audit-txn/20261123T120431.207Z",
    finding: "late-end-of-transaction",
    conclusion: "1 fault, seen in 5 of 5",
    command: "perjury run --cluster kafka --workload txn --faults late-request --time-limit 10s",
    best: "shrink/2",
    seen: 5,
    of: 5,
    trials: [
      { run: "shrink/1", change: "without faults", faults: 0, showed: false },
      { run: "shrink/2", change: "only the first fault", faults: 1, showed: true },
      { run: null, change: "one broker", faults: 1, showed: null },
    ],
  };
  await mock(page, { "/campaigns/20261123-1": json({ ...campaign("done"), shrink }) });
  await page.setViewportSize({ width: 390, height: 900 });
  await page.goto("/campaigns/20261123-1");
  await expect(page.getByTestId("conclusion")).toHaveText(shrink.conclusion);
  await expect(page.locator(".command code")).toHaveText(shrink.command ?? "");
  await expect(page.getByRole("link", { name: "shrink/2" })).toHaveAttribute("href", "/runs/shrink/2");
  await expect(page.getByTestId("trial").locator("td:last-child")).toHaveText(["not seen", "seen", "not finished"]);
  await expect(page.getByText("Verdicts by setting and seed")).toHaveCount(0);
  await expectNoOverflow(page);
  await expectAccessibleInBoth(page);
  await shoot(page, "shrink", { fullPage: true });
});

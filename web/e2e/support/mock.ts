// Answers of the API in the shapes of its contract, for states that a real server reaches only with patience: no runs,
// a wrong token, a campaign in each of its states.

import type { Page, Route } from "@playwright/test";
import type {
  CampaignDetail,
  CampaignOverview,
  CampaignState,
  Comparison,
  Doctor,
  Estimate,
  Finding,
  Glossary,
  KnownFinding,
  LedgerSum,
  ListedCampaign,
  PlanCheck,
  PlanChoices,
  Progress,
  RunLedger,
  RunList,
  RunSummary,
  Session,
  Trend,
} from "../../src/api/types";

export const json =
  (body: unknown, status = 200) =>
  (route: Route) =>
    route.fulfill({ status, contentType: "application/json", body: JSON.stringify(body) });

export const refuse = (status: number, code: string, message: string, hint: string) =>
  json({ error: { code, message, hint } }, status);

const run = (name: string, time: string, verdict: string | null, more: Partial<RunSummary> = {}): RunSummary => ({
  id: `${name}/${time}`,
  name,
  time,
  status: verdict === null ? "running" : "complete",
  verdict,
  reasons: [],
  operations: 20_144,
  anomalies: verdict === "invalid" ? { "lost-write": 3, unseen: 3 } : {},
  observations: {},
  answer: null,
  ledger: null,
  violations: verdict === "invalid" ? 3 : 0,
  findings: [],
  headline:
    verdict === "invalid"
      ? "INVALID · 3 acknowledged records lost on orders-2 · acks=all, 3 replicas"
      : verdict === "valid"
        ? "VALID · nothing lost in 20,144 operations and 5 leader kills"
        : null,
  workload: "queue",
  nemesis: ["kill"],
  seed: 7,
  cluster: "testbed",
  cluster_name: null,
  cluster_address: null,
  bugs: verdict === "invalid" ? ["ack-before-replication"] : [],
  started: "2026-11-23T12:04:31.207Z",
  finished: verdict === null ? null : "2026-11-23T12:05:31.207Z",
  problem: null,
  ...more,
});

const NEWEST = run("nightly", "20261123T120431.207Z", "invalid");
const BEFORE = run("nightly", "20261122T120431.207Z", "valid");

export const LEDGER: RunLedger = {
  acknowledged: 19_150,
  present: 15_638,
  lost: 3512,
  removed: 0,
  undetermined: 0,
  duplicated: 0,
  lost_after_read: 40,
};

/** A valid run on a cluster of the user's own, which lost records as its configuration allows. */
export const LOSSY = run("acks-1", "20261123T100431.207Z", "valid", {
  verdict_in_words: "valid, with loss",
  answer: { tone: "warning", records: "3,512 records lost, which acks=1 allows." },
  ledger: LEDGER,
  observations: { "int-send-skip": 300 },
  cluster: "attach 3.9.1",
  cluster_name: "staging",
  cluster_address: "broker-1:9092",
});

const sum: LedgerSum = { runs: 1, runs_with_loss: 1, runs_with_duplicates: 0, records: LEDGER };

export const RUNS = [
  NEWEST,
  BEFORE,
  run("nightly", "20261121T120431.207Z", "unknown", { reasons: ["no-fault-witnessed"] }),
  run("smoke", "20261123T110431.207Z", "valid"),
  LOSSY,
];

export const SESSION: Session = { authenticated: false, role: null, open: true, csrf: "c5rf", only: null };

const estimate: Estimate = { violations: 3, judged: 12, interval: [0.0549, 0.5719] };

export const TREND: Trend = {
  name: "nightly",
  points: Array.from({ length: 14 }, (_, i) => ({
    id: `nightly/202611${String(10 + i)}T120431.207Z`,
    started: `2026-11-${10 + i}T12:04:31.207Z`,
    verdict: i % 4 === 3 ? "invalid" : i % 7 === 5 ? "unknown" : "valid",
    ...(i === 0 && { verdict_in_words: "valid, with loss" }),
    gone: false,
    ledger: i === 0 ? LEDGER : null,
  })),
  ...estimate,
  flakes: 2,
  ledger: sum,
  by_version: [],
  by_build: [
    { build: "2.9.0", violations: 3, judged: 6, interval: [0.1181, 0.8819], ledger: sum },
    { build: "2.10.4", violations: 0, judged: 6, interval: [0, 0.4593], ledger: { ...sum, runs: 0 } },
  ],
};

export const COMPARISON: Comparison = {
  a: NEWEST,
  b: BEFORE,
  settings: [
    { path: "cluster.bugs", a: ["ack-before-replication"], b: [] },
    { path: "workload.rate", a: 400, b: 800 },
  ],
  figures: [
    { name: "operations", unit: null, a: 20_144, b: 40_102 },
    { name: "longest gap", unit: "ms", a: 812, b: 640 },
    { name: "ledger.lost", unit: null, a: 3, b: 0 },
  ],
  anomalies: [
    { name: "lost-write", a: 3, b: 0, judgement: "violation", harmless: false },
    { name: "int-send-skip", a: 9, b: 7, judgement: "allowed", harmless: true },
  ],
};

export const PLAN = `name = "leader-kills"
repeats = 2

[cluster]
driver = "testbed"
nodes = 3

[workload]
kind = "queue"
rate = 400

[nemesis]
kinds = ["kill"]
target = "leader"
`;

const SCHEMA = {
  $schema: "https://json-schema.org/draft/2020-12/schema",
  title: "Plan",
  type: "object",
  required: ["name"],
  additionalProperties: false,
  properties: {
    name: { type: "string", description: "What the plan is called; runs carry it." },
    repeats: { type: "integer", minimum: 1, default: 1, description: "How often each combination is run." },
    seeds: { type: "array", items: { type: "integer" }, description: "The seeds; drawn anew where none is given." },
    cluster: {
      type: "object",
      description: "What is started and broken.",
      properties: {
        driver: { enum: ["testbed", "kafka", "chronik"], default: "testbed", description: "Which cluster." },
        nodes: { type: "integer", minimum: 1, default: 3, description: "How many nodes it has." },
      },
    },
    workload: {
      type: "object",
      properties: {
        kind: { enum: ["queue", "txn", "group"], default: "queue" },
        rate: { type: "integer", default: 400, description: "Operations per second." },
      },
    },
    nemesis: {
      type: "object",
      properties: {
        kinds: { type: "array", items: { enum: ["kill", "pause", "partition"] } },
        target: { enum: ["leader", "follower", "all"], default: "leader" },
      },
    },
  },
};

const campaignRuns = (
  [
    { state: "done", run: NEWEST.id, verdict: "invalid" },
    { state: "done", run: BEFORE.id, verdict: "valid" },
    { state: "running", run: "nightly/20261123T130000.000Z", verdict: null },
    { state: "queued", run: null, verdict: null },
  ] as const
).map((r, index) => ({
  index,
  ...r,
  name: "nightly",
  expected_ms: 28_000,
  seed: 100 + (index >> 1),
  summary: `testbed queue · acks-${index % 2 === 0 ? "1" : "all"} · seed ${100 + (index >> 1)}`,
}));

const judged = (violations: number): Estimate => ({
  violations,
  judged: 1,
  interval: violations === 1 ? [0.2065, 1] : [0, 0.7935],
});

/** Two settings, two seeds: the first of them is worse than in the campaign before. */
const OVERVIEW: CampaignOverview = {
  conclusion: "1 of 2 runs broke a promise (acknowledged-before-replication); 1 run lost 3,512 acknowledged records.",
  tone: "bad",
  ledger: sum,
  columns: [
    { seed: 100, repeat: 1 },
    { seed: 101, repeat: 1 },
  ],
  settings: [
    {
      name: "testbed queue · acks-1",
      estimate: judged(1),
      ledger: { ...sum, runs: 0 },
      cells: [
        { run: 0, finding: "acknowledged-before-replication", ledger: null },
        { run: 2, finding: null, ledger: null },
      ],
      change: {
        before: judged(0),
        worse: 1,
        better: 0,
        new: ["acknowledged-before-replication"],
        gone: [],
        not_tested: [],
      },
    },
    {
      name: "testbed queue · acks-all",
      estimate: judged(0),
      ledger: sum,
      cells: [
        { run: 1, verdict_in_words: "valid, with loss", finding: null, ledger: LEDGER },
        { run: 3, finding: null, ledger: null },
      ],
      change: null,
    },
  ],
  before: { id: "20261122-1", created: "2026-11-22T12:00:00.000Z", dropped: [] },
  remaining_ms: 48_000,
};

export const campaign = (state: CampaignState): CampaignDetail => ({
  id: "20261123-1",
  name: "leader-kills",
  state,
  created: "2026-11-23T12:00:00.000Z",
  toml: PLAN,
  overview: OVERVIEW,
  runs: campaignRuns.map((r) =>
    state === "running" || r.state === "done"
      ? r
      : { ...r, state: state === "cancelled" ? "cancelled" : "queued", run: null },
  ),
  counts: { total: 4, done: 2, invalid: 1, valid: 1, unknown: 0, running: 1, queued: 1, interrupted: 0, cancelled: 0 },
  estimate: null,
});

export const LISTED: ListedCampaign = {
  ...campaign("running"),
  audit: false,
  verdict: null,
  conclusion: OVERVIEW.conclusion,
  tone: OVERVIEW.tone,
};

const PROGRESS = Array.from({ length: 6 }, (_, i): Progress => ({
  run: "nightly/20261123T130000.000Z",
  phase: i < 1 ? "formation" : "faults",
  elapsed_ms: 1000 * (i + 1),
  operations: 390 * i,
  ok: 380 * i,
  fail: 4 * i,
  info: 6 * i,
  ops_per_s: 380 + 12 * (i % 3),
  faults: Math.floor(i / 2),
  leaders: { "orders-0": 1, "orders-1": 2, "orders-2": i < 3 ? 2 : 3 },
  verdict: i < 5 ? "unknown" : "invalid",
  violations:
    i < 5
      ? []
      : [
          {
            anomaly: "lost-write",
            operation: 812,
            sentence: "The value 17 of orders-2 was acknowledged and passed over.",
          },
        ],
  violations_total: i < 5 ? 0 : 1,
  acknowledged: 380 * i,
  passed_over: 0,
  first_violation_ms: i < 5 ? null : 5600,
  nodes: [1, 2, 3].map((node) => ({
    node,
    spans: [
      { from_ms: 200, state: "up", leads: 1 },
      ...(node === 2 && i > 2 ? [{ from_ms: 3300, state: "down" as const, leads: 0 }] : []),
      ...(node === 3 && i > 2 ? [{ from_ms: 3500, state: "up" as const, leads: 2 }] : []),
    ],
  })),
  fault_spans: i < 3 ? [] : [{ fault: "kill", nodes: [2], from_ms: 3200, to_ms: i < 5 ? null : 5400 }],
  lines: [`12:04:3${i} INFO fault 1: kill node 2 (leader of orders-2)`],
}));

const events = PROGRESS.map((p) => `event: progress\ndata: ${JSON.stringify(p)}\n\n`).join("");

export const GLOSSARY: Glossary = {
  anomalies: [
    {
      name: "lost-write",
      title: "an acknowledged record that was passed over",
      group: "queue",
      what: "A record was acknowledged, reads went past its place, and nobody ever read it.",
      why: "Data that the producer was told is safe is gone.",
      how: "Per topic-partition: every acknowledged value below the highest offset that was read must have been read.",
      contract: "A violation with acks=all, min.insync.replicas of at least 2 and no unclean election.",
      causes: ["acknowledgement before replication", "an unclean leader election", "an fsync that was skipped"],
      actions: ["Set `acks=all` and `min.insync.replicas=2`.", "Look at the leader change next to the fault."],
      source: "Jepsen, tests.kafka",
      example: {
        file: "lost-write/acks-1-leader-crash.jsonl",
        jsonl: '{"format":"1.0"}\n{"index":0,"type":"invoke","f":"send"}\n',
      },
    },
    {
      name: "G1c",
      title: "circular information flow",
      group: "transactions",
      what: "Two operations each saw what the other wrote.",
      why: "No order of the operations explains what clients saw.",
      how: "A cycle of write-write and write-read dependencies.",
      contract: "A violation of read committed.",
      causes: ["transactions that are not isolated"],
      actions: ["Read the cycle sentence by sentence."],
      source: "Adya (1999)",
      example: null,
    },
  ],
};

export const CHOICES: PlanChoices = {
  clusters: [{ name: "staging", kind: "attach", address: "broker-1:9092", version: "3.9.1" }],
  clusters_file: "/etc/perjury/clusters.toml",
  problem: null,
  applications: [],
  clients: ["librdkafka", "java", "kafkajs"],
  kafka_version: "4.4.0",
  workloads: [
    { name: "queue", what: "send unique values and poll them" },
    { name: "txn", what: "send and poll in transactions" },
  ],
};

export const DOCTOR: Doctor = {
  healthy: true,
  findings: [{ severity: "warning", what: "the disk is nearly full", fix: "free some of it" }],
  faults: [
    { fault: "kill", needs: "process", possible: true, why: null },
    { fault: "pause", needs: "process", possible: true, why: null },
    { fault: "clock-skew", needs: "clock", possible: false, why: "libfaketime is missing" },
  ],
};

const validate = (route: Route) => {
  const { toml } = route.request().postDataJSON() as { toml: string };
  const line = toml.split("\n").findIndex((l) => l.includes("rate = -")) + 1;
  const errors =
    line > 0
      ? [{ path: "workload.rate", line, message: "a rate is at least 1", hint: "Give operations per second." }]
      : [];
  const runs =
    line > 0
      ? []
      : [1, 2].map((i) => ({
          name: `leader-kills #${i}`,
          summary: `testbed · queue · seed ${100 + i}`,
          seed: 100 + i,
        }));
  const checked: PlanCheck = {
    ok: errors.length === 0,
    audit: false,
    errors,
    runs,
    total: runs.length,
    expected_ms: 28_000 * runs.length,
  };
  return json(checked)(route);
};

/** What the history of a run under way proves so far. */
export const FINDING: Finding = {
  signature: "unclean-election",
  anomaly: "lost-write",
  judgement: "violation",
  count: 1,
  cause: "unclean-election",
  why: "Node 3 was elected without the record.",
  chain: [
    { step: "acknowledged", time: 5e8, node: 2, op: 3, label: "acknowledged", text: "Node 2 acknowledged the record." },
    { step: "elected", time: 8e8, node: 3, label: "leader", text: "Node 3 was elected without it.", line: "at 800 ms" },
  ],
  nodes: [{ node: 3, spans: [{ from: 8e8, to: 1e9, down: false, epoch: 4 }] }],
  diagram: {
    lanes: [
      { name: "broker 3", client: false, periods: [{ from: 3, to: 4, state: "active", label: "leader, epoch 4" }] },
      { name: "broker 2", client: false },
    ],
    events: [
      { lane: 1, time: 5e8, label: "acknowledged", mark: "plain" },
      { lane: 0, time: 8e8, label: "leader", mark: "plain" },
    ],
  },
};

export const UPSTREAM = "https://issues.apache.org/jira/browse/KAFKA-17754";
export const REMEDY = `This matches a published bug: see ${UPSTREAM} for details. Use the Java client.`;

const NO_TRIES = { shown: 0, of: 0 };

const UNPUBLISHED: KnownFinding = {
  cluster: "kafka",
  driver: "kafka",
  signature: FINDING.signature,
  anomaly: "lost-write",
  judgement: "violation",
  count: 1,
  title: "a replica outside the ISR became leader",
  harm: "",
  why: FINDING.why,
  first: { run: NEWEST.id, started: "2026-11-23T12:04:31.207Z" },
  last: { run: NEWEST.id, started: "2026-11-23T12:04:31.207Z" },
  runs: 1,
  of: 3,
  versions: [
    { version: "3.6.0", runs: 1, of: 1, replays: NO_TRIES },
    { version: "4.4.0", runs: 0, of: 2, replays: NO_TRIES },
  ],
  clients: [{ version: "librdkafka", runs: 1, of: 3, replays: NO_TRIES }],
  history: {
    state: "present",
    anomaly: "lost-write",
    first_bad: "3.6.0",
    last_good: null,
    last_bad: "3.6.0",
    gone_in: null,
    while_present: { runs: { shown: 1, of: 1 }, replays: NO_TRIES },
    passed: 2,
    builds: [
      { build: "3.6.0", is_bad: true, runs: { shown: 1, of: 1 }, replays: NO_TRIES },
      { build: "4.4.0", is_bad: false, runs: { shown: 0, of: 2 }, replays: NO_TRIES },
    ],
    text: "It first occurred in build 3.6.0, and no earlier build was tried.",
  },
  status: "open",
  ticket: null,
  upstream: null,
};

export const KNOWN: KnownFinding[] = [
  UNPUBLISHED,
  {
    ...UNPUBLISHED,
    signature: "late-end-of-transaction",
    title: "a delayed EndTxn ended the next transaction",
    harm: "2 inputs were processed twice",
    upstream: UPSTREAM,
  },
];

/** The whole API over a store with a few runs; `more` replaces single routes, by the path after /api/v1. */
export async function mock(page: Page, more: Record<string, (route: Route) => Promise<void>> = {}): Promise<void> {
  const verdicts = { invalid: 1, valid: 3, unknown: 1, none: 0 };
  const groups = ["nightly", "smoke"].map((name) => ({
    name,
    runs: name === "nightly" ? 14 : 1,
    invalid: name === "nightly" ? 3 : 0,
    valid: name === "nightly" ? 9 : 1,
    unknown: name === "nightly" ? 2 : 0,
    warnings: name === "nightly" ? 1 : 0,
    latest: RUNS.find((r) => r.name === name) ?? NEWEST,
  }));
  const count = RUNS.length;
  const list: RunList = { runs: RUNS, total: count, stored: count, offset: 0, limit: 100, verdicts, groups };
  const routes: Record<string, (route: Route) => Promise<void>> = {
    "/session": json(SESSION),
    "/runs": json(list),
    "/trends": json(TREND),
    "/changes": json({ changes: [], grids: [] }),
    "/timetables": json({ timetables: [] }),
    "/compare": json(COMPARISON),
    "/plans/schema": json(SCHEMA),
    "/plans/named": json([
      { name: "leader-kills", summary: "Kills the leader of a topic-partition, again and again.", toml: PLAN },
      { name: "pauses", summary: "Pauses nodes for seconds.", toml: PLAN.replace('"kill"', '"pause"') },
    ]),
    "/plans/validate": validate,
    "/plans/choices": json(CHOICES),
    "/plans/doctor": json(DOCTOR),
    "/campaigns": (route) =>
      route.request().method() === "POST"
        ? json({ id: "20261123-1" }, 201)(route)
        : json({ items: [LISTED], total: 1, offset: 0, limit: 50 })(route),
    "/campaigns/20261123-1": json(campaign("running")),
    "/glossary": json(GLOSSARY),
    "/findings": json({ findings: [] }),
    "/events": (route) => route.fulfill({ contentType: "text/event-stream", body: events }),
    ...more,
  };
  await page.route("**/api/v1/**", (route) => {
    const path = new URL(route.request().url()).pathname.replace("/api/v1", "");
    const soFar = /^\/runs\/.+\/findings$/.test(path) && json({ findings: [FINDING] });
    const known = routes[decodeURIComponent(path)] ?? soFar;
    return known ? known(route) : refuse(404, "not-found", `nothing is mocked at ${path}`, "Add it.")(route);
  });
}

import { expect, it } from "vitest";
import type { ChainLink, Harm, Report } from "../api/types";
import { factsOf } from "./facts";

const coverage = {
  faults_asked: ["kill"],
  faults_injected: 4,
  faults_witnessed: 3,
  leader_kills: 2,
  ok_sends_during_faults: 40,
  ok_polls_during_faults: 2,
  final_read: "completed",
};

/** A report with only the fields that the facts need. */
const report = (more: Partial<Report>): Report =>
  ({
    operations: 900,
    events: 1810,
    anomalies: {},
    coverage,
    counts: { acknowledged: 500 } as Report["counts"],
    availability: {
      faults: [{ fault: 1, f: "kill", nodes: [2], witnessed: true, start: 0, end: 9 }],
      leader_changes: 1,
    },
    confidence: null,
    ...more,
  }) as Partial<Report> as Report;

const told = (r: Report) => factsOf(r).map((f) => `${f.name}: ${f.value} (${f.note})`);

it("says of an invalid run what was broken, by what, how much, and what proves it", () => {
  const example = { sentence: "", ops: [7, 9], fault: 1 };
  const anomaly = { count: 3, violations: 3, judgement: "violation", rule: "", title: "", analysis: "" } as const;
  const invalid = report({
    verdict: "invalid",
    headline:
      "INVALID · 3 records lost · acks=all, RF 3 · violates durability of acknowledged writes · also 2 duplicates",
    anomalies: { "lost-write": { ...anomaly, examples: [example] } },
    ledger: { acknowledged: 500, lost: 3, partitions: [] } as unknown as NonNullable<Report["ledger"]>,
  });
  expect(told(invalid)).toEqual([
    "Promise: broken: durability of acknowledged writes (acks=all, RF 3)",
    "Fault: kill on broker 2 (3 of 4 faults seen to take effect, 2 leader kills)",
    "Extent: 3 of 500 records lost (also 2 duplicates)",
    "Proof: 2 operations (of 900 operations in 1,810 numbered events)",
  ]);
});

it("takes fault and extent from what the headline speaks of", () => {
  const examples = [{ sentence: "", ops: [7, 9], fault: 1 }];
  const anomaly = { count: 20, violations: 9, judgement: "violation", rule: "", title: "", analysis: "" } as const;
  const finding = { signature: "s", anomaly: "G1a", judgement: "violation", count: 9, cause: "s", why: "" } as const;
  const of = (chain: ChainLink[], more: { fault?: string } = {}) => {
    const anomalies = { G1a: { ...anomaly, examples } };
    return factsOf(report({ verdict: "invalid", headline: "", anomalies, findings: [{ ...finding, chain, ...more }] }));
  };
  const sent: ChainLink = { step: "acknowledged", node: 1, process: 7, label: "", text: "" };
  const kill = (node: number): ChainLink => ({ step: "fault", node, op: node, label: "kill", text: "" });
  expect(of([kill(3), sent, kill(1)], { fault: "broker 1 was killed" })[1]?.value).toBe("broker 1 was killed");
  expect(of([sent]).map((fact) => fact.value)).toEqual(expect.arrayContaining(["kill on broker 2", "9 cases of G1a"]));
  const retried = [{ ...sent, op: 7 }, { ...sent, op: 7 }, sent, kill(1)];
  expect(of(retried)[3]?.value).toBe("1 operation, 1 broker event");
});

it("blames no fault for damage that came before all of them", () => {
  const at = (time: number) => {
    const diagram = { lanes: [], events: [{ lane: 0, label: "", mark: "damage" as const, time }] };
    const common = { count: 1, judgement: "violation" } as const;
    const examples = [{ sentence: "", ops: [7], fault: 1 }];
    const anomalies = { G1a: { ...common, violations: 1, rule: "", title: "", analysis: "", examples } };
    const findings = [{ ...common, signature: "s", anomaly: "G1a", cause: "s", why: "", chain: [], diagram }];
    return factsOf(report({ verdict: "invalid", headline: "", anomalies, findings }))[1]?.value;
  };
  expect([at(-1), at(4)]).toEqual(["none needed", "kill on broker 2"]);
});

it("says of a valid run how much it proves, and of an unknown one that it proves nothing", () => {
  const headline =
    "VALID · 500 acknowledged records, every one of them read · 3 of 4 faults seen to take effect · acks=all";
  const confidence = { acknowledged: 500, leader_kills: 2, lost: 0, faults: 4, faults_that_lost: 0, statement: "" };
  const valid = report({
    verdict: "valid",
    headline,
    confidence: { ...confidence, per_write: 0.006, statement: "Too few." },
  });
  expect(told(valid)).toEqual([
    "Promise: kept (acks=all)",
    "Fault: kill (3 of 4 faults seen to take effect, 2 leader kills)",
    "Extent: 900 operations (42 of them succeeded during faults)",
    "Confidence:  (Too few.)",
  ]);
  const ledger = { acknowledged: 500, lost: 90, partitions: [{ key: "a-0", lost: 90 }] } as NonNullable<
    Report["ledger"]
  >;
  expect(told({ ...valid, ledger }).slice(2)).toEqual(["Extent: 90 of 500 records lost (on a-0)"]);
  const unknown = report({ verdict: "unknown", reasons: ["torn-history"], headline: "UNKNOWN · the end is missing" });
  expect(told(unknown)[0]).toBe("Promise: not decided ()");
  expect(told(unknown)[3]).toBe("Proof: none (too little was observed)");
  expect(told({ ...unknown, reasons: ["no-final-read"] })[3]).toBe("Next: run it again, to its end ()");
});

it("counts the aborted records that were read, and not their reads", () => {
  const harm = { aborted_records_read: 33, records_duplicated: 0 } as Harm;
  const examples = [{ sentence: "", ops: [7], harm }];
  const common = { count: 165, violations: 165, judgement: "violation" } as const;
  const anomalies = { G1a: { ...common, rule: "", title: "", analysis: "", examples } };
  const facts = factsOf(report({ verdict: "invalid", headline: "", anomalies }));
  expect(facts.find((fact) => fact.name === "Extent")?.value).toBe("33 aborted records read");
});

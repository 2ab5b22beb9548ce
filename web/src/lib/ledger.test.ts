import { expect, it } from "vitest";
import type { Anomaly, Report } from "../api/types";
import { percent } from "./format";
import { kindOf, offsetsText } from "./ledger";
import { leadOf, observations, placesText, steps, toldOnce } from "./report";
import { spotsOf } from "./spots";

const anomaly = (more: Partial<Anomaly> = {}): Anomaly => ({
  count: 179,
  violations: 179,
  judgement: "violation",
  rule: "",
  title: "",
  analysis: "",
  examples: [{ sentence: "", ops: [], key: "a-0", offset: 5 }],
  ...more,
});

it("makes a warning of a valid run with loss or duplicates, and of no other", () => {
  const verdicts = ["valid, with loss and duplicates", "valid", "invalid"];
  expect(verdicts.map(kindOf)).toEqual(["warning", "valid", "invalid"]);
});

it("never rounds a loss away", () => {
  expect([percent(1, 1e6), percent(1e6 - 1, 1e6), percent(0, 5)]).toEqual(["under 0.1 %", "over 99.999 %", "0.0 %"]);
});

it("counts the ranges that it does not name", () => {
  expect(offsetsText({ ranges: [[7, 7]], more: 0 })).toBe("offset 7");
  expect(
    offsetsText(
      {
        ranges: [
          [1, 3],
          [5, 5],
        ],
        more: 2,
      },
      1,
    ),
  ).toBe("offsets 1–3 and 3 more ranges");
});

it("leads with the answer, unless that would read like a pass", () => {
  const of = (verdict: string, lost: number) =>
    leadOf({ verdict, headline: "INVALID · torn · x", answer: { records: "Counted." }, ledger: { lost } } as Report);
  expect(of("valid", 0)).toEqual(["Counted."]);
  expect(of("invalid", 3)).toEqual(["Counted.", "Torn."]);
  expect(of("unknown", 0)).toEqual(["Torn.", "Counted."]);
  expect(of("invalid", 0)).toEqual(["Torn.", "Counted."]);
  const headline = "UNKNOWN · 3 acknowledged records lost, which acks=1 allows · no fault took effect";
  const unknown = { verdict: "unknown", headline, answer: { records: "Counted." }, ledger: { lost: 3 } };
  expect(leadOf(unknown as Report)).toEqual(["Counted.", "No fault took effect."]);
  const two = { verdict: "valid", answer: { records: "1 of 2 was lost, by min.insync.replicas=1. 3 were removed." } };
  expect(leadOf(two as Report)).toEqual(["1 of 2 was lost, by min.insync.replicas=1.", "3 were removed."]);
  expect(leadOf({ verdict: "valid", headline: "VALID · older" } as Report)).toEqual(["Older"]);
});

it("tells each anomaly once, and no observation among them", () => {
  const allowed = { judgement: "allowed", violations: 0 } as const;
  const anomalies = {
    a: anomaly(),
    b: anomaly(allowed),
    c: anomaly(allowed),
    d: anomaly({ ...allowed, harmless: true }),
  };
  const findings = [
    { anomaly: "a", explains: ["b", "d"] },
    { anomaly: "a", explains: ["b"] },
  ];
  const report = { anomalies, findings } as unknown as Report;
  const { findings: told, others } = toldOnce(report);
  expect(told.map((t) => [t.anomaly.name, ...t.consequences.map((c) => c.name)])).toEqual([["a", "b"]]);
  expect([others, observations(report)].map((all) => all.map((a) => a.name))).toEqual([["c"], ["d"]]);
  expect(steps(report).map((s) => s.name)).not.toContain("d");
});

it("takes places from all cases", () => {
  const placed = anomaly({
    places: [
      { key: "a-0", count: 100, offsets: { ranges: [[5, 104]], more: 0 } },
      { key: "a-1", count: 79, offsets: { ranges: [[1, 2]], more: 9 } },
    ],
  });
  expect(placesText(placed)).toBe("100 cases on a-0 (offsets 5–104); 79 cases on a-1 (offsets 1–2 and 9 more ranges).");
  const of = (x: Anomaly) => spotsOf({ anomalies: { x } } as unknown as Report);
  expect(of(placed).spots.map((s) => `${s.key} ${s.from} ${s.to}`)).toEqual(["a-0 5 104", "a-1 1 2"]);
  expect([...of(placed).cut]).toEqual(["a-1"]);
});

import { expect, test } from "vitest";
import { crashPoints, loggerOf } from "./application";

test("the crash points that broke a promise come first, and one without a verdict is undecided", () => {
  const faults = ["a", "b", "c"].map((f, fault) => ({ f, fault, nodes: [], start: null, end: null, witnessed: true }));
  const points = crashPoints({ availability: { faults, leader_changes: 0 }, analyses: { a: "valid", c: "invalid" } });
  expect(points.map(({ name, verdict }) => `${name} ${verdict}`)).toEqual(["c invalid", "b unknown", "a valid"]);
  expect(["2", "trial-7"].map(loggerOf)).toEqual(["broker 2", "trial 7"]);
});

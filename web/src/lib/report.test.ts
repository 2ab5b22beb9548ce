import { describe, expect, it } from "vitest";
import type { Anomaly, Example, Judgement, Report } from "../api/types";
import { currentCase, fieldsOf, foldsOf, headlineParts, ranked, step } from "./report";

const example = (more: Partial<Example> = {}): Example => ({ sentence: "", ops: [], ...more });

const anomaly = (judgement: Judgement, count: number, examples: Example[] = []): Anomaly => ({
  count,
  violations: judgement === "violation" ? count : 0,
  judgement,
  rule: "",
  title: "",
  analysis: "",
  examples,
});

/** A report of which only the anomalies and their order are read here. */
const report = (anomalies: Record<string, Anomaly>, worst_first: string[] = []): Report =>
  ({ anomalies, worst_first }) as Partial<Report> as Report;

it("lists anomalies in the report's order, so that page and headline name the same worst one", () => {
  const all = { duplicate: anomaly("violation", 9), "lost-write": anomaly("violation", 1) };
  const names = (order: string[]) => ranked(report(all, order)).map((a) => a.name);
  expect(names(["lost-write", "duplicate"])).toEqual(["lost-write", "duplicate"]);
  expect(names(["duplicate", "lost-write"])).toEqual(["duplicate", "lost-write"]);
});

it("keeps the fields of one kind of anomaly apart", () => {
  const given = example({ key: "orders-2", offset: 0, value: 17, fault: 0, highest_read: 9, none: null });
  expect(fieldsOf(given)).toEqual([["highest_read", 9]]);
});

describe("the headline", () => {
  it("leaves the verdict to its sign", () => {
    expect(headlineParts("INVALID · 3 records lost · acks=all")).toEqual(["3 records lost", "acks=all"]);
    expect(headlineParts("UNKNOWN · faults were asked for")).toEqual(["Faults were asked for"]);
    expect(headlineParts("")).toEqual([]);
  });
});

describe("stepping through anomalies", () => {
  const all = report({
    a: anomaly("violation", 2, [example(), example()]),
    b: anomaly("violation", 1, [example()]),
  });
  it("goes through all examples and round", () => {
    let at = step(all, null, 1);
    const seen = [];
    for (let i = 0; i < 4; i++) {
      seen.push(`${at?.name}/${at?.example}`);
      at = step(all, at, 1);
    }
    expect(seen).toEqual(["a/0", "a/1", "b/0", "a/0"]);
    expect(step(all, null, -1)).toEqual({ name: "b", example: 0 });
    expect(step(all, { name: "gone", example: 9 }, 1)).toEqual({ name: "a", example: 0 });
  });
  it("stays where it is without anomalies", () => {
    expect(step(report({}), null, 1)).toBeNull();
  });
});

it("folds cases of one place and fault", () => {
  const at = (key: string, fault: number) => example({ key, fault });
  const folds = foldsOf([at("a-0", 1), at("a-1", 1), at("a-0", 1), example(), example()]);
  expect(folds.map((f) => f.members)).toEqual([[0, 2], [1], [3], [4]]);
  expect(folds[0]?.label).toBe("on a-0, next to fault 1");
});

it("takes the open case, else the first of the worst anomaly", () => {
  const told = (sentence: string) => example({ sentence });
  const all = report({
    unseen: anomaly("unspecified", 1, [told("u")]),
    "lost-write": anomaly("violation", 2, [told("a"), told("b")]),
  });
  const sentence = (open: { name: string; example: number } | null) => currentCase(all, open)?.example.sentence;
  expect(sentence(null)).toBe("a");
  expect(sentence({ name: "lost-write", example: 1 })).toBe("b");
  expect(sentence({ name: "unseen", example: 0 })).toBe("u");
  expect(sentence({ name: "lost-write", example: 9 })).toBeUndefined();
});

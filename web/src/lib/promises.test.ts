import { expect, it } from "vitest";
import { groundsOf, promiseName } from "./promises";

it("names promises as the terminal does", () => {
  const names = ["no-duplicates", "exactly-once", "share-delivery"].map(promiseName);
  expect(names).toEqual(["no duplicates", "exactly-once", "share groups"]);
});

it("tells the occasions of a kept promise, and the damage that a setting allowed", () => {
  expect(groundsOf({ result: "kept", occasions: { count: 1204, what: "records" } })).toBe("1,204 records.");
  expect(groundsOf({ result: "not-promised", settings: ["acks=1"] })).toBe("With acks=1.");
  const allowed = { lost: 81, duplicated: 0, cases: {} };
  expect(groundsOf({ result: "not-promised", settings: ["acks=1"], allowed })).toBe(
    "With acks=1: 81 acknowledged records lost.",
  );
});

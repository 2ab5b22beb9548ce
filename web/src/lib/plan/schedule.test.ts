import { expect, test } from "vitest";
import { scheduleOf, withSchedule } from "./schedule";

test("a schedule survives the form", () => {
  const toml = `[run]\nschedule = ["kill leader of 1 at 3s for 4s", "pause on election for 2s", "drop-response at 1s for 1s with api=EndTxn"]\n`;
  const rows = scheduleOf(toml) ?? [];
  expect(rows.map(({ target, at, on }) => [target, at, on])).toEqual([
    ["leader of 1", "3s", ""],
    ["", "", "election"],
    ["", "1s", ""],
  ]);
  expect(withSchedule(`${toml}nemesis = ["kill"]\n`, rows)).toBe(toml);
  expect(scheduleOf('[run]\nschedule = ["kill"]')).toBeNull();
});

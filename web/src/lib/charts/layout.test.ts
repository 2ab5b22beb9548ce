import { describe, expect, it } from "vitest";
import type { Band, Point, Timeline } from "../../api/types";
import {
  bandLabel,
  bandsAt,
  byFunction,
  latencyRange,
  longest,
  lowerBound,
  moment,
  pointOf,
  tabulate,
  windowOf,
  withPoints,
  within,
} from "./layout";

const band = (over: Partial<Band>): Band => ({
  fault: 0,
  f: "kill",
  target: "leader",
  nodes: [2],
  key: "orders-2",
  start: 5e9,
  injected: 5e9,
  end: 8e9,
  healed: true,
  witnessed: true,
  why: null,
  ...over,
});
const point = (over: Partial<Point>): Point => ({ i: 1, t: 0, ms: 1, f: "send", type: "ok", key: null, ...over });
const timeline: Timeline = {
  duration: 10e9,
  from: 0,
  to: 10e9,
  points: [point({ i: 1, t: 1e9, ms: 4 }), point({ i: 2, t: 5.5e9, ms: 900 }), point({ i: 3, t: 9e9, ms: null })],
  operations: 3,
  sampled: false,
  bands: [band({})],
  leaders: [{ t: 5.6e9, topic: "orders", partition: 2, from: 2, to: 3, epoch: 4 }],
  marks: [],
  rate: Array.from({ length: 10 }, (_, i) => ({ t: i * 1e9, ok: 10, fail: i === 5 ? 2 : 0, info: 0 })),
  heat: [],
  rate_step: 1e9,
};

describe("faults", () => {
  it("are named by what they did and to whom", () => {
    expect(bandLabel(band({}))).toBe("kill broker 2");
    expect(bandLabel(band({}), true)).toBe("kill leader of orders-2 (broker 2)");
    expect(bandLabel(band({ nodes: null, target: "all", key: null }), true)).toBe("kill all (all)");
    expect(bandLabel(band({ nodes: [1, 3] }))).toBe("kill brokers 1, 3");
  });
  it("are on from start to end", () => {
    expect(bandsAt(timeline.bands, 5e9)).toHaveLength(1);
    expect(bandsAt(timeline.bands, 8.1e9)).toHaveLength(0);
  });
  it("have a window within the run", () => {
    expect(windowOf(band({ start: 1e9 }), 9e9)).toEqual({ from: 0, to: 9e9 });
  });
});

describe("the axis of time", () => {
  it("writes its moments as they are", () => {
    const written = (ticks: number[]) => ticks.map((s) => moment(s, ticks));
    expect(written([0, 2e-9, 4e-9])).toEqual(["0 ns", "2 ns", "4 ns"]);
    expect(written([1, 1.0002])).toEqual(["1.0000 s", "1.0002 s"]);
    expect(written([0, 2.5, 5, 7.5])).toEqual(["0.0 s", "2.5 s", "5.0 s", "7.5 s"]);
    expect(written([0, 5, 10])).toEqual(["0 s", "5 s", "10 s"]);
    expect(written([59.75, 60, 60.25])).toEqual(["59.75 s", "1:00.00", "1:00.25"]);
  });
});

describe("the latency axis", () => {
  it("ends at powers of ten and never collapses", () => {
    expect(latencyRange(timeline.points)).toEqual([1, 1000]);
    expect(latencyRange([point({ ms: 10 })])).toEqual([10, 100]);
    expect(latencyRange([point({ ms: null }), point({ ms: 0 })])).toEqual([0.1, 100]);
  });
});

describe("points", () => {
  it("are found by time", () => {
    expect([0, 1, 2, 9].map((x) => lowerBound([1, 2, 2, 5], x))).toEqual([0, 0, 1, 4]);
  });
  it("stand by function, rare ones together", () => {
    const points = ["poll", "send", "send", "assign", "crash"].map((f, t) => point({ f, t }));
    const shape = byFunction(points).map(([f, own]) => [f, own.map((p) => p.t)]);
    expect(shape).toEqual([
      ["send", [1, 2]],
      ["poll", [0]],
      ["others", [3, 4]],
    ]);
    expect(byFunction(points.slice(0, 4)).map(([f]) => f)).toEqual(["send", "poll", "assign"]);
  });
  it("tell which operations took longest", () => {
    const points = [point({ i: 1, ms: 5 }), point({ i: 2, ms: null }), point({ i: 3, ms: 50 }), point({ i: 4, ms: 1 })];
    expect(longest(points, 3)).toEqual([2, 3, 1]);
  });
  it("come back when sampling left out what matters", () => {
    const more = [point({ i: 2, t: 5.5e9 }), point({ i: 7, t: 2e9 }), point({ i: 8, t: 99e9 })];
    expect(withPoints(timeline, more).points.map((p) => p.i)).toEqual([1, 7, 2, 3]);
    expect(withPoints(timeline, [])).toBe(timeline);
  });
  it("are made of operations of clients only", () => {
    const complete = {
      index: 4,
      time: 3e6,
      process: 1,
      type: "ok" as const,
      f: "send",
      value: [["send", "a", [0, 1]]],
    };
    expect(pointOf({ invoke: { ...complete, index: 3, time: 1e6, type: "invoke" }, complete })).toEqual({
      i: 4,
      t: 1e6,
      ms: 2,
      f: "send",
      type: "ok",
      key: "a",
    });
    expect(pointOf({ invoke: null, complete: { ...complete, process: "nemesis" } })).toBeNull();
  });
});

describe("the charts as a table", () => {
  it("add up to the same", () => {
    const rows = tabulate(timeline, 4);
    expect(rows.length).toBeLessThanOrEqual(4);
    expect(rows.reduce((n, r) => n + r.ok, 0)).toBe(100);
    expect(rows.reduce((n, r) => n + r.fail, 0)).toBe(2);
    expect(rows.find((r) => r.leaders === 1)).toMatchObject({ faults: "kill broker 2", slowestMs: 900 });
    expect(rows.at(-1)).toMatchObject({ to: 10e9, slowestMs: null });
  });
});

it("tells what touches a window", () => {
  const window = { from: 10, to: 20 };
  expect(within(null, 1, 2)).toBe(true);
  expect(within(window, null, null)).toBe(true);
  expect(within(window, 1, 9)).toBe(false);
  expect(within(window, 1, 10)).toBe(true);
  expect(within(window, 20, null)).toBe(true);
  expect(within(window, 21, 30)).toBe(false);
});

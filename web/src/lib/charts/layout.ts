// The layout of the charts: pure functions over the timeline.

import type { Band, Json, Leader, Operation, Point, Timeline } from "../../api/types";
import { first, last, polled, sends, tookMs } from "../operation";
import { brokers } from "../words";

const word = (v: Json): string => (typeof v === "string" ? v : v === null ? "" : JSON.stringify(v));

/** "kill broker 2", "kill leader of orders-2 (broker 2)". */
export function bandLabel(band: Band, long = false): string {
  const which = band.nodes?.length ? brokers(band.nodes) : word(band.target);
  if (!long) return `${band.f} ${which}`.trim();
  const role = word(band.target);
  const of = band.key === null || role !== "leader" ? role : `${role} of ${word(band.key)}`;
  return of === "" ? `${band.f} ${which}` : `${band.f} ${of} (${which})`;
}

const leaderName = (node: Json): string => (node === null ? "no leader" : `broker ${word(node)}`);

export const leaderLabel = (l: Leader): string =>
  `${word(l.topic)}-${word(l.partition)}: leadership from ${leaderName(l.from)} to ${leaderName(l.to)}, epoch ${word(l.epoch) || "?"}`;

/** The faults that are active at a given time. */
export const bandsAt = (bands: Band[], t: number): Band[] => bands.filter((b) => b.start <= t && t <= b.end);

/** The position of the first element that is not below `x`, in an ascending array. */
export function lowerBound(sorted: ArrayLike<number>, x: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] ?? 0) < x) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** A tick with as many digits as the distance of the ticks needs. */
export function moment(s: number, ticks: number[]): string {
  const step = (ticks[1] ?? s + 1) - (ticks[0] ?? s);
  // Finer than a millisecond, whole seconds would all read the same.
  if (step < 9e-4) {
    const digits = Math.min(9, Math.ceil(-Math.log10(step) - 1e-6));
    return digits > 6 && s < 1e-3 ? `${Math.round(s * 1e9)} ns` : `${s.toFixed(digits)} s`;
  }
  const needed = [0, 1, 2].find((d) => Math.abs(step * 10 ** d - Math.round(step * 10 ** d)) < 1e-6);
  const digits = needed ?? 3;
  if (s < 60) return `${s.toFixed(digits)} s`;
  const minutes = Math.floor(s / 60 + 1e-9);
  return `${minutes}:${(s - minutes * 60).toFixed(digits).padStart(digits === 0 ? 2 : digits + 3, "0")}`;
}

/** Round powers of ten that hold all latencies, in ms. */
export function latencyRange(points: Point[]): [number, number] {
  let [low, high] = [Infinity, 0];
  for (const { ms } of points) {
    if (ms === null || ms <= 0) continue;
    low = Math.min(low, ms);
    high = Math.max(high, ms);
  }
  if (high === 0) return [0.1, 100];
  const from = 10 ** Math.floor(Math.log10(low));
  return [from, Math.max(10 ** Math.ceil(Math.log10(high)), from * 10)];
}

/** Functions with a chart of their own; the others share one. */
const FUNCTIONS_MAX = 2;

/** The points of each function, the most frequent first; those of rare functions together as `others`. */
export function byFunction(points: Point[]): [string, Point[]][] {
  const groups = new Map<string, Point[]>();
  for (const p of points) {
    const own = groups.get(p.f);
    if (own) own.push(p);
    else groups.set(p.f, [p]);
  }
  const sorted = [...groups].sort((a, b) => b[1].length - a[1].length);
  if (sorted.length <= FUNCTIONS_MAX + 1) return sorted;
  const rest = sorted.slice(FUNCTIONS_MAX).flatMap(([, own]) => own);
  return [...sorted.slice(0, FUNCTIONS_MAX), ["others", rest.sort((a, b) => a.t - b.t)]];
}

/** The operations that took longest, starting with those that never completed. */
export function longest(points: Point[], most: number): number[] {
  const took = (p: Point) => p.ms ?? Infinity;
  const sorted = [...points].sort((a, b) => (took(a) === took(b) ? a.t - b.t : took(b) - took(a)));
  return sorted.slice(0, most).map((p) => p.i);
}

export interface TableRow {
  from: number;
  to: number;
  ok: number;
  fail: number;
  info: number;
  slowestMs: number | null;
  faults: string;
  leaders: number;
}

/** The charts as a table of at most `rows` rows, for screen readers. */
export function tabulate(timeline: Timeline, rows: number): TableRow[] {
  const per = Math.max(1, Math.ceil(timeline.rate.length / rows));
  const table: TableRow[] = [];
  for (let i = 0; i < timeline.rate.length; i += per) {
    const steps = timeline.rate.slice(i, i + per);
    const from = steps[0]?.t ?? 0;
    const to = Math.min((steps.at(-1)?.t ?? 0) + timeline.rate_step, timeline.to);
    const inside = (t: number) => t >= from && t < to;
    const slowest = timeline.points.filter((p) => inside(p.t)).reduce((max, p) => Math.max(max, p.ms ?? 0), 0);
    const faults = timeline.bands.filter((b) => b.start < to && b.end >= from).map((b) => bandLabel(b));
    const sum = (kind: "ok" | "fail" | "info") => steps.reduce((n, s) => n + s[kind], 0);
    table.push({
      from,
      to,
      ok: sum("ok"),
      fail: sum("fail"),
      info: sum("info"),
      slowestMs: slowest === 0 ? null : slowest,
      faults: [...new Set(faults)].join(", "),
      leaders: timeline.leaders.filter((l) => inside(l.t)).length,
    });
  }
  return table;
}

/** Whether something that lasts from `start` to `end` touches the window; without a window, and without times, it does. */
export const within = (
  window: { from: number; to: number } | null,
  start: number | null,
  end: number | null,
): boolean => window === null || start === null || (start <= window.to && (end ?? start) >= window.from);

/** A window around a fault: two seconds before it and after it, within the run. */
export const windowOf = (band: Band, duration: number): { from: number; to: number } => ({
  from: Math.max(0, band.start - 2e9),
  to: Math.min(duration, band.end + 2e9),
});

/** The point that an operation of a client has on the chart; null for the nemesis, the cluster, and rows without time. */
export function pointOf(op: Operation): Point | null {
  const event = last(op);
  const t = first(op).time;
  if (t === undefined || typeof event.process === "string") return null;
  const type = event.type === "invoke" ? "info" : event.type;
  const key = sends(event)[0]?.key ?? polled(event)[0]?.key ?? null;
  return { i: event.index, t, ms: tookMs(op), f: event.f, type, key };
}

/** The points with those that sampling left out, within the window of the timeline. */
export function withPoints(timeline: Timeline, more: Point[]): Timeline {
  const drawn = new Set(timeline.points.map((p) => p.i));
  const missing = more.filter((p) => !drawn.has(p.i) && p.t >= timeline.from && p.t <= timeline.to);
  return missing.length === 0
    ? timeline
    : { ...timeline, points: [...timeline.points, ...missing].sort((a, b) => a.t - b.t) };
}

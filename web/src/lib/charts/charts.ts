// The charts of a run, one under the other on one axis of time: nodes and clients, latencies, what was not yet read,
// operations per second.

import uPlot from "uplot";
import type { Point, Timeline } from "../../api/types";
import { clock, millis } from "../format";
import { outcomeWord } from "../words";
import {
  barOf,
  drawBands,
  drawHeat,
  drawLeaders,
  drawPhases,
  drawPoints,
  drawRings,
  drawTracks,
  pointAt,
} from "./draw";
import { latencyRange, lowerBound, moment } from "./layout";
import type { Palette } from "./palette";
import type { Track } from "./tracks";

export interface Setup {
  timeline: Timeline;
  colours: Palette;
  /** Indices of operations that take part in a violation, and of those that are open on the page. */
  violations: Set<number>;
  open: Set<number>;
  onWindow: (from: number, to: number) => void;
  onReset: () => void;
  onHover: (hover: Hover | null) => void;
  onOp: (index: number) => void;
}

/** What is under the pointer: an operation, or a span that belongs to none. */
export interface Hit {
  text: string;
  op: number | null;
}

export interface Hover {
  /** The moment under the pointer, ns. */
  t: number;
  hit: Hit | null;
  /** Where the tooltip goes, in CSS pixels from the corner of the chart's element. */
  left: number;
  top: number;
  /** How many ns one pixel covers. */
  pixel: number;
}

/** The options specific to one chart. */
interface Own {
  height: number;
  /** The axis on the left, with its range. */
  scale: uPlot.Scale;
  axis: uPlot.Axis;
  /** Whether time labels are drawn under it. */
  moments?: boolean;
  series?: uPlot.Series[];
  data?: uPlot.AlignedData;
  draw: (u: uPlot) => void;
  /** What is at a position, in CSS pixels within the plot. */
  find?: (u: uPlot, left: number, top: number) => Hit | null;
}

const AXIS_FONT = `11px "IBM Plex Mono", monospace`;
/** The same for all charts, so that their time axes line up; "client 12345" fits. */
const AXIS_WIDTH = 90;
/** Room for half of the last label. */
const RIGHT = 24;
const NEAR = 14;

function axis(colours: Palette, more: uPlot.Axis): uPlot.Axis {
  return {
    stroke: colours["ink-3"],
    font: AXIS_FONT,
    grid: { stroke: colours.rule, width: 1 },
    ticks: { stroke: colours.rule, width: 1, size: 4 },
    ...more,
  };
}

/** A chart with the axis of time, the faults and the cursor that all share; a drag asks for a window. */
function chart(element: HTMLElement, setup: Setup, width: number, own: Own): uPlot {
  const { timeline, colours } = setup;
  const [from, to] = [timeline.from / 1e9, Math.max(timeline.to, timeline.from + 1) / 1e9];
  const time = axis(colours, {
    space: 90,
    size: own.moments ? 26 : 6,
    values: (_u, ticks) => ticks.map((s) => (own.moments ? moment(s, ticks) : "")),
  });
  const options: uPlot.Options = {
    width,
    height: own.height,
    padding: [8, RIGHT, 0, 0],
    legend: { show: false },
    cursor: {
      y: false,
      points: { show: false },
      sync: { key: "run", setSeries: false },
      drag: { x: true, y: false, setScale: false, dist: 5 },
      bind: { dblclick: () => () => (setup.onReset(), null) },
    },
    select: { show: true, left: 0, top: 0, width: 0, height: 0 },
    scales: { x: { time: false, range: () => [from, to] }, y: own.scale },
    axes: [time, axis(colours, { scale: "y", size: AXIS_WIDTH, ...own.axis })],
    series: [{}, ...(own.series ?? [{ scale: "y", paths: () => null, points: { show: false } }])],
    hooks: {
      drawClear: [(u) => drawBands(u, timeline, colours)],
      draw: [own.draw],
      setSelect: [(u) => selected(u, setup)],
      ready: [(u) => point(u, setup, own.find ?? (() => null))],
    },
  };
  return new uPlot(
    options,
    own.data ?? [
      [from, to],
      [1, 1],
    ],
    element,
  );
}

/** Turns a finished drag into a window. */
function selected(u: uPlot, setup: Setup): void {
  const { left, width } = u.select;
  if (width < 5) return;
  const [from, to] = [left, left + width].map((px) => Math.round(u.posToVal(px, "x") * 1e9));
  u.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
  if (from !== undefined && to !== undefined && to > from) setup.onWindow(Math.max(0, from), to);
}

/** Reports what the pointer is on; a press that is not a drag opens its operation. */
function point(u: uPlot, setup: Setup, find: NonNullable<Own["find"]>): void {
  const at = (e: MouseEvent) => {
    const { left, top } = u.over.getBoundingClientRect();
    return [e.clientX - left, e.clientY - top] as const;
  };
  let pressed = 0;
  u.over.addEventListener("mousedown", (e) => (pressed = e.clientX));
  u.over.addEventListener("click", (e) => {
    const hit = Math.abs(e.clientX - pressed) < 4 ? find(u, ...at(e)) : null;
    if (hit !== null && hit.op !== null) setup.onOp(hit.op);
  });
  u.over.addEventListener("mousemove", (e) => {
    const [left, top] = at(e);
    const t = u.posToVal(left, "x") * 1e9;
    const pixel = (u.posToVal(left + 1, "x") - u.posToVal(left, "x")) * 1e9;
    const corner = u.over.offsetTop + u.root.offsetTop;
    setup.onHover({ t, hit: find(u, left, top), left: left + u.over.offsetLeft, top: top + corner, pixel });
  });
  u.over.addEventListener("mouseleave", () => setup.onHover(null));
}

/** The height of a row of a node or a client, in CSS pixels. */
const ROW = 17;

/** Nodes and clients, a row each. `moments`: whether it is the last chart, and has the time under it. */
export function trackChart(
  element: HTMLElement,
  setup: Setup,
  width: number,
  tracks: Track[],
  moments: boolean,
): uPlot {
  const { colours } = setup;
  const marked = new Set([...setup.violations, ...setup.open]);
  const find = (u: uPlot, left: number, top: number): Hit | null => {
    const row = Math.floor(u.posToVal(top, "y"));
    const px = (left + u.bbox.left / devicePixelRatio) * devicePixelRatio;
    const near = 2 * devicePixelRatio;
    const span = tracks[row]?.spans.findLast((s) => {
      const [x, , length] = barOf(u, row, s);
      return px >= x - near && px <= x + length + near;
    });
    return span === undefined ? null : { text: span.text, op: span.op ?? null };
  };
  return chart(element, setup, width, {
    height: tracks.length * ROW + (moments ? 34 : 10),
    moments,
    scale: { dir: -1, range: () => [0, tracks.length] },
    axis: {
      grid: { show: false },
      ticks: { show: false },
      splits: () => tracks.map((_, i) => i + 0.5),
      values: () => tracks.map((t) => t.name),
    },
    draw: (u) => {
      drawLeaders(u, setup.timeline, colours);
      drawTracks(u, tracks, marked, colours);
    },
    find,
  });
}

/** How long operations took: ok ones as a heat map, the others one by one. */
export function latencyChart(
  element: HTMLElement,
  setup: Setup,
  width: number,
  height: number,
  points: Point[],
): uPlot {
  const { timeline, colours, open } = setup;
  const range = latencyRange(timeline.points);
  const marks = powers(...range);
  // A tall chart labels every tick, a short one every second or third.
  const every = Math.ceil((16 * marks.length) / height);
  const seconds = points.map((p) => p.t / 1e9);
  const functions = new Set(points.map((p) => p.f));
  const heat = timeline.heat.filter((cell) => functions.has(cell.f));
  const others = points.filter((p) => p.type !== "ok");
  const rings = points.filter((p) => setup.violations.has(p.i) || open.has(p.i));
  return chart(element, setup, width, {
    height,
    scale: { distr: 3, log: 10, range: () => range },
    axis: {
      splits: () => marks,
      filter: (_u, ticks) => ticks,
      values: (_u, ticks) => ticks.map((ms, i) => (i % every === 0 ? power(ms) : "")),
    },
    draw: (u) => {
      drawHeat(u, heat, timeline.rate_step, colours);
      drawLeaders(u, timeline, colours);
      drawPoints(u, others, colours);
      drawRings(u, rings, open, colours);
    },
    find: (u, left, top) => {
      const p = nearest(u, points, seconds, left, top);
      if (p === null) return null;
      const took = p.ms === null ? "no answer" : millis(p.ms);
      return {
        text: `op ${p.i}: ${p.f} ${p.key ?? ""} · ${p.f === "crash" ? "deliberate" : outcomeWord(p.type)} · ${took}`,
        op: p.i,
      };
    },
  });
}

/** The powers of ten from the first to the last. */
function powers(from: number, to: number): number[] {
  const first = Math.round(Math.log10(from));
  return Array.from({ length: Math.round(Math.log10(to)) - first + 1 }, (_, i) => 10 ** (first + i));
}

function power(ms: number): string {
  return millis(Number(ms.toPrecision(1))).replace(/\.0+(?= )/, "");
}

/** The operation next to a place, within a few pixels. */
function nearest(u: uPlot, points: Point[], seconds: number[], left: number, top: number): Point | null {
  const from = lowerBound(seconds, u.posToVal(left - NEAR, "x"));
  const to = lowerBound(seconds, u.posToVal(left + NEAR, "x"));
  const ratio = devicePixelRatio;
  let best: Point | null = null;
  let distance = NEAR * NEAR;
  for (const p of points.slice(from, to)) {
    const [x, y] = pointAt(u, p);
    const dx = (x - u.bbox.left) / ratio - left;
    const dy = (y - u.bbox.top) / ratio - top;
    // Rare outcomes are easier to hit than the many ok ones.
    const d = (dx * dx + dy * dy) * (p.type === "ok" ? 1 : 0.4);
    if (d < distance) [best, distance] = [p, d];
  }
  return best;
}

/** A value lasts until the next one. */
const stepped = uPlot.paths.stepped?.({ align: 1 }) ?? (() => null);

const line = (label: string, colour: string, more: Partial<uPlot.Series> = {}): uPlot.Series => ({
  label,
  stroke: colour,
  width: 1.25,
  paths: stepped,
  points: { show: false },
  ...more,
});

/** The ticks of a short chart: 0, and a round number near its top. */
function ends(_u: uPlot, _axis: number, _min: number, max: number): number[] {
  const unit = 10 ** Math.floor(Math.log10(max));
  return [0, Math.floor(max / unit) * unit];
}

export function rateChart(element: HTMLElement, setup: Setup, width: number, height: number): uPlot {
  const { timeline, colours } = setup;
  const step = timeline.rate_step / 1e9;
  const xs = timeline.rate.map((r) => r.t / 1e9);
  const last = timeline.rate.at(-1);
  // A step lasts until the next one begins; the last needs an end of its own.
  if (last) xs.push(last.t / 1e9 + step);
  const column = (kind: "ok" | "info" | "fail") => {
    const values = timeline.rate.map((r) => r[kind] / step);
    return last ? [...values, last[kind] / step] : values;
  };
  const faint = colours.ok.replace(/^rgb\((.*)\)$/, "rgba($1, 0.14)");
  return chart(element, setup, width, {
    height,
    moments: true,
    scale: { range: (_u, _min, max) => [0, Math.max(1, (max ?? 0) * 1.08)] },
    axis: { splits: ends, values: (_u, ticks) => ticks.map((v) => (v === 0 ? "0" : `${v} /s`)) },
    series: [
      line("ok", colours.ok, { fill: faint }),
      line("info", colours.info, { dash: [5, 3] }),
      line("fail", colours.fail),
    ],
    data: [xs, column("ok"), column("info"), column("fail")],
    draw: (u) => {
      drawLeaders(u, timeline, colours);
      drawPhases(u, timeline, colours);
    },
  });
}

/** Acknowledged and not yet read, over time: falls to zero in the final reads of a run that kept everything. */
export function unseenChart(
  element: HTMLElement,
  setup: Setup,
  width: number,
  height: number,
  unseen: { time: number; unseen: number }[],
): uPlot {
  const highest = unseen.reduce((max, p) => Math.max(max, p.unseen), 1);
  return chart(element, setup, width, {
    height,
    scale: { range: () => [0, highest * 1.08] },
    axis: { splits: ends, values: (_u, ticks) => ticks.map(String) },
    series: [line("unseen", setup.colours["ink-2"])],
    data: [unseen.map((p) => p.time / 1e9), unseen.map((p) => p.unseen)],
    draw: (u) => drawLeaders(u, setup.timeline, setup.colours),
  });
}

/** The charts in one sentence, for screen readers. */
export function describe(timeline: Timeline): string {
  const slow = timeline.points.reduce((max, p) => Math.max(max, p.ms ?? 0), 0);
  const fails = timeline.rate.reduce((n, r) => n + r.fail, 0);
  const infos = timeline.rate.reduce((n, r) => n + r.info, 0);
  return `${timeline.operations} operations from ${clock(timeline.from)} to ${clock(timeline.to)}: the slowest took ${millis(slow)}; ${fails} failed, ${infos} timed out; ${timeline.bands.length} faults and ${timeline.leaders.length} leader changes in the run.`;
}

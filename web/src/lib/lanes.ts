// Nodes during a run in progress: converts the server's data into what is drawn.

import type { LiveLane, Progress } from "../api/types";
import { plural } from "./format";

export interface Piece {
  from: number;
  to: number;
  state: "up" | "silent" | "down";
  leads: number;
}

/** The times of a node, the last of them until now. Before the first change nothing is known. */
export const pieces = ({ spans }: LiveLane, now: number): Piece[] =>
  spans.map((s, i) => ({ from: s.from_ms, to: spans[i + 1]?.from_ms ?? now, state: s.state, leads: s.leads }));

const STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21_600];

/** Times for the axis, in ms: round steps, at most `most` of them. */
export function ticks(from: number, to: number, most: number): number[] {
  const step = 1000 * (STEPS.find((s) => (to - from) / (1000 * s) <= most) ?? 86_400);
  const first = Math.ceil(from / step) * step;
  return Array.from({ length: Math.max(0, Math.floor((to - first) / step) + 1) }, (_, i) => first + i * step);
}

export const tickLabel = (ms: number): string => {
  const s = Math.round(ms / 1000);
  return s < 60 ? `${s} s` : `${Math.floor(s / 60)}:${String(s % 60).padStart(2, "0")}`;
};

/** The faults that are active now. */
export const strikingNow = (p: Progress): string[] =>
  p.fault_spans.filter((f) => f.to_ms === null).map((f) => `${f.fault} of ${nodes(f.nodes)}`);

const nodes = (all: number[]): string => (all.length === 1 ? `broker ${all[0]}` : `brokers ${all.join(", ")}`);

/** The state of each node, as a sentence. */
export function standing(p: Progress): string {
  const each = p.nodes.map((lane) => {
    const last = lane.spans.at(-1);
    if (last === undefined || last.state === "up")
      return `broker ${lane.node} leads ${plural(last?.leads ?? 0, "partition")}`;
    return `broker ${lane.node} ${last.state === "down" ? "is down" : "does not answer"}`;
  });
  const struck = strikingNow(p);
  return `${each.join("; ")}${struck.length > 0 ? `. Now: ${struck.join(", ")}` : ""}`;
}

/** The tab's title for a run with a violation. */
export const foundTitle = (p: Progress | null): string | null => {
  const first = p?.violations[0];
  return p === null || first === undefined ? null : `✕ ${first.anomaly} · ${p.run.split("/")[0]} · Perjury`;
};

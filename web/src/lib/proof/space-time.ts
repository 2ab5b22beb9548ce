// The layout of a space-time diagram: clients and nodes down, events across.

import type { ChainLink, Finding } from "../../api/types";

/** A client or a node. */
export interface Actor {
  id: string;
  name: string;
  node: number | null;
  /** The top of its lane. */
  y: number;
  height: number;
}

/** An event with its label. */
export interface Mark {
  link: ChainLink;
  actor: Actor;
  /** The node of a message between a client and a node. */
  peer: Actor | null;
  x: number;
  /** The position of its label: left of the event when there is no room on its right. */
  label: { x: number; y: number; left: boolean };
}

export interface Diagram {
  actors: Actor[];
  marks: Mark[];
  height: number;
  at: (time: number) => number;
  stops: { time: number; x: number }[];
}

export const BAR = 16;
const LINE = 15;
const GAP = 12;
const CHAR = 6.7;

/** Events are evenly spaced, whatever the time between them: the axis shows the time. */
export function axis(times: number[], width: number): Pick<Diagram, "at" | "stops"> {
  const sorted = [...new Set(times)].sort((a, b) => a - b);
  const each = width / Math.max(1, sorted.length);
  const stops = sorted.map((time, i) => ({ time, x: each * (i + 0.25) }));
  const at = (time: number): number => {
    const next = stops.findIndex((s) => s.time >= time);
    const [before, after] = [stops[next - 1], stops[next]];
    if (after === undefined) return width;
    if (before === undefined) return time === after.time ? after.x : 0;
    return before.x + ((after.x - before.x) * (time - before.time)) / (after.time - before.time);
  };
  return { at, stops };
}

/** Lays out a finding. Clients that received a response first go above the nodes, the others below. */
export function layout(finding: Finding, width: number): Diagram {
  const chain = finding.chain.filter((link) => link.time !== undefined);
  const { at, stops } = axis(
    chain.map((link) => link.time ?? 0),
    width,
  );
  const clients = [...new Set(chain.flatMap((link) => link.process ?? []))];
  const nodes = (finding.nodes ?? []).map((lane) => lane.node);
  const client = (n: number) => ({ id: `client ${n}`, name: `client ${n}`, node: null, y: 0, height: 0 });
  const node = (n: number) => ({ id: `node ${n}`, name: `node ${n}`, node: n, y: 0, height: 0 });
  const actors: Actor[] = [...clients.slice(0, 1).map(client), ...nodes.map(node), ...clients.slice(1).map(client)];
  const marks: Mark[] = [];
  let y = 0;
  for (const actor of actors) {
    actor.y = y;
    // The right end of the content of each line of labels.
    const lines: number[] = [];
    for (const link of chain) {
      const own = link.process === undefined ? `node ${link.node}` : `client ${link.process}`;
      if (own !== actor.id) continue;
      const x = at(link.time ?? 0);
      const long = link.label.length * CHAR;
      const left = x + long > width;
      const [from, to] = left ? [x - long, x] : [x, x + long];
      const free = lines.findIndex((end) => end + GAP <= from);
      const line = free < 0 ? lines.length : free;
      lines[line] = to;
      const peer = link.process === undefined ? null : (actors.find((a) => a.node === link.node) ?? null);
      marks.push({ link, actor, peer, x, label: { x, y: y + BAR + LINE * (line + 1) - 2, left } });
    }
    actor.height = BAR + LINE * Math.max(1, lines.length) + GAP;
    y += actor.height;
  }
  return { actors, marks, height: y, at, stops };
}

// What the nodes printed within a window of time.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { api } from "../api/client";
import type { ChainLink, NodeLine } from "../api/types";
import { isOfApplication, loggerOf } from "../lib/application";
import { clock } from "../lib/format";
import { level, uncoloured, undated } from "../lib/log-line";
import { useFetch } from "../lib/use-fetch";
import { Problem } from "./basics";
import { useRun } from "./run-context";

interface Props {
  from: number | null;
  to: number | null;
  limit?: number;
  /** The time of a cursor: the last line before it is marked and visible. */
  at?: number;
  /** Events that prove a cause; the lines that report them are marked. */
  decisive?: ChainLink[];
  /** Shows the lines of this node alone, and no choice. */
  only?: string;
}

export function NodeLines({ from, to, limit = 200, at, decisive = [], only }: Props) {
  const { id, detail, report } = useRun();
  const whose = isOfApplication(report) ? "all trials" : "all brokers";
  const [node, setNode] = useState(only ?? "");
  const params = {
    node,
    from: from === null ? null : Math.round(from),
    to: to === null ? null : Math.round(to),
    limit,
  };
  const key = detail.nodes.length === 0 ? null : JSON.stringify([id, params]);
  const period = useFetch(key, (s) => api.nodeLog(id, params, s));
  // Where nodes print much, the first lines of the period end before the cursor.
  const short = at !== undefined && period.data?.more && (period.data.lines.at(-1)?.t ?? Infinity) < at + NEAR;
  const later = short ? Math.max(0, Math.round(at - NEAR)) : null;
  const near = useFetch(later === null ? null : `${key} ${later}`, (s) =>
    api.nodeLog(id, { ...params, from: later }, s),
  );
  const { data, error, loading } = short ? near : period;
  const lines = data?.lines ?? [];
  const here = at === undefined ? -1 : lineAt(lines, at, decisive);
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const row = box.current?.querySelector<HTMLElement>(".here");
    if (row && box.current) box.current.scrollTop = row.offsetTop - box.current.clientHeight / 2;
  }, [here, data]);
  if (detail.nodes.length === 0) return <p class="quiet">The run directory has no broker logs.</p>;
  return (
    <div class="node-log">
      {only === undefined && (
        <div class="chips" role="group" aria-label="Whose lines">
          {["", ...detail.nodes].map((n) => (
            <button type="button" class="chip" key={n} aria-pressed={node === n} onClick={() => setNode(n)}>
              {n === "" ? whose : loggerOf(n)}
            </button>
          ))}
          {at === undefined && from !== null && to !== null && (
            <span class="quiet">
              {clock(Math.max(0, from))} – {clock(to)}
            </span>
          )}
        </div>
      )}
      {error && <Problem error={error} />}
      {data && data.lines.length === 0 && !loading && <p class="quiet">No log lines in this period.</p>}
      {data && data.lines.length > 0 && (
        <div class="scroll log-scroll" ref={box} tabIndex={0} role="region" aria-label="Broker log lines">
          <ol class="log-lines">
            {lines.map((line, i) => (
              <li key={i} class={`${level(line.text)} ${i === here ? "here" : ""}`}>
                <span class="quiet">{line.t === null ? "" : clock(line.t)}</span>{" "}
                {tells(line, decisive) && <b class="decisive">◆ decisive </b>}
                <span class="quiet">{loggerOf(line.node)}</span>{" "}
                {line.t === null ? uncoloured(line.text) : undated(uncoloured(line.text))}
              </li>
            ))}
          </ol>
        </div>
      )}
      {data?.more && <p class="quiet">There are more lines in the log files below.</p>}
    </div>
  );
}

/** Within this distance of the cursor, a decisive line is preferred to all others, ns. */
const NEAR = 5e7;

/** The line at a moment: a decisive one nearby, else the last one before it. */
function lineAt(lines: NodeLine[], at: number, decisive: ChainLink[]): number {
  const near = lines.findIndex((line) => line.t !== null && Math.abs(line.t - at) < NEAR && tells(line, decisive));
  return near >= 0 ? near : lines.findLastIndex((line) => line.t !== null && line.t <= at);
}

/** Whether this is the line in which a node reported one of these events. */
const tells = (line: NodeLine, events: ChainLink[]): boolean =>
  events.some((e) => e.line !== undefined && uncoloured(line.text).includes(uncoloured(e.line)));

// Why it happened, as a picture: clients and nodes down, time across, and the same in sentences.

import type { Finding } from "../api/types";
import { clock } from "../lib/format";
import { type Actor, BAR, type Diagram, layout, type Mark } from "../lib/proof/space-time";
import { save, svgFile } from "../lib/save";
import { printing } from "../lib/state";
import { useWidth } from "../lib/use-width";
import { OpLinks } from "./basics";

const GUTTER = 76;
const FOOT = 20;
/** Paper is about as wide; a wider picture would be shrunk, and its words with it. */
const NARROWEST = 720;

/** `links`: whether this is the page of its run, where operations can be opened. */
export function SpaceTime({ finding, links = true }: { finding: Finding; links?: boolean }) {
  return (
    <figure class="space-time">
      <figcaption class="space-time-why">
        {finding.why}
        {finding.judgement === "allowed" && " The configuration of this run allows it."}
        {finding.judgement === "unspecified" && " Nothing is promised about it in this run."}
      </figcaption>
      <Picture finding={finding} />
      <details class="data-table" open={printing.value}>
        <summary>Step by step, with the nodes’ log lines</summary>
        <ol class="story">
          {finding.chain.map((link, i) => (
            <li key={i}>
              {link.time !== undefined && <span class="quiet">{clock(link.time)} </span>}
              {link.text} {links && link.op !== undefined && <OpLinks ops={[link.op]} />}
              {link.line !== undefined && <code class="space-time-line">{link.line}</code>}
            </li>
          ))}
        </ol>
        <button class="button" type="button" onClick={(e) => savePicture(e.currentTarget, finding.signature)}>
          Save the picture as SVG
        </button>
      </details>
    </figure>
  );
}

function savePicture(button: HTMLElement, name: string) {
  const svg = button.closest("figure")?.querySelector("svg");
  if (svg) save(svgFile(svg, name));
}

function Picture({ finding }: { finding: Finding }) {
  const [box, room] = useWidth<HTMLDivElement>();
  const width = printing.value ? NARROWEST : Math.max(NARROWEST, room);
  const diagram = layout(finding, width - GUTTER);
  // The last response that a client received shows the violation.
  const shown = finding.chain.findLast((link) => link.process !== undefined);
  return (
    <div ref={box} class="scroll" tabIndex={0} role="region" aria-label="Space-time diagram">
      {room > 0 && (
        <svg
          class="proof-svg"
          width={width}
          height={diagram.height + FOOT}
          viewBox={`0 0 ${width} ${diagram.height + FOOT}`}
          role="img"
          aria-label={`${finding.why} The sentences below describe it event by event.`}
        >
          <defs>
            <marker id="arrow" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="7" markerHeight="7" orient="auto">
              <path class="space-time-head" d="M0 0 8 4 0 8z" />
            </marker>
          </defs>
          <g transform={`translate(${GUTTER} 0)`}>
            {diagram.stops.map((s) => (
              <g key={s.time}>
                <path class="proof-grid" d={`M${s.x} 0V${diagram.height}`} />
                <text class="proof-time" x={s.x} y={diagram.height + 14} text-anchor="middle">
                  {clock(s.time)}
                </text>
              </g>
            ))}
            {diagram.actors.map((actor) => (
              <Lane key={actor.id} actor={actor} finding={finding} of={diagram} width={width - GUTTER} />
            ))}
            {diagram.marks.map((mark, i) => (
              <Event key={i} mark={mark} bad={BAD.has(mark.link.step) || mark.link === shown} />
            ))}
          </g>
        </svg>
      )}
    </div>
  );
}

function Lane({ actor, finding, of, width }: { actor: Actor; finding: Finding; of: Diagram; width: number }) {
  const middle = actor.y + BAR / 2;
  const spans = (finding.nodes ?? []).find((lane) => lane.node === actor.node)?.spans ?? [];
  return (
    <g>
      <text class="proof-process" x={-10} y={middle + 4} text-anchor="end">
        {actor.name}
      </text>
      <path class={actor.node === null ? "proof-axis" : "space-time-node"} d={`M0 ${middle}H${width}`} />
      {spans.map((span) => {
        const [from, to] = [of.at(span.from), of.at(span.to)];
        const name = span.down ? "down" : `leader${span.epoch === undefined ? "" : ` · epoch ${span.epoch}`}`;
        return (
          <g key={`${span.from} ${span.down}`}>
            <rect
              class={span.down ? "space-time-down" : "space-time-leader"}
              x={from}
              y={actor.y}
              width={Math.max(2, to - from)}
              height={BAR}
            />
            {name.length * 6.7 < to - from - 8 && (
              <text class={span.down ? "proof-note" : "space-time-epoch"} x={from + 6} y={middle + 4}>
                {name}
              </text>
            )}
          </g>
        );
      })}
    </g>
  );
}

const BAD = new Set(["fault", "truncated"]);

function Event({ mark: { link, actor, peer, x, label }, bad }: { mark: Mark; bad: boolean }) {
  const middle = actor.y + BAR / 2;
  const from = peer === null ? 0 : peer.y < actor.y ? peer.y + BAR : peer.y;
  return (
    <g>
      {peer !== null && (
        <path class="space-time-message" marker-end="url(#arrow)" d={`M${x - 12} ${from}L${x} ${middle}`} />
      )}
      {peer === null && (
        <path class={bad ? "space-time-bad" : "space-time-event"} d={`M${x} ${actor.y - 4}v${BAR + 8}`} />
      )}
      <text
        class={bad ? "proof-note space-time-alarm" : "proof-note"}
        x={label.x + (label.left ? -4 : 4)}
        y={label.y}
        text-anchor={label.left ? "end" : "start"}
      >
        {link.step === "fault" ? `✗ ${link.label}` : link.label}
      </text>
    </g>
  );
}

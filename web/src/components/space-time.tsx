// Why it happened, as a picture: who did what in which order, and the same in sentences.

import type { Dump, Finding } from "../api/types";
import { clock } from "../lib/format";
import { labelOf, layout, LINE, type PlacedEvent, type Point, type Words } from "../lib/proof/space-time";
import { save, svgFile } from "../lib/save";
import { printing } from "../lib/state";
import { useWidth } from "../lib/use-width";
import { brokers } from "../lib/words";
import { OpLinks } from "./basics";

/** Paper is about as wide; a wider picture would be shrunk, and its words with it. */
const PAPER = 720;

interface Props {
  finding: Finding;
  segments?: Dump[] | undefined;
  /** Whether this is the page of its run, where operations can be opened. */
  links?: boolean;
}

export function SpaceTime({ finding, segments, links = true }: Props) {
  return (
    <figure class="space-time">
      {finding.cause !== undefined && (
        <figcaption class="space-time-why">
          {finding.why}
          {finding.judgement === "allowed" && " The configuration of this run allows it."}
          {finding.judgement === "unspecified" && " This run’s contract does not cover it."}
        </figcaption>
      )}
      {finding.diagram && <Picture diagram={finding.diagram} why={finding.why} />}
      <details class="data-table" open={printing.value}>
        <summary>
          Step by step{finding.chain.some((link) => link.node !== undefined) && ", with the brokers’ log lines"}
        </summary>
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
      <Segments segments={segments} />
    </figure>
  );
}

export function Segments({ segments = [] }: Pick<Props, "segments">) {
  if (segments.length === 0) return null;
  return (
    <details class="segments" open={printing.value}>
      <summary>The batches on the brokers’ disks, in the format of kafka-dump-log</summary>
      {segments.map(({ key, brokers: ids, lines }, i) => (
        <figure key={i}>
          <figcaption>
            {key} on {brokers(ids)}
          </figcaption>
          <pre class="source" tabIndex={0}>
            {lines.map((line, n) => (
              <span key={n}>{line}</span>
            ))}
          </pre>
        </figure>
      ))}
    </details>
  );
}

function savePicture(button: HTMLElement, name: string) {
  const svg = button.closest("figure")?.querySelector("svg");
  if (svg) save(svgFile(svg, name));
}

const path = ([from, to]: [Point, Point]) => `M${from.x} ${from.y}L${to.x} ${to.y}`;

function Picture({ diagram, why }: { diagram: NonNullable<Finding["diagram"]>; why: string }) {
  const [box, room] = useWidth<HTMLDivElement>();
  const width = printing.value ? PAPER : room;
  const scene = layout(diagram, width);
  const told = diagram.events.map((event) => `${diagram.lanes[event.lane]?.name}: ${labelOf(event)}.`);
  return (
    <div ref={box} class="space-time-picture">
      {width > 0 && (
        <svg
          class="proof-svg"
          width={width}
          height={scene.height}
          viewBox={`0 0 ${width} ${scene.height}`}
          role="img"
          aria-label={[why, ...told].join(" ")}
        >
          {scene.guides.map((ends, i) => (
            <path key={i} class="proof-grid" d={path(ends)} />
          ))}
          {scene.lanes.map(({ client, ends }, i) => (
            <path key={i} class={client ? "proof-axis" : "space-time-node"} d={path(ends)} />
          ))}
          {scene.bars.map(({ state, ...box }, i) => (
            <rect key={i} class={`space-time-${state}`} {...box} />
          ))}
          {scene.cells.map(({ mark, ...box }, i) => (
            <rect key={i} class={`space-time-cell space-time-cell-${mark}`} {...box} />
          ))}
          {scene.words.map((words, i) => (
            <Text key={i} words={words} />
          ))}
          {scene.events.map((placed, i) => (
            <Event key={i} placed={placed} />
          ))}
        </svg>
      )}
    </div>
  );
}

function Text({ words: { x, y, lines, kind } }: { words: Words }) {
  return (
    <text class={`space-time-text space-time-text-${kind}`}>
      {lines.map((line, i) => (
        <tspan key={i} x={x} y={y + i * LINE}>
          {i + 1 < lines.length ? `${line} ` : line}
        </tspan>
      ))}
    </text>
  );
}

const cross = ({ x, y }: Point) => `M${x - 5} ${y - 5}l10 10m0 -10l-10 10`;

function head([from, to]: [Point, Point]): string {
  const [dx, dy] = [Math.sign(to.x - from.x), Math.sign(to.y - from.y)];
  return `M${to.x} ${to.y}l${-8 * dx - 4 * dy} ${-8 * dy - 4 * dx}l${8 * dy} ${8 * dx}z`;
}

function Event({ placed: { event, points, arrow, label } }: { placed: PlacedEvent }) {
  return (
    <g class={`space-time-event space-time-event-${event.mark}`}>
      {arrow === null ? (
        points.map((at, i) =>
          event.mark === "fault" ? (
            <g key={i}>
              <circle class="space-time-halo" cx={at.x} cy={at.y} r={9} />
              <path class="space-time-cross" d={cross(at)} />
            </g>
          ) : (
            <circle key={i} class="space-time-dot" cx={at.x} cy={at.y} r={5} />
          ),
        )
      ) : (
        <>
          <path
            class={event.inferred ? "space-time-message space-time-inferred" : "space-time-message"}
            d={path(arrow)}
          />
          {event.lost ? <path class="space-time-cross" d={cross(arrow[1])} /> : <path d={head(arrow)} />}
        </>
      )}
      <Text words={label} />
    </g>
  );
}

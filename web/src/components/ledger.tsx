// What became of every acknowledged record: in all, and in each topic-partition.

import { Fragment } from "preact";
import { useState } from "preact/hooks";
import type { Ledger as Records, PartitionLedger, Report } from "../api/types";
import { integer, percent, plural } from "../lib/format";
import { isHarmed, offsetsText } from "../lib/ledger";
import { open, printing, reveal } from "../lib/state";
import { Scroll } from "./basics";
import { Figure } from "./figures";

const FATES = [
  { fate: "present", name: "Present", means: "in the log at the end" },
  { fate: "lost", name: "Lost", means: "the log no longer returns them" },
  { fate: "removed", name: "Removed", means: "by retention, compaction or deletion" },
  { fate: "undetermined", name: "Undetermined", means: "no read shows whether they are there" },
  { fate: "duplicated", name: "Duplicated", means: "present more than once" },
] as const;

/** The same for the input of an application. */
const OF_INPUT = [
  { fate: "present", name: "Processed", means: "with all their effects" },
  { fate: "lost", name: "Lost", means: "effects are missing" },
  { fate: "removed", name: "Filtered", means: "no effect even without faults" },
  { fate: "undetermined", name: "Undetermined", means: "effects may still come" },
  { fate: "duplicated", name: "Repeated", means: "too many effects" },
] as const;

/** The same for what one side sent to another. */
const OF_SENT = [
  { fate: "present", name: "Arrived", means: "on the receiving side" },
  { fate: "lost", name: "Missing", means: "not on the receiving side" },
  { fate: "undetermined", name: "Undetermined", means: "not enough data" },
  { fate: "duplicated", name: "Repeated", means: "arrived too often" },
] as const;

type Fate = (typeof FATES | typeof OF_INPUT | typeof OF_SENT)[number];

/** The words of a ledger. */
interface Terms {
  total: string;
  fates: readonly Fate[];
}

const OF_CLUSTER: Terms = { total: "Acknowledged", fates: FATES };
const TERMS: Record<string, Terms> = {
  application: { total: "Fed", fates: OF_INPUT },
  sides: { total: "Sent", fates: OF_SENT },
};

interface Props {
  ledger: Records;
  verdict: Report["verdict"];
  model: string;
}

/** How many topic-partitions are listed until the user asks for the rest. */
const FIRST = 8;

export function Ledger({ ledger, verdict, model }: Props) {
  const terms = TERMS[model] ?? OF_CLUSTER;
  const { acknowledged, lost_after_read: seen } = ledger;
  const note = ({ fate, means }: Fate) =>
    ledger[fate] === 0 ? means : `${percent(ledger[fate], acknowledged)}, ${means}`;
  return (
    <div class={verdict === "invalid" ? "ledger" : "ledger ledger-warning"}>
      <dl class="figures">
        <Figure label={terms.total} value={integer(acknowledged)} note="records" />
        {terms.fates.map((f) => (
          <Fragment key={f.fate}>
            <Figure
              label={f.name}
              value={integer(ledger[f.fate])}
              note={note(f)}
              alarm={isHarm(f.fate) && ledger[f.fate] > 0}
            />
            {f.fate === "lost" && ledger.lost > 0 && terms === OF_CLUSTER && (
              <Figure
                label="Lost after being read"
                value={integer(seen)}
                note={seen > 0 ? "consumers had already received them" : "no consumer had received any"}
                alarm={seen > 0}
              />
            )}
          </Fragment>
        ))}
        {!!ledger.reordered && (
          <Figure label="Reordered" value={integer(ledger.reordered)} note="arrived out of order" />
        )}
      </dl>
      {ledger.partitions.length > 0 && (
        <details open={isHarmed(ledger) || printing.value}>
          <summary>By topic-partition, with offsets</summary>
          <Partitions ledger={ledger} terms={terms} />
        </details>
      )}
    </div>
  );
}

const isHarm = (fate: string): boolean => fate === "lost" || fate === "duplicated";

function Partitions({ ledger, terms }: { ledger: Records; terms: Terms }) {
  const [all, setAll] = useState(false);
  const { total } = terms;
  const fates = terms.fates.filter(({ fate }) => fate === "present" || fate === "lost" || ledger[fate] > 0);
  const worstFirst = ledger.partitions.toSorted((a, b) => b.lost - a.lost || b.duplicated - a.duplicated);
  const shown = all ? worstFirst : worstFirst.slice(0, FIRST);
  return (
    <>
      <Scroll>
        <table class="partitions">
          <thead>
            <tr>
              <th scope="col">Topic-partition</th>
              <th scope="col">{total}</th>
              {fates.map(({ name }) => (
                <th scope="col" key={name}>
                  {name}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map((p) => (
              <tr key={p.key}>
                <th scope="row">
                  {terms !== OF_CLUSTER ? <span class="mono">{p.key}</span> : <PartitionLink name={p.key} />}
                </th>
                <td data-name={total}>{integer(p.acknowledged)}</td>
                {fates.map((f) => (
                  <Count key={f.fate} of={p} {...f} />
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
      {shown.length < worstFirst.length && (
        <button type="button" class="link" onClick={() => setAll(true)}>
          Show {plural(worstFirst.length - shown.length, "more topic-partition")}
        </button>
      )}
    </>
  );
}

function Count({ of, fate, name }: { of: PartitionLedger } & Fate) {
  const read = fate === "lost" && of.lost_after_read > 0 ? `${integer(of.lost_after_read)} after being read` : "";
  const details = [offsetsText(of.offsets[fate], isHarm(fate) ? 6 : 2), read].filter((text) => text !== "");
  return (
    <td data-name={name}>
      <span class={isHarm(fate) && of[fate] > 0 ? "harm" : ""}>{integer(of[fate])}</span>
      {details.length > 0 && <span class="quiet"> · {details.join(" · ")}</span>}
    </td>
  );
}

/** A topic-partition, which leads to its operations. */
function PartitionLink({ name }: { name: string }) {
  const search = `key:${name}`;
  const show = (e: MouseEvent) => {
    e.preventDefault();
    open({ search });
    reveal("operations");
  };
  return (
    <a class="mono" href={`#q=${encodeURIComponent(search)}`} title="Show its operations" onClick={show}>
      {name}
    </a>
  );
}

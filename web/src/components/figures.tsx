// Counts of operations, and what each fault did to availability.

import { Prose, Scroll } from "./basics";
import type { FaultReport, Outcomes, Report, Timeline } from "../api/types";
import { windowOf, within } from "../lib/charts/layout";
import { clock, integer, millis, nanos, plural } from "../lib/format";
import { open, place, reveal } from "../lib/state";
import { brokers } from "../lib/words";
import { useRun } from "./run-context";

export function Figure({
  label,
  value,
  note,
  alarm = false,
}: {
  label: string;
  value: string;
  note?: string | undefined;
  alarm?: boolean;
}) {
  return (
    <div class={alarm ? "figure figure-alarm" : "figure"}>
      <dt>{label}</dt>
      <dd>
        <span class="figure-value">{value}</span>
        {note !== undefined && (
          <span class="figure-note">
            <Prose text={note} />
          </span>
        )}
      </dd>
    </div>
  );
}

export function Figures({ report }: { report: Report }) {
  const { counts, availability } = report;
  const { sends, polls, txns } = counts;
  const outcomes = (of: Outcomes) => `ok; ${integer(of.fail)} failed, ${integer(of.info)} timed out`;
  return (
    <>
      <dl class="figures">
        <Figure label="Sends" value={integer(sends.ok)} note={outcomes(sends)} />
        <Figure
          label="Polls"
          value={integer(polls.ok)}
          note={`${outcomes(polls)}; ${plural(counts.polled_records, "record")} received`}
        />
        {txns.ok + txns.fail + txns.info > 0 && (
          <Figure label="Transactions" value={integer(txns.ok)} note={outcomes(txns)} />
        )}
        <Figure label="Formation" value={millis(availability.formation_ms)} note="until all brokers agreed" />
        <Figure label="Leader changes" value={integer(availability.leader_changes)} />
        <Figure label="Longest gap" value={millis(availability.longest_gap_ms)} note="without an acknowledged send" />
      </dl>
      {availability.faults.length > 0 && <Faults faults={availability.faults} />}
    </>
  );
}

function Faults({ faults: all }: { faults: FaultReport[] }) {
  const { timeline } = useRun();
  const window = place.value.window;
  const faults = all.filter((f) => within(window, f.start, f.end));
  const longest = Math.max(1, ...faults.flatMap((f) => [f.election_ms ?? 0, f.first_ok_send_after_ms ?? 0]));
  return (
    <Scroll>
      <table class="faults">
        <caption>
          Faults and recovery times
          {faults.length < all.length && (
            <>
              : {integer(faults.length)} of {integer(all.length)} fall into the window of the charts
            </>
          )}
        </caption>
        <thead>
          <tr>
            <th scope="col">Fault</th>
            <th scope="col">Target</th>
            <th scope="col">At</th>
            <th scope="col" class="number">
              Lasted
            </th>
            <th scope="col">Witness</th>
            <th scope="col">New leader after</th>
            <th scope="col">First ok send after</th>
            <th scope="col" class="number">
              Longest gap
            </th>
          </tr>
        </thead>
        <tbody>
          {faults.map((f) => (
            <tr key={f.fault}>
              <th scope="row">
                <FaultName fault={f} timeline={timeline} />
              </th>
              <td>
                {f.target}
                {f.nodes.length > 0 && <> · {brokers(f.nodes)}</>}
                {f.key !== undefined && <span class="quiet"> · {f.key}</span>}
              </td>
              <td class="nowrap">{clock(f.start)}</td>
              <td class="number">{f.start === null || f.end === null ? "–" : nanos(Math.max(0, f.end - f.start))}</td>
              <td class="witness">
                <span class={f.witnessed ? "yes" : "no"}>{f.witnessed ? "✓ witnessed" : "✕ not witnessed"}</span>
                {f.why !== undefined && <span class="quiet"> {f.why}</span>}
              </td>
              <td>
                <Bar ms={f.election_ms} of={longest} />
              </td>
              <td>
                <Bar ms={f.first_ok_send_after_ms} of={longest} />
              </td>
              <td class="number">{millis(f.longest_gap_ms)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

function FaultName({ fault, timeline }: { fault: FaultReport; timeline: Timeline | null }) {
  const name = `fault ${fault.fault}: ${fault.f}`;
  const band = timeline?.bands.find((b) => b.fault === fault.fault);
  if (!timeline || !band) return <>{name}</>;
  const show = () => {
    open({ window: windowOf(band, timeline.duration) }, "replace");
    reveal("timeline");
  };
  return (
    <button type="button" class="link" onClick={show} title="Show it on the charts">
      {name}
    </button>
  );
}

function Bar({ ms, of }: { ms: number | undefined; of: number }) {
  if (ms === undefined) return <span class="quiet">–</span>;
  return (
    <span class="bar-cell">
      <span class="bar-number">{millis(ms)}</span>
      <svg class="bar" viewBox="0 0 100 6" preserveAspectRatio="none" aria-hidden="true">
        <rect width={Math.max(1, (100 * ms) / of)} height="6" />
      </svg>
    </span>
  );
}

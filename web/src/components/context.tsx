// The conditions of a run: the contract, the configuration, the plan, the versions, the nodes.

import { useState } from "preact/hooks";
import type { Json, JsonObject, RealtimeLag } from "../api/types";
import { isOfApplication } from "../lib/application";
import { claimGroups } from "../lib/claims";
import { clock, nanos } from "../lib/format";
import { object, plain } from "../lib/json";
import { place } from "../lib/state";
import { JudgementBadge, Scroll } from "./basics";
import { NodeLines } from "./logs";
import { useRun } from "./run-context";

function Pairs({ title, of }: { title: string; of: JsonObject }) {
  const pairs = Object.entries(of).filter(([, v]) => v !== null);
  if (pairs.length === 0) return null;
  return (
    <div class="pairs">
      <h3>{title}</h3>
      <dl>
        {pairs.map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd class="mono">{plain(value)}</dd>
          </div>
        ))}
      </dl>
    </div>
  );
}

function Source({ title, of }: { title: string; of: Json | undefined }) {
  if (of === null || of === undefined) return null;
  return (
    <details>
      <summary>{title}</summary>
      <pre class="source">{JSON.stringify(of, null, 2)}</pre>
    </details>
  );
}

export function Context() {
  const { detail, report } = useRun();
  const header = detail.header ?? {};
  const cluster = object(header["cluster"]);
  const { nodes, ...clusterFacts } = cluster;
  const run: JsonObject = {
    workload: header["workload"] ?? null,
    faults: header["nemesis"] ?? null,
    seed: header["seed"] ?? null,
    started: header["started"] ?? null,
    events: report?.events ?? null,
    model: report?.model ?? null,
  };
  return (
    <>
      <div class="pairs-grid">
        <Pairs title="Run" of={run} />
        <Pairs title="Configuration" of={object(header["config"])} />
        <Pairs title="Cluster" of={clusterFacts} />
        <Pairs title="Versions" of={object(header["versions"])} />
        {report && <Pairs title="Client errors" of={errorsOf(report.counts.errors)} />}
        {report?.worst_realtime_lag && <Pairs title="Worst real-time lag" of={lagFacts(report.worst_realtime_lag)} />}
      </div>
      <Contract />
      <Claims />
      <Source title="Plan" of={detail.plan ?? header["plan"]} />
      <Source title="Brokers and their configuration" of={nodes} />
      <NodeLog />
    </>
  );
}

/** How far behind the newest record a consumer was at worst. */
function lagFacts({ lag_ns: behind, time, process, key }: RealtimeLag): JsonObject {
  return { behind: nanos(behind), at: clock(time), client: process, "topic-partition": key };
}

/** The most frequent first. */
const errorsOf = (errors: Record<string, number>): JsonObject =>
  Object.fromEntries(Object.entries(errors).sort((a, b) => b[1] - a[1]));

function Contract() {
  const { report } = useRun();
  const rules = report?.contract.rules ?? [];
  if (rules.length === 0) return null;
  return (
    <details>
      <summary>
        What this configuration promises (contract {report?.contract.name}, {rules.length} rules)
      </summary>
      <Scroll>
        <table class="rules">
          <thead>
            <tr>
              <th scope="col">Anomaly</th>
              <th scope="col">Judgement</th>
              <th scope="col">Rule</th>
            </tr>
          </thead>
          <tbody>
            {rules.map((r) => (
              <tr key={r.anomaly}>
                <th scope="row" class="mono">
                  {r.anomaly}
                </th>
                <td>
                  <JudgementBadge judgement={r.judgement} />
                </td>
                <td>{r.rule}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
    </details>
  );
}

function Claims() {
  const all = useRun().report?.claims ?? [];
  if (all.length === 0) return null;
  return (
    <details>
      <summary>
        What the recorder guarantees ({all.filter((c) => c.holds).length} of {all.length} claims hold)
      </summary>
      <dl class="entry-facts">
        {claimGroups(all).map(({ title, claims }) => (
          <div key={title}>
            <dt>{title}</dt>
            <dd>
              <ul>
                {claims.map(({ claim, meaning }) => (
                  <li key={claim}>
                    <code>{claim}</code> {meaning}
                  </li>
                ))}
              </ul>
            </dd>
          </div>
        ))}
      </dl>
    </details>
  );
}

/** The nodes' lines within the window of the charts, loaded when asked for. */
function NodeLog() {
  const { detail, report } = useRun();
  const title = isOfApplication(report) ? "The application’s output" : "Broker log lines";
  const [shown, setShown] = useState(false);
  const window = place.value.window;
  if (detail.nodes.length === 0) return null;
  return (
    <details onToggle={(e) => setShown(e.currentTarget.open)}>
      <summary>
        {title}
        {window === null ? "" : ` from ${clock(window.from)} to ${clock(window.to)}`}
      </summary>
      {shown && <NodeLines from={window?.from ?? null} to={window?.to ?? null} limit={500} />}
    </details>
  );
}

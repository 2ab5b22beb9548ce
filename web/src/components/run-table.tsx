// Runs as rows, and names as rows.

import { runPath } from "../api/client";
import type { RunGroup, RunList, RunSummary } from "../api/types";
import { integer, plural } from "../lib/format";
import { damageOf, kindOf } from "../lib/ledger";
import { PAGE } from "../lib/list-query";
import { headlineParts, leadOf, reasonOf } from "../lib/report";
import { go } from "../lib/state";
import { buildOf, clusterOf } from "../lib/words";
import { Link, Prose, Scroll, VerdictBadge, When } from "./basics";
import { TrendLine } from "./trend";

function NoMatch({ stored }: { stored: number }) {
  return (
    <div class="empty">
      <h2>No run matches</h2>
      <p>
        {plural(stored, "run")} {stored === 1 ? "is" : "are"} in the store. Remove words from the search, or turn off
        some filters.
      </p>
    </div>
  );
}

export function Runs({
  list,
  busy,
  pick,
  toggle,
}: {
  list: RunList;
  busy: boolean;
  /** The runs that are chosen for a comparison, where they can be. */
  pick?: string[];
  toggle?: (id: string) => void;
}) {
  if (list.runs.length === 0) return <NoMatch stored={list.stored} />;
  return (
    <table class={busy ? "runs busy" : "runs"}>
      <thead>
        <tr>
          {toggle && (
            <th scope="col">
              <span class="visually-hidden">Compare</span>
            </th>
          )}
          <th scope="col">Verdict</th>
          <th scope="col">Run</th>
          <th scope="col">Records and violations</th>
          <th scope="col">Cluster</th>
          <th scope="col">Faults</th>
          <th scope="col" class="number">
            Operations
          </th>
          <th scope="col">When</th>
        </tr>
      </thead>
      <tbody>
        {list.runs.map((run) => (
          <Row key={run.id} run={run} picked={pick?.includes(run.id) ?? false} toggle={toggle} />
        ))}
      </tbody>
    </table>
  );
}

/** A run's violations and their counts, by cause where it is known. */
function broken({ violations, findings, anomalies }: RunSummary): [string, number][] {
  if (violations === 0) return [];
  const found = findings.filter((f) => f.judgement === "violation");
  return found.length > 0 ? found.map((f) => [f.signature, f.count]) : Object.entries(anomalies);
}

function Row({
  run,
  picked,
  toggle,
}: {
  run: RunSummary;
  picked: boolean;
  toggle: ((id: string) => void) | undefined;
}) {
  const href = `/runs/${runPath(run.id)}`;
  const [first] = leadOf(run);
  // Nothing else in the row says why a run is unknown.
  const lead = run.verdict === "unknown" && run.answer ? [...new Set([first, ...reasonOf(run)])].join(" ") : first;
  const line = lead ?? run.problem ?? (run.status === "unchecked" ? "Not checked yet. Open it to check it." : "");
  // The whole row is a target for the pointer; the link inside is the one for keyboard and screen readers.
  const follow = (e: MouseEvent) => {
    if (!(e.target as Element).closest("a, input, label") && getSelection()?.toString() === "") go(href);
  };
  return (
    <tr class={`run run-${kindOf(run.verdict_in_words ?? run.verdict ?? "none")}`} onClick={follow}>
      {toggle && (
        <td class="run-pick">
          <input type="checkbox" checked={picked} onChange={() => toggle(run.id)} aria-label={`Compare ${run.id}`} />
        </td>
      )}
      <td class="run-verdict">
        <VerdictBadge verdict={run.verdict_in_words ?? run.verdict} status={run.status} />
        {run.verdict !== null && run.status !== "complete" && <span class="status-note">{run.status}</span>}
      </td>
      <td class="run-what">
        <Link href={href} class="run-name">
          {run.name}
          <span class="run-time">{run.time}</span>
        </Link>
        <span class="run-line" title={headlineParts(run.headline ?? "").join(" · ")}>
          <Prose text={line} />
        </span>
      </td>
      <td class="run-anomalies">
        {damageOf(run.ledger).map((text) => (
          <span key={text} class="harm">
            {text}
          </span>
        ))}
        {broken(run).map(([name, n]) => (
          <span key={name} class="tag" title={name}>
            <span>{name}:</span> <b>{plural(n, "case")}</b>
          </span>
        ))}
      </td>
      <td class="run-cluster">
        {clusterOf(run)}
        {buildOf(run) !== null && <span class="tag">{buildOf(run)}</span>}
        {run.purpose !== undefined && (
          <span class="tag">{run.purpose === "shrink" ? "shrinking trial" : run.purpose}</span>
        )}
        {run.bugs.map((bug) => (
          <span key={bug} class="tag tag-bug" title="A bug that was deliberately enabled for this run">
            {bug}
          </span>
        ))}
      </td>
      <td class="run-nemesis">{run.nemesis.join(", ")}</td>
      <td class="number">{run.operations === null ? "" : integer(run.operations)}</td>
      <td class="run-when">
        <When at={run.started} />
      </td>
    </tr>
  );
}

export function Groups({ list, choose }: { list: RunList; choose: (name: string) => void }) {
  const groups = list.groups ?? [];
  if (groups.length === 0) return <NoMatch stored={list.stored} />;
  return (
    <Scroll>
      <table class="groups">
        <thead>
          <tr>
            <th scope="col">Name</th>
            <th scope="col" class="number">
              Runs
            </th>
            <th scope="col" class="number">
              Invalid
            </th>
            <th scope="col" class="number">
              Valid
            </th>
            <th scope="col" class="number">
              Unknown
            </th>
            <th scope="col" class="number">
              Loss or duplicates, no violation
            </th>
            <th scope="col">Trend, oldest first, and the share of violations</th>
            <th scope="col">Latest</th>
          </tr>
        </thead>
        <tbody>
          {groups.map((g) => (
            <Group key={g.name} group={g} choose={choose} />
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

function Group({ group: g, choose }: { group: RunGroup; choose: (name: string) => void }) {
  const { latest } = g;
  return (
    <tr>
      <th scope="row">
        <button type="button" class="link" onClick={() => choose(g.name)}>
          {g.name}
        </button>
      </th>
      <td class="number">{integer(g.runs)}</td>
      <td class={g.invalid > 0 ? "number lost" : "number"}>{integer(g.invalid)}</td>
      <td class="number">{integer(g.valid)}</td>
      <td class="number">{integer(g.unknown)}</td>
      <td class={g.warnings > 0 ? "number verdict-warning" : "number"}>{integer(g.warnings)}</td>
      <td>
        <TrendLine name={g.name} />
      </td>
      <td class="nowrap">
        <Link href={`/runs/${runPath(latest.id)}`}>
          <VerdictBadge verdict={latest.verdict_in_words ?? latest.verdict} status={latest.status} />
        </Link>{" "}
        <When at={latest.started} />
      </td>
    </tr>
  );
}

export function Pages({ total, page, turn }: { total: number; page: number; turn: (page: number) => void }) {
  if (total <= PAGE && page === 0) return null;
  const end = Math.min(total, (page + 1) * PAGE);
  return (
    <nav class="pages" aria-label="Pages of runs">
      <button type="button" class="button" disabled={page === 0} onClick={() => turn(page - 1)}>
        Newer
      </button>
      <span>
        {integer(Math.min(page * PAGE + 1, end))}–{integer(end)} of {plural(total, "run")}
      </span>
      <button type="button" class="button" disabled={end >= total} onClick={() => turn(page + 1)}>
        Older
      </button>
    </nav>
  );
}

// Two runs side by side: what was set differently, what came out, which anomalies.

import { useEffect } from "preact/hooks";
import { runPath, service } from "../api/client";
import type { Comparison, Json, RunSummary } from "../api/types";
import { JudgementBadge, Link, Loading, Missing, Scroll, Section, VerdictBadge, When } from "../components/basics";
import { Frame } from "../components/frame";
import { clock, difference, integer, millis } from "../lib/format";
import { leadOf } from "../lib/report";
import { asked, go } from "../lib/state";
import { plain } from "../lib/json";
import { useFetch } from "../lib/use-fetch";
import { clusterOf, fieldName } from "../lib/words";

export function ComparePage() {
  const params = new URLSearchParams(asked.value);
  const [a, b] = [params.get("a") ?? "", params.get("b") ?? ""];
  const { data, error, loading, reload } = useFetch(a === "" || b === "" ? null : `${a} ${b}`, (s) =>
    service.compare(a, b, s),
  );
  useEffect(() => {
    document.title = "Comparison · Perjury";
  }, []);
  const crumbs = (
    <>
      <Link href="/">Runs</Link>
      <span aria-hidden="true"> / </span>
      <span aria-current="page">Comparison</span>
    </>
  );
  return (
    <Frame crumbs={crumbs}>
      {(a === "" || b === "") && (
        <div class="empty">
          <h1>Which two runs?</h1>
          <p>
            Choose two rows in the <Link href="/">list of runs</Link> and press Compare.
          </p>
        </div>
      )}
      {error && <Missing error={error} retry={reload} href="/" list="runs" />}
      {loading && <Loading what="the comparison" />}
      {data && <Both of={data} swap={() => go(`/compare?${new URLSearchParams({ a: b, b: a }).toString()}`)} />}
    </Frame>
  );
}

const FATES = ["acknowledged", "present", "lost", "lost_after_read", "removed", "undetermined", "duplicated"];

function Both({ of, swap }: { of: Comparison; swap: () => void }) {
  const ledger = FATES.flatMap((fate) => of.figures.filter((r) => r.name === `ledger.${fate}`));
  const [anomalies, observed] = [of.anomalies.filter((a) => !a.harmless), of.anomalies.filter((a) => a.harmless)];
  return (
    <div class="report compare">
      <header class="hero">
        <h1 class="visually-hidden">Comparison of two runs</h1>
        <div class="compare-heads">
          <Head side="A" run={of.a} />
          <Head side="B" run={of.b} />
        </div>
        <button type="button" class="button" onClick={swap}>
          Swap A and B
        </button>
      </header>
      {ledger.length > 0 && (
        <Section id="ledger" title="Ledger">
          <FigureRows first="Records" rows={ledger} />
        </Section>
      )}
      <Section id="settings" title="Different settings">
        {of.settings.length === 0 ? <p>None. Both runs had the same settings.</p> : <Settings rows={of.settings} />}
      </Section>
      <Section id="figures" title="Different figures">
        <FigureRows first="Figure" rows={of.figures.filter((r) => r.a !== r.b && !r.name.startsWith("ledger."))} />
      </Section>
      <Section id="anomalies" title="Anomalies">
        {anomalies.length === 0 ? (
          <p>Neither run has any.</p>
        ) : (
          <AnomalyRows first="Anomaly" of={of} rows={anomalies} />
        )}
      </Section>
      {observed.length > 0 && (
        <Section id="observations" title="Harmless observations">
          <AnomalyRows first="Observation" of={of} rows={observed} />
        </Section>
      )}
    </div>
  );
}

function Head({ side, run }: { side: string; run: RunSummary }) {
  const [lead] = leadOf(run);
  return (
    <article class="compare-head" aria-label={`Run ${side}`}>
      <p>
        <b class="side">{side}</b> <VerdictBadge verdict={run.verdict_in_words ?? run.verdict} status={run.status} />
      </p>
      <h2>
        <Link href={`/runs/${runPath(run.id)}`}>{run.name}</Link> <span class="run-time">{run.time}</span>
      </h2>
      {lead !== undefined && <p>{lead}</p>}
      <p class="quiet">
        <When at={run.started} />
        {run.cluster !== null && <> · {clusterOf(run)}</>}
        {run.seed !== null && <> · seed {run.seed}</>}
      </p>
    </article>
  );
}

const told = (v: Json): string => (v === null ? "not set" : Array.isArray(v) && v.length === 0 ? "none" : plain(v));

function Heads({ first }: { first: string }) {
  return (
    <>
      <th scope="col">{first}</th>
      <th scope="col" class="number">
        A
      </th>
      <th scope="col" class="number">
        B
      </th>
    </>
  );
}

function Settings({ rows }: { rows: Comparison["settings"] }) {
  return (
    <Scroll>
      <table>
        <thead>
          <tr>
            <th scope="col">Setting</th>
            <th scope="col">A</th>
            <th scope="col">B</th>
          </tr>
        </thead>
        <tbody>
          {rows.map((r) => (
            <tr key={r.path}>
              <th scope="row" class="mono">
                {r.path}
              </th>
              <td class="mono">{told(r.a)}</td>
              <td class="mono">{told(r.b)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

function amount(value: number | null, unit: string | null): string {
  if (value === null) return "–";
  if (unit === "ms") return millis(value);
  if (unit === "ns") return millis(value / 1e6);
  const text = Number.isInteger(value) ? integer(value) : value.toPrecision(4);
  return unit === null || unit === "" ? text : `${text} ${unit}`;
}

/** "availability.longest_gap_ms" as "longest gap"; the unit goes with the number. */
const named = (path: string): string =>
  fieldName(path.replace(/^(ledger|counts|availability|coverage|timings)\./, "").replace(/_(ms|ns|s|bytes)$/, ""));

/** Moments of a run, ns: to say that one is some per cent later than the other would mean nothing. */
const isMoment = (path: string): boolean => path.endsWith("_at");

function FigureRows({ first, rows }: { first: string; rows: Comparison["figures"] }) {
  return (
    <Scroll>
      <table class="compare-figures">
        <thead>
          <tr>
            <Heads first={first} />
            <th scope="col" class="number">
              B against A
            </th>
          </tr>
        </thead>
        <tbody>
          {rows.map((r) => (
            <tr key={r.name}>
              <th scope="row">{named(r.name)}</th>
              <td class="number">{isMoment(r.name) ? clock(r.a) : amount(r.a, r.unit)}</td>
              <td class="number">{isMoment(r.name) ? clock(r.b) : amount(r.b, r.unit)}</td>
              <td class="number">{isMoment(r.name) ? "" : difference(r.a, r.b)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

function AnomalyRows({ first, of, rows }: { first: string; of: Comparison; rows: Comparison["anomalies"] }) {
  const cell = (run: RunSummary, name: string, n: number) =>
    n === 0 ? "0" : <Link href={`/runs/${runPath(run.id)}#anomaly=${encodeURIComponent(name)}/0`}>{integer(n)}</Link>;
  return (
    <Scroll>
      <table class="compare-figures">
        <thead>
          <tr>
            <Heads first={`${first}, in cases`} />
            <th scope="col">Judgement</th>
          </tr>
        </thead>
        <tbody>
          {rows.map((r) => (
            <tr key={r.name}>
              <th scope="row" class="mono">
                <Link href={`/glossary#anomaly=${encodeURIComponent(r.name)}`}>{r.name}</Link>
              </th>
              <td class="number">{cell(of.a, r.name, r.a)}</td>
              <td class="number">{cell(of.b, r.name, r.b)}</td>
              <td>{r.harmless ? "harmless" : <JudgementBadge judgement={r.judgement} />}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

// One finding on one cluster: what happens, how often and since when, what it means, and the runs that show it.

import { useEffect } from "preact/hooks";
import { api, listRuns, runPath, service } from "../api/client";
import type { KnownFinding, Report } from "../api/types";
import { Link, Loading, Missing, Problem, Prose, Section, When } from "../components/basics";
import { Explained } from "../components/facts";
import { FileTicket, filings } from "../components/file-ticket";
import { Decide, FindingStatus, runsOf, Ticket } from "../components/findings";
import { Frame } from "../components/frame";
import { Runs } from "../components/run-table";
import { SpaceTime } from "../components/space-time";
import { capital, integer, plural } from "../lib/format";
import { casesOf, leadOf, placesText } from "../lib/report";
import { may } from "../lib/session";
import { asked } from "../lib/state";
import { useFetch } from "../lib/use-fetch";
import { driverName } from "../lib/words";

/** How many of its runs are listed here; the list of runs has all. */
const RUNS_SHOWN = 10;

export function FindingPage({ signature }: { signature: string }) {
  const cluster = new URLSearchParams(asked.value).get("cluster");
  const { data, error, loading, reload } = useFetch("findings", (s) => service.findings(null, s), 15_000);
  const known = data?.findings.find((f) => f.signature === signature && (cluster === null || f.cluster === cluster));
  useEffect(() => {
    document.title = `${signature} · Finding · Perjury`;
  }, [signature]);
  const crumbs = (
    <>
      <Link href="/findings">Findings</Link>
      <span aria-hidden="true"> / </span>
      <span aria-current="page">{signature}</span>
    </>
  );
  return (
    <Frame crumbs={crumbs}>
      {error && <Missing error={error} retry={reload} href="/findings" list="findings" />}
      {data === null && loading && <Loading what="the finding" />}
      {known && <Whole known={known} reload={reload} />}
      {data && !known && (
        <div class="empty">
          <h1>No run shows {signature}</h1>
          <p>
            Its runs may have been deleted. <Link href="/findings">To the list of findings</Link>
          </p>
        </div>
      )}
    </Frame>
  );
}

function Whole({ known, reload }: { known: KnownFinding; reload: () => void }) {
  const { signature, cluster, last } = known;
  const latest = useFetch(last.run, (s) => api.detail(last.run, s));
  const params = { finding: signature, cluster, limit: RUNS_SHOWN };
  const runs = useFetch(JSON.stringify([params, known.runs]), (s) => listRuns(params, s));
  const entry = useFetch("glossary", (s) => api.glossary(s)).data?.anomalies.find((a) => a.name === known.anomaly);
  const report = latest.data?.report;
  useEffect(() => void (filings.value > 0 && reload()), [filings.value]);
  return (
    <div class="report">
      <header class="hero">
        <h1 class="hero-line" data-testid="finding-title">
          {capital(entry?.title ?? known.anomaly)}
        </h1>
        <div class="hero-meta">
          <b class="mono">{signature}</b> <FindingStatus status={known.status} /> <Ticket url={known.ticket} />{" "}
          {may("run") && <Decide known={known} done={reload} />}{" "}
          {known.status === "open" && <FileTicket key={last.run} run={last.run} anomaly={known.signature} />}
        </div>
        <Occurrences known={known} />
      </header>
      <Section id="latest" title="In the latest run">
        {latest.error && <Problem error={latest.error} retry={latest.reload} />}
        {report && <Latest report={report} known={known} />}
        <p>
          <Link href={`/runs/${runPath(last.run)}`}>Open the report of {last.run}</Link> for its operations, the
          evidence and a ticket.
        </p>
      </Section>
      <Section id="runs" title="Runs that show it">
        {runs.error && <Problem error={runs.error} retry={runs.reload} />}
        {runs.data && <Runs list={runs.data} busy={runs.loading} />}
        {known.runs > RUNS_SHOWN && <Link href={runsOf(known)}>All {plural(known.runs, "run")}</Link>}
      </Section>
      {entry && (
        <Section id="meaning" title="What it means, and what to do">
          <Explained entry={entry} />
        </Section>
      )}
    </div>
  );
}

function Occurrences({ known }: { known: KnownFinding }) {
  const seen = (name: string, { run, started }: KnownFinding["first"]) => (
    <div>
      <dt>{name}</dt>
      <dd>
        <Link href={`/runs/${runPath(run)}`}>
          <When at={started} />
        </Link>
      </dd>
    </div>
  );
  return (
    <dl class="hero-facts">
      <div>
        <dt>Cluster</dt>
        <dd>
          {driverName(known.cluster) || "not stated"}
          {known.versions.map((v) => (
            <span key={v.version} class="figure-note">
              {v.version === "" ? "version not stated" : `version ${v.version}`}: {integer(v.runs)} of{" "}
              {plural(v.of, "run")}
            </span>
          ))}
        </dd>
      </div>
      <div>
        <dt>Seen in</dt>
        <dd>
          {integer(known.runs)} of {plural(known.of, "run")}
          <span class="figure-note">of the plans that have shown it</span>
        </dd>
      </div>
      {seen("First seen", known.first)}
      {seen("Last seen", known.last)}
    </dl>
  );
}

function Latest({ report, known }: { report: Report; known: KnownFinding }) {
  const finding = report.findings?.find((f) => f.signature === known.signature);
  const anomaly = casesOf(report, known.signature, known.anomaly);
  // The answer is about all findings of the run.
  const own = (report.findings?.length ?? 0) > 1 ? anomaly?.examples[0]?.sentence : report.answer?.records;
  const places = anomaly && placesText(anomaly);
  const consequences = (finding?.explains ?? []).map((name) => report.anomalies[name]?.title || name);
  return (
    <>
      <p class="answer tone-bad">
        <Prose text={own ?? leadOf(report).join(" ")} />
      </p>
      {finding && (finding.cause !== undefined || finding.diagram !== undefined) ? (
        <SpaceTime finding={finding} links={false} />
      ) : (
        <p>
          {anomaly?.examples[0]?.sentence} {known.why}
        </p>
      )}
      {places && <p class="quiet">{places}</p>}
      {consequences.length > 0 && <p class="quiet">Consequences: {consequences.join("; ")}.</p>}
    </>
  );
}

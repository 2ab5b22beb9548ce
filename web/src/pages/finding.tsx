// One finding on one cluster: what happens, how often and since when, what it means, and the runs that show it.

import { useEffect } from "preact/hooks";
import { api, listRuns, runPath, service } from "../api/client";
import type { KnownFinding, Report, Tally } from "../api/types";
import { AtFault } from "../components/at-fault";
import { Line, Link, Loading, Missing, Problem, Section, When } from "../components/basics";
import { buildName } from "../components/build-grid";
import { Defect } from "../components/defects";
import { Explained } from "../components/facts";
import { filings } from "../components/file-ticket";
import { AcrossBuilds, Decide, FindingStatus, runsOf } from "../components/findings";
import { Frame } from "../components/frame";
import { Runs } from "../components/run-table";
import { Shrink } from "../components/shrink";
import { Segments, SpaceTime } from "../components/space-time";
import { TicketActions } from "../components/ticket";
import { AdviceLines } from "../components/upstream";
import { capital, integer, plural } from "../lib/format";
import { casesOf, placesText, testimonyOf } from "../lib/report";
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
    document.title = `${known?.title ?? signature} · Finding · Perjury`;
  }, [signature, known?.title]);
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
  const finding = report?.findings?.find((f) => f.signature === signature);
  useEffect(() => void (filings.value > 0 && reload()), [filings.value]);
  return (
    <div class="report">
      <header class="hero">
        <h1 class="hero-line" data-testid="finding-title">
          {capital(known.title)}
        </h1>
        <dl class="answer lines tone-bad" data-testid="answer">
          <Line label="Harm">{known.harm}</Line>
          {report && <AtFault report={report} finding={finding} />}
          {/* A report's remedy is about the whole run, unless its worst finding is a published bug. */}
          {known.upstream && finding === report?.findings?.[0] && <AdviceLines text={report?.answer?.remedy} />}
          <Line label="Builds">
            <AcrossBuilds known={known} /> {known.history.text}
          </Line>
          <Line label="Status">
            <FindingStatus known={known} /> {may("run") && <Decide known={known} done={reload} />}
          </Line>
        </dl>
        <div class="take-tools">
          <TicketActions run={last.run} anomaly={signature} signature={signature} />
          {latest.data && <Shrink detail={latest.data} finding={signature} />}
        </div>
        <Occurrences known={known} />
        <Tried known={known} />
      </header>
      <Section id="latest" title="In the latest run">
        {latest.error && <Problem error={latest.error} retry={latest.reload} />}
        {report && <Latest report={report} known={known} />}
        <p>
          <Link href={`/runs/${runPath(last.run)}`}>Open the report of {last.run}</Link> to see its operations and the
          evidence, or to include your own data in the ticket.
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
        <dd>{driverName(known.cluster) || "not stated"}</dd>
      </div>
      <div>
        <dt>Seen in</dt>
        <dd>
          {integer(known.runs)} of {plural(known.of, "run")}
          <span class="figure-note">counting only plans in which it has occurred</span>
        </dd>
      </div>
      {seen("First seen", known.first)}
      {seen("Last seen", known.last)}
    </dl>
  );
}

/** Where it showed and where it did not, which tells whether a build or a client fixes it. */
function Tried({ known }: { known: KnownFinding }) {
  const tried = [
    ...known.history.builds.map(({ build, runs, replays }) => ({
      name: `${driverName(known.cluster)} ${buildName(build)}`,
      runs,
      replays,
    })),
    ...known.clients.map(({ version, runs, of, replays }) => ({
      name: version || "client not stated",
      runs: { shown: runs, of },
      replays,
    })),
  ];
  const share = ({ shown, of }: Tally, noun: string) => (of === 0 ? "–" : `${integer(shown)} of ${plural(of, noun)}`);
  return (
    <table class="trials">
      <thead>
        <tr>
          <th scope="col">Build or client tried</th>
          <th scope="col">Seen in</th>
          <th scope="col">Replays</th>
        </tr>
      </thead>
      <tbody>
        {tried.map(({ name, runs, replays }) => (
          <tr key={name}>
            <th scope="row">{name}</th>
            <td>{share(runs, "run")}</td>
            <td>{share(replays, "replay")}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Latest({ report, known }: { report: Report; known: KnownFinding }) {
  const finding = report.findings?.find((f) => f.signature === known.signature);
  if (finding && report.model === "protocol") return <Defect report={report} finding={finding} />;
  const anomaly = casesOf(report, known.signature, known.anomaly);
  const isDrawn = finding !== undefined && (finding.cause !== undefined || finding.diagram !== undefined);
  const segments = finding && testimonyOf(report, finding).segments;
  const places = anomaly && placesText(anomaly);
  const consequences = (finding?.explains ?? []).map((name) => report.anomalies[name]?.title || name);
  return (
    <>
      {isDrawn ? <SpaceTime finding={finding} segments={segments} links={false} /> : <Segments segments={segments} />}
      <dl class="lines">
        <Line label="Example">{anomaly?.examples[0]?.sentence}</Line>
        <Line label="Cause">{!isDrawn && known.why}</Line>
        <Line label="Where">{places}</Line>
        <Line label="Led to">{capital(consequences.join("; "))}</Line>
      </dl>
    </>
  );
}

// The first screen: the verdict and the answer, what can be done with it, four facts, and the picture that proves it.

import type { Report, RunSummary } from "../api/types";
import { isOfApplication } from "../lib/application";
import { settlement } from "../lib/claims";
import { factsOf } from "../lib/facts";
import { kindOf } from "../lib/ledger";
import { currentCase, testimonyOf } from "../lib/report";
import { buildOf, clusterOf } from "../lib/words";
import { Answer, Headline } from "./answer";
import { Prose, When } from "./basics";
import { CiJob } from "./build-grid";
import { KnownFindings } from "./findings";
import { CaseOf } from "./proof";
import { useRun } from "./run-context";
import { Segments, SpaceTime } from "./space-time";
import { Actions } from "./take-away";

const BUNDLES = {
  verified: { tone: "good", text: "Verified: this bundle is intact and signed." },
  unsigned: { tone: "unknown", text: "Unsigned: this bundle is intact, but nothing proves who made it." },
  unconfirmed: { tone: "warning", text: "This bundle is intact, but this version reaches another verdict." },
  changed: { tone: "bad", text: "Changed: this bundle was modified later. Do not rely on this report." },
};

export function Verdict({ drawn }: { drawn: boolean }) {
  const { detail, report } = useRun();
  const { summary } = detail;
  const running = summary.status === "running";
  const verdict = report ? (summary.verdict_in_words ?? report.verdict) : running ? "running" : "none";
  const kind = kindOf(verdict);
  return (
    <header class={`hero hero-${kind}`}>
      {report ? (
        <Answer report={report} verdict={verdict} />
      ) : (
        <Headline kind={kind} word={running ? "Running" : "No verdict"} text={missing(summary)} />
      )}
      <div class="hero-row">
        <Settings summary={summary} />
        <Actions />
      </div>
      {summary.evidence && (
        <details
          class={`answer tone-${BUNDLES[summary.evidence.state].tone}`}
          data-testid="verification"
          open={summary.evidence.state === "changed"}
        >
          <summary>{BUNDLES[summary.evidence.state].text}</summary>
          <pre class="source" tabIndex={0}>
            {summary.evidence.text}
          </pre>
        </details>
      )}
      {summary.problem !== null && (
        <p class="hero-problem">
          <Prose text={summary.problem} />
        </p>
      )}
      {report && (
        <>
          <Settlement report={report} />
          <dl class="hero-facts">
            {factsOf(report).map(({ name, value, note }) => (
              <div key={name}>
                <dt>{name}</dt>
                <dd>
                  {value}
                  {note !== "" && <span class="figure-note">{note}</span>}
                </dd>
              </div>
            ))}
          </dl>
          <Beside report={report} />
          {drawn && <Picture report={report} />}
          <Unproved report={report} />
          <Exceptions report={report} />
          {summary.violations > 0 && <KnownFindings detail={detail} />}
        </>
      )}
    </header>
  );
}

function Settings({ summary }: { summary: RunSummary }) {
  return (
    <p class="hero-meta">
      <When at={summary.started} both />
      {summary.cluster !== null && <> · {clusterOf(summary)}</>}
      {buildOf(summary) !== null && <> · {buildOf(summary)}</>}
      {(summary.commit ?? summary.job_url) !== undefined && (
        <>
          {" "}
          · <CiJob commit={summary.commit} url={summary.job_url} />
        </>
      )}
      {summary.bugs.map((bug) => (
        <span key={bug} class="tag tag-bug" title="A bug that was deliberately enabled in this cluster">
          {bug}
        </span>
      ))}
      {summary.workload !== null && <> · workload {summary.workload}</>}
      {summary.nemesis.length > 0 && <> · faults {summary.nemesis.join(", ")}</>}
      {summary.seed !== null && <> · seed {summary.seed}</>}
    </p>
  );
}

function missing(summary: RunSummary): string {
  if (summary.status === "running") return "The run is in progress. This page updates by itself.";
  if (summary.status === "unchecked") return "The history has not been checked yet.";
  if (summary.status === "interrupted") return "The run was interrupted before it was checked.";
  return "There is no report.";
}

/** The claim that an open verdict lacks. */
function Settlement({ report }: { report: Report }) {
  const text = report.verdict === "unknown" ? settlement(report.claims ?? []) : null;
  if (text === null) return null;
  return (
    <p class="hero-problem">
      <Prose text={text} />
    </p>
  );
}

/**
 * What else kept the run from a verdict, and what a reader should know. The first reason is the headline, but
 * for an application only its first sentence.
 */
function Beside({ report }: { report: Report }) {
  const reasons = report.reason_details.slice(report.verdict === "unknown" && !isOfApplication(report) ? 1 : 0);
  if (reasons.length + report.notes.length === 0) return null;
  return (
    <ul class="hero-notes">
      {reasons.map((r) => (
        <li key={r.code}>
          <Prose text={r.message} />
        </li>
      ))}
      {report.notes.map((note) => (
        <li key={note}>{note}</li>
      ))}
    </ul>
  );
}

/** The diagrams of the findings, else the operations of the worst case. */
function Picture({ report }: { report: Report }) {
  const [first, ...others] = (report.findings ?? []).filter((f) => f.cause !== undefined || f.diagram !== undefined);
  const worst = currentCase(report, null);
  if (first === undefined && worst?.anomaly.judgement !== "violation") return null;
  if (first === undefined)
    return (
      <>
        {worst && <CaseOf example={worst.example} anomaly={worst.anomaly.name} />}
        <Segments segments={report.findings?.[0] && testimonyOf(report, report.findings[0]).segments} />
      </>
    );
  return (
    <>
      <SpaceTime finding={first} segments={testimonyOf(report, first).segments} />
      {others.map((finding) => (
        <details key={finding.signature}>
          <summary>
            Also: {finding.cause === undefined ? report.anomalies[finding.anomaly]?.title : finding.why}
          </summary>
          <SpaceTime finding={finding} segments={testimonyOf(report, finding).segments} />
        </details>
      ))}
    </>
  );
}

/** The internal errors that brokers logged and the crashes of clients, each with its stack trace. */
function Exceptions({ report }: { report: Report }) {
  const logged = (report.findings ?? []).filter((f) => ["broker-exception", "client-crash"].includes(f.anomaly));
  return (
    <>
      {logged.map((finding) => (
        <details key={finding.signature} class="stack-trace">
          <summary>
            {finding.anomaly === "client-crash" ? "The stack trace of the crash" : `Warning: ${finding.why}`}
          </summary>
          <pre>{finding.chain[0]?.line}</pre>
        </details>
      ))}
    </>
  );
}

/** The findings without a proved cause, and the evidence that is missing. */
function Unproved({ report }: { report: Report }) {
  const open = (report.findings ?? []).filter((f) => f.cause === undefined && f.missing !== undefined);
  const missing = new Set(open.flatMap((f) => f.missing ?? []));
  if (missing.size === 0) return null;
  const cases = ({ anomaly, count }: { anomaly: string; count: number }): string =>
    count < (report.anomalies[anomaly]?.violations ?? 0) ? `${count} of the cases of ${anomaly}` : anomaly;
  return (
    <p class="quiet">
      The cause of {open.map(cases).join(", ")} is not proved. <Prose text={[...missing].join(" ")} />
    </p>
  );
}

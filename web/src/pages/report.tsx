// The report of one run, in the order in which a reader asks.

import type { ComponentChildren } from "preact";
import { useCallback, useEffect, useMemo, useRef } from "preact/hooks";
import { alone, api, POINTS_MAX } from "../api/client";
import type { Report, RunDetail } from "../api/types";
import { Anomalies, Observations } from "../components/anomalies";
import { Folded, Link, Loading, Missing, Problem, Section } from "../components/basics";
import { Context } from "../components/context";
import { Conformance } from "../components/conformance";
import { Defects } from "../components/defects";
import { CrashPoints } from "../components/crash-points";
import { Drawer } from "../components/drawer";
import { Figures } from "../components/figures";
import { Frame } from "../components/frame";
import { Files } from "../components/files";
import { Goals } from "../components/goals";
import { Download } from "../components/download";
import { Ledger } from "../components/ledger";
import { Live } from "../components/live";
import { Log } from "../components/log-view";
import { Promises } from "../components/promises";
import { Operations } from "../components/op-table";
import { PreparingNote } from "../components/preparing";
import { RunContext, type RunInfo } from "../components/run-context";
import { HowSure } from "../components/sure";
import { TakeAway } from "../components/take-away";
import { TimeAxis, Windows } from "../components/time-axis";
import { Verdict } from "../components/verdict";
import { isOfApplication } from "../lib/application";
import { isOfSides } from "../lib/sides";
import { observations, step } from "../lib/report";
import { may } from "../lib/session";
import { fold, open, place, reveal } from "../lib/state";
import { useFetch } from "../lib/use-fetch";

/** How often a run in progress is reloaded, and its charts, which cost the server more, ms. */
const FOLLOW = 3000;
const REDRAW = 10_000;

export function ReportPage({ id }: { id: string }) {
  const detail = useFetch(id, (s) => api.detail(id, s));
  const running = detail.data?.summary.status === "running";
  useEffect(() => {
    if (!running) return;
    const timer = setInterval(() => document.hidden || detail.reload(), FOLLOW);
    return () => clearInterval(timer);
  }, [running]);
  // A one-file report embeds what it needs of the history.
  const hasHistory = alone || (detail.data?.files.some((f) => f.path === "history.jsonl") ?? false);
  const operations = detail.data?.summary.operations ?? Infinity;
  const points = operations <= POINTS_MAX ? POINTS_MAX : null;
  // The trials of an application overlap, each on a cluster of its own, so they share no timeline.
  const isApplication = detail.data?.header?.["application"] !== undefined || isOfApplication(detail.data?.report);
  // Sequences of raw requests are independent of each other too.
  const isOfSequences = detail.data?.summary.workload === "protocol";
  const isOfCluster = !isApplication && !isOfSequences && !isOfSides(detail.data?.report);
  const hasTimeline = hasHistory && isOfCluster;
  const timeline = useFetch(hasTimeline ? id : null, (s) => api.timeline(id, { points }, s), running ? REDRAW : null);
  const ran = useRef(false);
  useEffect(() => {
    // The last events may have arrived after the last reload.
    if (ran.current && !running) timeline.reload();
    ran.current = running;
  }, [running]);
  const report = detail.data?.report ?? null;
  const info: RunInfo | null = useMemo(
    () =>
      detail.data && {
        id,
        detail: detail.data,
        report,
        started: startOf(detail.data),
        timeline: timeline.data,
        reload: detail.reload,
      },
    [id, detail.data, report, timeline.data],
  );
  const onKey = useKeys(report);
  // A link to a search shows what it found.
  useEffect(() => {
    if (place.value.search !== "") fold("operations", true);
  }, []);
  const observed = report === null ? [] : observations(report);
  const isObserved = observed.some((a) => a.name === place.value.anomaly?.name);
  // So does a link to an observation.
  useEffect(() => {
    if (isObserved) fold("observations", true);
  }, [isObserved]);
  const [name = id, time = ""] = id.split("/");
  const verdict = report && (detail.data?.summary.verdict_in_words ?? report.verdict);
  useEffect(() => {
    document.title = `${verdict ? `${verdict} · ` : ""}${name} · Perjury`;
  }, [name, verdict]);
  const crumbs = (
    <>
      {!alone && (
        <>
          <Link href="/">Runs</Link>
          <span aria-hidden="true"> / </span>
        </>
      )}
      <span aria-current="page" class="crumb-run">
        {name} <span class="quiet">{time}</span>
      </span>
    </>
  );
  const charts = (
    <>
      {timeline.error && <Problem error={timeline.error} retry={timeline.reload} />}
      {timeline.loading && timeline.data === null && <Loading what="the history" />}
      <TimeAxis />
    </>
  );
  const parts: Part[] = [
    running && !isApplication && { id: "live", title: "Live", body: <Live id={id} ended={detail.reload} /> },
    report?.files && { id: "files", title: "Files", body: <Files files={report.files} /> },
    isApplication && report?.ledger && { id: "points", title: "Crash points", body: <CrashPoints report={report} /> },
    report?.ledger && {
      id: "ledger",
      title: isApplication ? "Ledger of one trial" : "Ledger",
      tools: !alone && report.ledger.lost + report.ledger.duplicated > 0 && (
        <Download run={id} what="records.csv" params={may("run") ? { include_private: "true" } : {}}>
          Lost and duplicated records (CSV)
        </Download>
      ),
      body: <Ledger ledger={report.ledger} verdict={report.verdict} model={report.model} />,
    },
    hasTimeline && { id: "timeline", title: "Timeline", tools: <Windows />, body: charts },
    report?.goals && { id: "goals", title: "Goals", body: <Goals goals={report.goals} /> },
    report && isOfSequences && { id: "defects", title: "Defects", body: <Defects report={report} /> },
    report?.conformance && { id: "conformance", title: "Conformance", body: <Conformance apis={report.conformance} /> },
    report &&
      !isOfSequences &&
      (!isApplication || report.ledger) && { id: "anomalies", title: "Anomalies", body: <Anomalies report={report} /> },
    report?.promises && {
      id: "promises",
      title: "Promises",
      folded: true,
      printed: true,
      body: <Promises promises={report.promises} />,
    },
    observed.length > 0 && {
      id: "observations",
      title: "Harmless observations",
      folded: true,
      body: <Observations found={observed} />,
    },
    report &&
      hasHistory &&
      report.counts.keys.length > 0 && {
        id: "log",
        title: "Log",
        folded: true,
        body: <Log report={report} />,
      },
    hasHistory && { id: "operations", title: "Operations", folded: true, body: <Operations /> },
    report &&
      isOfCluster && {
        id: "figures",
        title: "Figures and faults",
        folded: true,
        printed: true,
        body: <Figures report={report} />,
      },
    {
      id: "context",
      title: isApplication ? "Configuration and output" : "Configuration and brokers",
      folded: true,
      printed: true,
      body: <Context />,
    },
    report &&
      isOfCluster && {
        id: "sure",
        title: "Confidence",
        folded: true,
        printed: true,
        body: <HowSure report={report} />,
      },
    { id: "take-away", title: "Files and commands", folded: true, body: <TakeAway /> },
  ].filter((part) => !!part);
  return (
    <Frame crumbs={crumbs} onKey={onKey}>
      {detail.error && info === null && <Missing error={detail.error} retry={detail.reload} href="/" list="runs" />}
      {info === null && detail.loading && <Loading what="the report" />}
      {info && (
        <RunContext.Provider value={info}>
          <div class="report">
            <Verdict drawn={hasHistory && !isOfSequences} />
            <Contents parts={parts} />
            {parts.map(({ folded, body, ...part }) =>
              folded ? (
                <Folded key={part.id} {...part}>
                  {body}
                </Folded>
              ) : (
                <Section key={part.id} {...part}>
                  {body}
                </Section>
              ),
            )}
          </div>
          <Drawer />
          <PreparingNote />
        </RunContext.Provider>
      )}
    </Frame>
  );
}

/** A part of the page. */
interface Part {
  id: string;
  title: string;
  /** Its controls, next to its title. */
  tools?: ComponentChildren;
  folded?: boolean;
  /** Whether it is unfolded when printed. */
  printed?: boolean;
  body: ComponentChildren;
}

/** The names of all parts; a press opens one. */
function Contents({ parts }: { parts: Part[] }) {
  const go = (e: MouseEvent, id: string) => {
    e.preventDefault();
    reveal(id);
  };
  return (
    <nav class="contents" aria-label="On this page">
      {parts.map(({ id, title }) => (
        <a key={id} href={`#${id}`} onClick={(e) => go(e, id)}>
          {title}
        </a>
      ))}
    </nav>
  );
}

/** The wall-clock time at which the history's clock read 0, where the history says it. */
function startOf({ header }: RunDetail): string | null {
  const stated = header?.["started"];
  return typeof stated === "string" ? stated : null;
}

function useKeys(report: Report | null): (key: string) => void {
  return useCallback(
    (key: string) => {
      if (key === "Escape") {
        if (place.value.op !== null) open({ op: null });
        else if (place.value.anomaly !== null) open({ anomaly: null });
        return;
      }
      if (key === "/") reveal("operations", "input[type=search]");
      if (report === null) return;
      const current = place.value.anomaly;
      const next =
        key === "n"
          ? step(report, current, 1)
          : key === "p"
            ? step(report, current, -1)
            : key === "f"
              ? step(report, null, 1)
              : null;
      if (next) open({ anomaly: next });
    },
    [report],
  );
}

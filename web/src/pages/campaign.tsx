// One campaign: its progress, what is running now, and the result of each run.

import { useEffect, useState } from "preact/hooks";
import { eventsUrl, runPath, service } from "../api/client";
import type { CampaignDetail, CampaignRun } from "../api/types";
import {
  CopyButton,
  Folded,
  Link,
  Loading,
  Missing,
  Problem,
  Scroll,
  Section,
  VerdictBadge,
  When,
} from "../components/basics";
import { AuditResult } from "../components/audit";
import { CampaignMatrix } from "../components/campaign-matrix";
import { CampaignBadge, ProgressBar, StateBadge } from "../components/campaign-state";
import { CiJob } from "../components/build-grid";
import { Entries } from "../components/changes";
import { Frame } from "../components/frame";
import { Live } from "../components/live";
import { Grounds } from "../components/scorecard";
import { Shrunk, Trials } from "../components/shrink";
import { OnTimetable } from "../components/timetables";
import { estimateText, Interval } from "../components/trend";
import { verdictsOf } from "../lib/campaign";
import { plural, roughly } from "../lib/format";
import { may } from "../lib/session";
import { useEvents } from "../lib/use-events";
import { useAction, useFetch } from "../lib/use-fetch";

const OPEN = new Set(["queued", "running", "paused"]);

export function CampaignPage({ id }: { id: string }) {
  const { data, error, loading, reload } = useFetch(id, (s) => service.campaign(id, s), 4000);
  const name = data?.name ?? id;
  // While a run is in progress its own panel listens, and one connection is enough.
  const listens = data !== null && OPEN.has(data.state) && underWay(data) === undefined;
  useEvents(listens ? eventsUrl(null) : null, { campaign: reload, state: reload });
  useEffect(() => {
    document.title = `${name} · Campaign · Perjury`;
  }, [name]);
  const crumbs = (
    <>
      <Link href="/campaigns">Campaigns</Link>
      <span aria-hidden="true"> / </span>
      <span aria-current="page">{name}</span>
    </>
  );
  return (
    <Frame crumbs={crumbs}>
      {error && <Missing error={error} retry={reload} href="/campaigns" list="campaigns" />}
      {data === null && loading && <Loading what="the campaign" />}
      {data && <Whole campaign={data} reload={reload} />}
    </Frame>
  );
}

const underWay = (c: CampaignDetail): CampaignRun | undefined =>
  c.runs.find((r) => r.state === "running" && r.run !== null);

function Whole({ campaign: c, reload }: { campaign: CampaignDetail; reload: () => void }) {
  const now = underWay(c);
  const left = c.overview.remaining_ms;
  const [violated, setViolated] = useState<string | null>(null);
  // The overview counts only finished runs. A shrink expects its trials to fail.
  const isBreaking = !c.shrink && now !== undefined && violated === now.run;
  // A scorecard lists its findings itself, so on an unlabelled build only their history is news.
  const changes = (c.digest?.entries ?? []).filter((e) => !c.scorecard || c.build !== undefined || e.kind !== "new");
  return (
    <div class="report">
      <header class="hero">
        <h1 class="hero-line" data-testid="campaign">
          <span class="hero-verdict">
            <CampaignBadge state={c.state} verdict={c.scorecard?.verdict_in_words} />
          </span>
          <span class="hero-lead">{c.name}</span>
        </h1>
        <p class={`answer conclusion tone-${isBreaking ? "bad" : c.overview.tone}`} data-testid="conclusion">
          {isBreaking && "The current run has broken a promise. "}
          {c.shrink?.conclusion ?? c.overview.conclusion}
        </p>
        {changes.length > 0 && <Entries entries={changes} />}
        {c.shrink && <Shrunk result={c.shrink} />}
        {c.scorecard && <AuditResult card={c.scorecard} />}
        <p class="hero-meta">
          Created <When at={c.created} both /> · <span class="mono">{c.id}</span>
          {c.build !== undefined && <> · build {c.build}</>}
          {(c.digest?.commit || c.digest?.job_url) && (
            <>
              {" "}
              · <CiJob commit={c.digest.commit} url={c.digest.job_url} />
            </>
          )}
          {c.replays !== undefined && (
            <>
              {" "}
              · <Link href={`/campaigns/${encodeURIComponent(c.replays)}`}>replays of earlier findings</Link>
            </>
          )}
        </p>
        <div class="campaign-progress">
          <ProgressBar campaign={c} />
          {left !== null && (
            <p data-testid="time-left">
              {c.state === "paused" ? "Paused, with " : ""}about {roughly(left)} left
            </p>
          )}
          {!c.shrink && c.estimate !== null && c.estimate.judged > 0 && (
            <p>
              <Interval of={c.estimate} /> {estimateText(c.estimate)}
            </p>
          )}
        </div>
        <Steering campaign={c} reload={reload} />
      </header>
      <Section id="matrix" title={c.shrink ? "Trials" : c.scorecard ? "Evidence" : "Verdicts by setting and seed"}>
        {c.shrink ? (
          <Trials trials={c.shrink.trials} />
        ) : c.scorecard ? (
          <Grounds card={c.scorecard} linked />
        ) : (
          <CampaignMatrix campaign={c} />
        )}
        <Troubles runs={c.runs} />
        {!c.scorecard && !c.shrink && (
          <p class="take-tools">
            <a class="button" href={`/api/v1/campaigns/${encodeURIComponent(c.id)}/markdown`} download>
              Download as Markdown
            </a>
          </p>
        )}
      </Section>
      {now?.run && (
        <Section id="live" title="Running now">
          <Live key={now.run} id={now.run} link ended={reload} onViolation={setViolated} />
        </Section>
      )}
      <Folded id="runs" title="Runs in order">
        <Runs campaign={c} />
      </Folded>
      <Plan toml={c.toml} name={c.name} />
    </div>
  );
}

/** What kept runs from starting or finishing, each reason once. */
function Troubles({ runs }: { runs: CampaignRun[] }) {
  const reasons = new Map<string, number>();
  for (const { problem } of runs) if (problem !== undefined) reasons.set(problem, (reasons.get(problem) ?? 0) + 1);
  if (reasons.size === 0) return null;
  return (
    <ul class="troubles" aria-label="What went wrong">
      {[...reasons].slice(0, TROUBLES_MAX).map(([why, n]) => (
        <li key={why} class="hero-problem">
          <b>{plural(n, "run")}:</b> {why}
        </li>
      ))}
    </ul>
  );
}

const TROUBLES_MAX = 5;

const WORDS = { pause: "Pause", resume: "Resume", cancel: "Cancel it for good" } as const;

function Steering({ campaign, reload }: { campaign: CampaignDetail; reload: () => void }) {
  const [asking, setAsking] = useState(false);
  if (!OPEN.has(campaign.state) || !may("run")) return null;
  const { id, counts } = campaign;
  if (asking) {
    return (
      <div class="notice confirm" role="alertdialog" aria-label="Cancel this campaign?" aria-describedby="cancel-means">
        <p id="cancel-means">
          A cancelled campaign cannot be resumed.{" "}
          {campaign.uploaded && "No further run is accepted, and its shards stop when they next report. "}
          {counts.running > 0 && "The current run stops early, and is checked. "}
          {counts.queued > 0 && `${plural(counts.queued, "queued run")} will never start. `}Recorded runs are kept.
        </p>
        <div class="take-tools">
          <button type="button" class="button" ref={focus} onClick={() => setAsking(false)}>
            Keep the campaign
          </button>
          <Steer id={id} what="cancel" done={reload} />
        </div>
      </div>
    );
  }
  return (
    <div class="take-tools">
      {!campaign.uploaded && <Steer id={id} what={campaign.state === "paused" ? "resume" : "pause"} done={reload} />}
      <button type="button" class="button" onClick={() => setAsking(true)}>
        Cancel …
      </button>
    </div>
  );
}

const focus = (button: HTMLButtonElement | null) => button?.focus();

function Steer({ id, what, done }: { id: string; what: keyof typeof WORDS; done: () => void }) {
  const act = useAction(async () => {
    await service.steer(id, what);
    done();
  });
  const note = {
    pause: "The current run finishes. No other starts.",
    resume: "Continue with the next run.",
    cancel: undefined,
  }[what];
  return (
    <>
      <button type="button" class="button" disabled={act.busy} onClick={act.run} title={note}>
        {WORDS[what]}
      </button>
      {act.error && <Problem error={act.error} />}
    </>
  );
}

function Runs({ campaign }: { campaign: CampaignDetail }) {
  const verdicts = verdictsOf(campaign.overview);
  return (
    <Scroll>
      <table class="campaign-runs">
        <thead>
          <tr>
            <th scope="col" class="number">
              No.
            </th>
            <th scope="col">Verdict</th>
            <th scope="col">Run</th>
            <th scope="col">Settings</th>
            <th scope="col" class="number">
              Seed
            </th>
          </tr>
        </thead>
        <tbody>
          {campaign.runs.map((r) => (
            <tr key={r.index} data-testid="campaign-run">
              <td class="number">{r.index + 1}</td>
              <td>
                {r.state === "done" ? (
                  <VerdictBadge verdict={verdicts.get(r.index) ?? r.verdict} status="complete" />
                ) : (
                  <>
                    <StateBadge state={r.state} />
                    {r.verdict !== null && <VerdictBadge verdict={verdicts.get(r.index) ?? r.verdict} />}
                  </>
                )}
              </td>
              <td>{r.run === null ? <span class="quiet">not started</span> : <RunLink id={r.run} />}</td>
              <td>
                {r.summary}
                {r.problem && <span class="run-line lost-line">{r.problem}</span>}
                {r.earlier && (
                  <span class="run-line">
                    cut short before: {r.earlier.map((id) => [<RunLink key={id} id={id} />, " "])}
                  </span>
                )}
              </td>
              <td class="number mono">{r.seed}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

const RunLink = ({ id }: { id: string }) => <Link href={`/runs/${runPath(id)}`}>{id}</Link>;

function Plan({ toml, name }: { toml: string; name: string }) {
  return (
    <Section id="plan" title="Plan">
      <details>
        <summary>Show the plan</summary>
        <pre class="source" tabIndex={0} aria-label="Plan">
          {toml}
        </pre>
      </details>
      <div class="take-tools">
        <CopyButton text={() => toml}>Copy the plan</CopyButton>
        {may("run") && (
          <Link class="button" href={`/campaigns/new?from=${encodeURIComponent(name)}`} onClick={() => keepDraft(toml)}>
            Use it for a new campaign
          </Link>
        )}
        {may("run") && <OnTimetable name={name} toml={toml} />}
      </div>
    </Section>
  );
}

/** Hands a plan to the editor. */
export function keepDraft(toml: string): void {
  try {
    sessionStorage.setItem("perjury-plan", toml);
  } catch {
    // Without storage the editor begins empty, and the plan can be copied.
  }
}

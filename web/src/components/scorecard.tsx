// The result of an audit, one row for each promise; or of several, side by side.

import { runPath } from "../api/client";
import type { Effort, Scorecard, ScorecardRow, Standing } from "../api/types";
import { capital, integer, plural, roughly, stopped } from "../lib/format";
import { adviceOf } from "../lib/upstream";
import { Line, Link, Scroll, Shape } from "./basics";
import { SearchSoFar } from "./search";
import { AdviceLines, Upstream } from "./upstream";

const STANDINGS: Record<Standing, { word: string; kind: string }> = {
  kept: { word: "kept", kind: "valid" },
  broken: { word: "broken", kind: "invalid" },
  "not-promised": { word: "not promised", kind: "warning" },
  "not-supported": { word: "not supported", kind: "none" },
  "not-tested": { word: "not tested", kind: "unknown" },
};

const REPETITIONS = {
  showed: "It occurred again when its run was repeated without the other workloads.",
  "did-not-show":
    "It did not occur when its run was repeated without the other workloads. `perjury replay --rounds` also repeats the rounds that led up to it.",
  "not-tried": "",
};

function Stands({ row }: { row: ScorecardRow }) {
  const { word, kind } = STANDINGS[row.standing];
  return (
    <span class={`verdict verdict-${kind}`}>
      <Shape kind={kind} />
      <span>{word}</span>
    </span>
  );
}

function tried({ runs, faults, aimed, records }: Effort): string {
  if (runs > 0 && faults + records === 0) return plural(runs, "run");
  const onEvents = aimed > 0 ? ` (${integer(aimed)} aimed)` : "";
  return `${plural(runs, "run")}, ${plural(faults, "fault")}${onEvents}, ${plural(records, "record")}`;
}

/** Why a promise stands as it does. Without a server there is nothing to link to. */
function Why({ row, linked }: { row: ScorecardRow; linked: boolean }) {
  const { breach, remark, effort, occasions } = row;
  return (
    <>
      {occasions && `${integer(occasions.count)} ${occasions.what}. `}
      {breach && linked ? <Link href={`/runs/${runPath(breach.run)}`}>{remark}</Link> : remark}
      {effort.runs > 0 && !breach && <span class="quiet"> {tried(effort)}</span>}
    </>
  );
}

interface Props {
  cards: Scorecard[];
  linked?: boolean;
}

/** What a finding has in common with the same one in other runs. */
function nameOf({ signature, anomaly, logged }: Scorecard["findings"][number]): string {
  return `${signature ?? anomaly}${logged ? ` (${logged})` : ""}`;
}

/** A row for each finding, so that versions are compared by their bugs. */
function Findings({ cards, linked }: Props) {
  return (
    <>
      {[...new Set(cards.flatMap((card) => card.findings.map(nameOf)))].map((name) => (
        <tr key={name} data-testid={`finding-${name}`}>
          <th scope="row" class="mono">
            {name}
          </th>
          {cards.map((card) => {
            const found = card.findings.find((one) => nameOf(one) === name);
            const [kind, word] = !found
              ? ["none", "not seen"]
              : found.is_of_stand_in
                ? ["none", "librdkafka’s"]
                : ["invalid", found.published ? "known upstream" : "new"];
            const address = adviceOf(found?.published ?? "").upstream?.address;
            const harm = found && capital(found.harm ?? found.title);
            return (
              <>
                <td class="nowrap">
                  <span class={`verdict verdict-${kind}`}>
                    <Shape kind={kind} />
                    <span>{word}</span>
                  </span>
                </td>
                <td>
                  {found && linked ? <Link href={`/runs/${runPath(found.run)}`}>{harm}</Link> : harm}
                  {address && (
                    <>
                      {" "}
                      · <Upstream address={address} />
                    </>
                  )}
                </td>
              </>
            );
          })}
        </tr>
      ))}
    </>
  );
}

export function Scorecards({ cards, linked = false }: Props) {
  if (cards.every((card) => card.problem)) return null;
  const promises = new Map(cards.flatMap((card) => card.rows).map((row) => [row.promise, row]));
  const broken = new Set(
    cards
      .flatMap((card) => card.rows)
      .filter((row) => row.standing === "broken")
      .map((row) => row.promise),
  );
  const ordered = [...promises.values()].sort((a, b) => Number(broken.has(b.promise)) - Number(broken.has(a.promise)));
  const several = cards.length > 1;
  return (
    <Scroll>
      <table class={several ? "scorecard several" : "scorecard"} data-testid="scorecard">
        <thead>
          <tr>
            <th scope="col">{cards.some((card) => card.findings.length > 0) ? "Finding or promise" : "Promise"}</th>
            {cards.map((card) => (
              <th scope="colgroup" colSpan={2} key={card.id}>
                {card.cluster} <span class="quiet">{card.settings}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          <Findings cards={cards} linked={linked} />
          {ordered.map(({ promise, name, meaning }) => {
            const rows = cards.map((card) => card.rows.find((row) => row.promise === promise));
            const differs = rows.some((row) => row?.standing !== rows[0]?.standing);
            return (
              <tr key={promise} class={differs ? "differs" : undefined} data-testid={`promise-${promise}`}>
                <th scope="row">
                  {capital(name)} {!several && <span class="quiet">{meaning}</span>}
                </th>
                {rows.map((row) => (
                  <>
                    <td class="nowrap">{row ? <Stands row={row} /> : "–"}</td>
                    <td>{row && <Why row={row} linked={linked} />}</td>
                  </>
                ))}
              </tr>
            );
          })}
        </tbody>
      </table>
    </Scroll>
  );
}

/** What a scorecard rests on: the first case of each finding, and the faults. */
export function Grounds({ card, linked = false }: { card: Scorecard; linked?: boolean }) {
  if (card.problem) return null;
  const faults = Object.entries(card.faults).sort(([, a], [, b]) => b - a);
  return (
    <div class="grounds">
      {card.findings.map((breach) => (
        <div key={nameOf(breach)} class="answer tone-bad">
          <strong>{capital(breach.harm ?? breach.title)}</strong>
          <dl class="lines">
            <Line label="Client">
              {breach.is_of_stand_in ? "Perjury’s librdkafka, in a role that the library lacks." : null}
            </Line>
            <Line label="Cause">{breach.cause}</Line>
            <Line label="Example">{breach.example}</Line>
            <Line label="At fault">
              {breach.at_fault ? stopped(capital(breach.at_fault)) : breach.party && `The ${breach.party}.`}
            </Line>
            <AdviceLines text={breach.published} />
            <Line label="Repeated">{breach.repetition && REPETITIONS[breach.repetition]}</Line>
            <Line label="Run">
              {linked ? <Link href={`/runs/${runPath(breach.run)}`}>{breach.run}</Link> : breach.run}
            </Line>
          </dl>
        </div>
      ))}
      <p class="quiet">
        {card.cluster}: {tried(card.effort)} in about {roughly(card.spent_ms)}, from seed {card.seed}.{" "}
        {faults.length > 0 && `Witnessed faults: ${faults.map(([kind, n]) => `${integer(n)} ${kind}`).join(", ")}. `}A
        fault is called aimed if it targeted a request or was triggered by an event, such as an acknowledgement or an
        election. “Kept” means that the promise held under these faults; a rarer bug may still exist.
      </p>
      {card.search && <SearchSoFar search={card.search} />}
    </div>
  );
}

// The runs of a campaign as a matrix: a row for each setting, a column for each seed and repeat.

import { useState } from "preact/hooks";
import { runPath } from "../api/client";
import type { CampaignCell, CampaignColumn, CampaignDetail, CampaignRun, CampaignSetting } from "../api/types";
import { columnName, settingNames } from "../lib/campaign";
import { integer, plural } from "../lib/format";
import { damageOf, kindOf } from "../lib/ledger";
import { Link, Scroll, Shape, When } from "./basics";
import { Interval, share } from "./trend";

/** How many cells are drawn before somebody asks for more. */
const CELLS_MAX = 1500;

export function CampaignMatrix({ campaign }: { campaign: CampaignDetail }) {
  const { settings, columns, before } = campaign.overview;
  const [all, setAll] = useState(false);
  const { common, names } = settingNames(settings.map((s) => s.name));
  const shown = all ? columns.length : Math.max(1, Math.floor(CELLS_MAX / Math.max(1, settings.length)));
  const compared = settings.some((s) => s.change !== null);
  return (
    <>
      {before !== null && (
        <p class="quiet">
          Compared with{" "}
          <Link href={`/campaigns/${encodeURIComponent(before.id)}`}>the previous campaign of this name</Link>,{" "}
          <When at={before.created} />, seed by seed. Timing varies between runs, so a single difference may be due to
          chance.
          {before.dropped.length > 0 && ` Only there: ${before.dropped.join(", ")}.`}
        </p>
      )}
      <Scroll>
        <table class="campaign-matrix">
          <caption>{common === "" ? "A row for each setting" : `${common}, a row for each setting`}</caption>
          <thead>
            <tr>
              <th scope="col">Setting</th>
              <th scope="col">Runs with violations</th>
              {compared && <th scope="col">Since the last campaign</th>}
              {columns.slice(0, shown).map((c) => (
                <th scope="col" key={columnName(c)}>
                  {columnName(c)}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {settings.map((setting, i) => (
              <tr key={setting.name} data-testid="campaign-setting">
                <th scope="row">{names[i]}</th>
                <td class="matrix-estimate">
                  <Estimated setting={setting} />
                </td>
                {compared && (
                  <td class="matrix-change">
                    <Changed setting={setting} />
                  </td>
                )}
                {columns.slice(0, shown).map((c, at) => (
                  <MatrixCell key={columnName(c)} column={c} cell={setting.cells[at] ?? null} runs={campaign.runs} />
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
      {shown < columns.length && (
        <p>
          <button type="button" class="button" onClick={() => setAll(true)}>
            Show all {integer(columns.length)} columns
          </button>
        </p>
      )}
    </>
  );
}

function Estimated({ setting }: { setting: CampaignSetting }) {
  const { violations, judged, interval } = setting.estimate;
  if (judged === 0) return <span class="quiet">not checked yet</span>;
  return (
    <>
      <span class="matrix-count">
        {integer(violations)} of {integer(judged)}
      </span>
      <Interval of={setting.estimate} width={110} />
      <span class="quiet nowrap">
        {share(interval[0])} to {share(interval[1])}
      </span>
    </>
  );
}

function Changed({ setting: { change, estimate } }: { setting: CampaignSetting }) {
  if (change === null) return <span class="quiet">not checked there</span>;
  const { worse, better, before } = change;
  const same = worse + better + change.new.length + change.gone.length + change.not_tested.length === 0;
  return (
    <>
      {worse > 0 && <span class="run-line lost-line">▲ {plural(worse, "run")} worse</span>}
      {better > 0 && <span class="run-line found-line">▼ {plural(better, "run")} better</span>}
      {change.new.length > 0 && <span class="run-line">new: {change.new.join(", ")}</span>}
      {change.gone.length > 0 && <span class="run-line">not found again: {change.gone.join(", ")}</span>}
      {change.not_tested.length > 0 && <span class="run-line">not tested: {change.not_tested.join(", ")}</span>}
      {same && <span class="run-line">{estimate.judged > 0 ? "as before" : "nothing to compare"}</span>}
      <span class="run-line quiet">
        before: {integer(before.violations)} of {integer(before.judged)}
      </span>
    </>
  );
}

interface CellProps {
  column: CampaignColumn;
  cell: CampaignCell | null;
  runs: CampaignRun[];
}

function MatrixCell({ column, cell, runs }: CellProps) {
  const run = cell === null ? undefined : runs[cell.run];
  if (cell === null || run === undefined) return <td class="matrix-cell quiet">–</td>;
  const over = run.state === "done" || run.state === "interrupted";
  const verdict = cell.verdict_in_words ?? run.verdict;
  const kind = over ? kindOf(verdict ?? "none") : run.state === "running" ? "running" : "none";
  const word = over ? (cell.finding ?? verdict ?? "no verdict") : run.state;
  const content = (
    <>
      {(over || run.state === "running") && <Shape kind={kind} size={13} />}
      <span class="matrix-word">{word}</span>
    </>
  );
  const told = `${verdict ?? run.state}${cell.finding === null ? "" : `: ${cell.finding}`}`;
  return (
    <td class={`matrix-cell verdict-${kind}`} data-column={columnName(column)} data-testid="campaign-cell">
      {run.run === null ? (
        <span class="matrix-run">{content}</span>
      ) : (
        <Link class="matrix-run" href={`/runs/${runPath(run.run)}`} title={`${told} · ${run.run}`}>
          {content}
        </Link>
      )}
      {damageOf(cell.ledger).map((text) => (
        <span key={text} class="run-line nowrap">
          {text}
        </span>
      ))}
      {run.state === "interrupted" && <span class="run-line quiet">interrupted</span>}
    </td>
  );
}

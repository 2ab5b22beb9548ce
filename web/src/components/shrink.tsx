// Shrinking a finding: the button that starts it, and the result on its campaign's page.

import { runPath, service } from "../api/client";
import type { RunDetail, ShrinkResult, ShrinkTrial } from "../api/types";
import { integer } from "../lib/format";
import { isShrinkable } from "../lib/repeat";
import { may } from "../lib/session";
import { go } from "../lib/state";
import { useAction } from "../lib/use-fetch";
import { Command, Line, Link, Problem, Scroll } from "./basics";

export function Shrink({ detail, finding }: { detail: RunDetail; finding: string }) {
  const shrink = useAction(async () => {
    const { campaign } = await service.shrink(detail.summary.id, finding);
    go(`/campaigns/${encodeURIComponent(campaign)}`);
  });
  if (!may("run") || !isShrinkable(detail)) return null;
  return (
    <>
      <button
        type="button"
        class="button"
        disabled={shrink.busy}
        onClick={shrink.run}
        title="Run it again with fewer faults and settings, to find the smallest run that shows this finding"
      >
        Shrink
      </button>
      {shrink.error && <Problem error={shrink.error} />}
    </>
  );
}

export function Shrunk({ result: { run, finding, best, command } }: { result: ShrinkResult }) {
  return (
    <>
      <dl class="lines">
        <Line label="Finding">
          <span class="mono">{finding}</span> in <Link href={`/runs/${runPath(run)}`}>{run}</Link>
        </Line>
        <Line label="Smallest">{best && <Link href={`/runs/${runPath(best)}`}>{best}</Link>}</Line>
      </dl>
      {command && <Command what="Reproduce" line={command} />}
    </>
  );
}

export function Trials({ trials }: { trials: ShrinkTrial[] }) {
  if (trials.length === 0) return <p class="quiet">No trial has started.</p>;
  return (
    <Scroll>
      <table class="trials">
        <thead>
          <tr>
            <th scope="col" class="number">
              No.
            </th>
            <th scope="col">Change</th>
            <th scope="col" class="number">
              Faults
            </th>
            <th scope="col">Finding</th>
          </tr>
        </thead>
        <tbody>
          {trials.map(({ run, change, faults, showed }, i) => (
            <tr key={i} data-testid="trial">
              <td class="number">{i + 1}</td>
              <th scope="row">{run ? <Link href={`/runs/${runPath(run)}`}>{change}</Link> : change}</th>
              <td class="number">{integer(faults)}</td>
              <td class="nowrap">
                {showed ? <b>seen</b> : <span class="quiet">{showed === false ? "not seen" : "not finished"}</span>}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

// The promises of a cluster by its builds. Each cell leads to its runs.

import { useState } from "preact/hooks";
import type { BuildGrid, GridBuild, GridCell } from "../api/types";
import { capital, integer, plural } from "../lib/format";
import { damageOf } from "../lib/ledger";
import { driverName } from "../lib/words";
import { Link, Scroll, Shape } from "./basics";

export const buildName = (label: string): string => label || "unnamed";

/** The commit of a build and its CI job, where they are known. */
export function CiJob({ commit, url }: { commit: string | null | undefined; url: string | null | undefined }) {
  const text = commit ? `commit ${commit.slice(0, 8)}` : "CI job";
  if (!url) return commit ? <>{text}</> : null;
  return (
    <a href={url} target="_blank" rel="noopener noreferrer">
      {text}
    </a>
  );
}

export function BuildGrids({ grids }: { grids: BuildGrid[] }) {
  const [chosen, choose] = useState<string | null>(null);
  const grid = grids.find((one) => one.cluster === chosen) ?? grids[0];
  if (grid === undefined) return null;
  return (
    <section aria-labelledby="by-build">
      <div class="page-head">
        <h2 id="by-build">Promises by build</h2>
        {grids.length === 1 ? (
          <span class="quiet">{driverName(grid.cluster)}</span>
        ) : (
          <select aria-label="Subject of the grid" value={grid.cluster} onChange={(e) => choose(e.currentTarget.value)}>
            {grids.map(({ cluster }) => (
              <option key={cluster} value={cluster}>
                {driverName(cluster)}
              </option>
            ))}
          </select>
        )}
      </div>
      <Grid grid={grid} />
    </section>
  );
}

function Grid({ grid: { cluster, builds, rows } }: { grid: BuildGrid }) {
  const runsOf = (build: GridBuild, more: Record<string, string> = {}) =>
    `/?${new URLSearchParams({ cluster, build: build.label, ...more }).toString()}`;
  return (
    <Scroll>
      <table class="build-grid" data-testid="build-grid">
        <thead>
          <tr>
            <th scope="col">Promise</th>
            {builds.map((build) => (
              <th scope="col" key={build.label}>
                <Link href={runsOf(build)}>{buildName(build.label)}</Link>
                <span class="run-line">
                  <CiJob commit={build.commit} url={build.job_url} />
                </span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(({ promise, name, cells }) => (
            <tr key={promise}>
              <th scope="row">{capital(name)}</th>
              {builds.map((build, at) => (
                <td key={build.label}>
                  {build.is_untested ? (
                    <Link class="verdict verdict-unknown" href={runsOf(build)}>
                      <Shape kind="unknown" size={12} /> did not start
                    </Link>
                  ) : (
                    <Cell cell={cells[at]} href={runsOf(build, { promise })} />
                  )}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

const KINDS = { kept: "valid", broken: "invalid", "not-promised": "warning", "not-tested": "unknown" };

/** The sum of the runs' results, and below it the count that it rests on. */
function Cell({ cell, href }: { cell: GridCell | undefined; href: string }) {
  if (cell === undefined) return null;
  const { sum, grounds } = cell;
  const word = sum.result.replace("-", " ");
  if (sum.result === "not-tested")
    return (
      <span class="quiet" title={grounds}>
        {word}
      </span>
    );
  const kind = KINDS[sum.result];
  return (
    <>
      <Link class={`verdict verdict-${kind}`} href={href} title={grounds}>
        <Shape kind={kind} size={12} /> {word}
      </Link>{" "}
      <span class="run-line quiet">{countOf(cell)}</span>
    </>
  );
}

function countOf({ sum, runs, broken }: GridCell): string {
  if (sum.result === "kept") return plural(sum.occasions.count, "occasion");
  if (sum.result === "not-promised") return damageOf(sum.allowed).join(", ");
  return broken === 0 ? "in a replay" : `in ${integer(broken)} of ${plural(runs, "run")}`;
}

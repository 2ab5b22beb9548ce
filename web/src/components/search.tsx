// How far the search of an audit has got: whether it still meets new behaviour, and what it has not tried.

import type { Scorecard } from "../api/types";
import { integer, millis } from "../lib/format";
import { Scroll } from "./basics";

type Search = NonNullable<Scorecard["search"]>;

/** The kinds seen so far, over time. A curve that still rises says that a longer audit would pay. */
function Curve({ search }: { search: Search }) {
  const { behaviours, step_ms } = search;
  const all = behaviours.at(-1) ?? 0;
  const points = [0, ...behaviours].map((seen, step) => `${step},${all - seen}`).join(" ");
  const end = millis(behaviours.length * step_ms);
  return (
    <figure class="search-curve">
      <figcaption class="quiet">Kinds of log lines and errors seen so far: {integer(all)}</figcaption>
      <svg
        viewBox={`0 0 ${behaviours.length} ${all}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${integer(all)} kinds of log lines and errors in ${end}`}
      >
        <polyline points={points} />
      </svg>
      <div class="search-axis quiet">
        <span>0</span>
        <span>{end}</span>
      </div>
    </figure>
  );
}

export function SearchSoFar({ search }: { search: Search }) {
  return (
    <div class="grounds" data-testid="search">
      <p>{search.summary}</p>
      {search.behaviours.some((seen) => seen > 0) && <Curve search={search} />}
      <details>
        <summary>What was tried, and what was not</summary>
        <Scroll>
          <table class="scorecard">
            <thead>
              <tr>
                <th scope="col">Choice</th>
                <th scope="col">Tried</th>
                <th scope="col">Not tried</th>
              </tr>
            </thead>
            <tbody>
              {search.choices.map(({ name, tried, untried }) => (
                <tr key={name}>
                  <th scope="row" class="mono">
                    {name}
                  </th>
                  <td>{tried.join(", ")}</td>
                  <td>{untried.join(", ")}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </Scroll>
      </details>
    </div>
  );
}

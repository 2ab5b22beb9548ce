// The result of each promise in one report, with what it rests on.

import type { PromiseResult } from "../api/types";
import { capital } from "../lib/format";
import { groundsOf, promiseName } from "../lib/promises";
import { Scroll, Shape } from "./basics";

/** The shape and colour of each result, in the order of the table. */
const KINDS: Record<PromiseResult["result"], string> = {
  broken: "invalid",
  "not-promised": "warning",
  kept: "valid",
  "not-tested": "unknown",
};

export function Promises({ promises }: { promises: Record<string, PromiseResult> }) {
  const place = (one: PromiseResult) => Object.keys(KINDS).indexOf(one.result);
  const rows = Object.entries(promises).sort(([, a], [, b]) => place(a) - place(b));
  return (
    <Scroll>
      <table>
        <thead>
          <tr>
            <th scope="col">Promise</th>
            <th scope="col">Result</th>
            <th scope="col">Grounds</th>
          </tr>
        </thead>
        <tbody>
          {rows.map(([key, one]) => (
            <tr key={key}>
              <th scope="row">{capital(promiseName(key))}</th>
              <td>
                <span class={`verdict small verdict-${KINDS[one.result]}`}>
                  <Shape kind={KINDS[one.result]} size={12} />
                  <span>{one.result.replace("-", " ")}</span>
                </span>
              </td>
              <td>{groundsOf(one)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

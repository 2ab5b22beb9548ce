// Each crash point of an application, and what it did to the records.

import type { Report } from "../api/types";
import { crashPoints } from "../lib/application";
import { capital } from "../lib/format";
import { Scroll, VerdictBadge } from "./basics";

export function CrashPoints({ report }: { report: Report }) {
  return (
    <>
      <p class="quiet">{report.story.map((sentence) => sentence.text).join(" ")}</p>
      <Scroll>
        <table class="rules" data-testid="crash-points">
          <thead>
            <tr>
              <th scope="col">Crash point</th>
              <th scope="col">Verdict</th>
              <th scope="col">Records</th>
              <th scope="col">What happened</th>
              <th scope="col">Trial</th>
            </tr>
          </thead>
          <tbody>
            {crashPoints(report).map(({ name, verdict, result, when, trial }) => (
              <tr key={name}>
                <th scope="row" class="mono">
                  {name}
                </th>
                <td>
                  <VerdictBadge verdict={verdict} />
                </td>
                <td>{result}</td>
                <td>{capital(when)}.</td>
                <td>{trial > 0 && trial}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
    </>
  );
}

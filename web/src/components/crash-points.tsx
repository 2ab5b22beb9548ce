// Each crash point of an application, and what it did to the records.

import { Fragment } from "preact";
import { useState } from "preact/hooks";
import { alone } from "../api/client";
import type { Report } from "../api/types";
import { crashPoints, findingsAt } from "../lib/application";
import { capital } from "../lib/format";
import { Command, Scroll, VerdictBadge } from "./basics";
import { NodeLines } from "./logs";
import { useRun } from "./run-context";
import { SpaceTime } from "./space-time";

function Trial({ report, point, trial }: { report: Report; point: string; trial: number }) {
  const { detail } = useRun();
  const node = `trial-${trial}`;
  const findings = findingsAt(report, point);
  return (
    <div class="trial">
      {findings.map((finding) => (
        <SpaceTime key={finding.anomaly} finding={finding} />
      ))}
      {detail.nodes.includes(node) ? (
        <NodeLines from={null} to={null} only={node} />
      ) : (
        <p class="quiet">There is no output of this trial.</p>
      )}
      {detail.plan !== null && /^[\w.:@-]+$/.test(point) && (
        <Command what="Try it again" line={`perjury replay ${alone ? "BUNDLE.zip" : detail.path} --at ${point}`} />
      )}
    </div>
  );
}

export function CrashPoints({ report }: { report: Report }) {
  const [open, setOpen] = useState<string | null>(null);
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
              <Fragment key={name}>
                <tr>
                  <th scope="row" class="mono">
                    <button
                      type="button"
                      class="opener"
                      aria-expanded={open === name}
                      onClick={() => setOpen(open === name ? null : name)}
                    >
                      {name}
                    </button>
                  </th>
                  <td>
                    <VerdictBadge verdict={verdict} />
                  </td>
                  <td>{result}</td>
                  <td>{capital(when)}.</td>
                  <td>{trial > 0 && trial}</td>
                </tr>
                {open === name && (
                  <tr>
                    <td colSpan={5}>
                      <Trial report={report} point={name} trial={trial} />
                    </td>
                  </tr>
                )}
              </Fragment>
            ))}
          </tbody>
        </table>
      </Scroll>
    </>
  );
}

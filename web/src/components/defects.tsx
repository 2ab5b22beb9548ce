// The defects that sequences of raw requests have shown: the numbered requests of each, and its script.

import type { Finding, Report } from "../api/types";
import { plural } from "../lib/format";
import { casesOf } from "../lib/report";
import { CopyButton, Scroll } from "./basics";

interface Request {
  request: string;
  answer: string | null;
  expected: string | null;
}

interface Proof {
  requests?: Request[];
  script?: string;
  seen?: number;
}

export function Defect({ report, finding }: { report: Report; finding: Finding }) {
  const {
    requests = [],
    script,
    seen,
  } = (casesOf(report, finding.signature, finding.anomaly)?.examples[0] ?? {}) as Proof;
  const crash = finding.chain.find((link) => typeof link.node === "number");
  return (
    <article class="defect" data-testid="defect">
      <h3>{finding.why}</h3>
      {requests.length > 0 && (
        <Scroll>
          <table>
            <thead>
              <tr>
                <th scope="col">Step</th>
                <th scope="col">Request</th>
                <th scope="col">Answer</th>
              </tr>
            </thead>
            <tbody>
              {requests.map(({ request, answer, expected }, at) => (
                <tr key={`${at} ${request}`}>
                  <td>{at + 1}</td>
                  <td>{request}</td>
                  <td>
                    {answer}
                    {expected !== null && <b class="defect-expected">Expected: {expected}</b>}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </Scroll>
      )}
      {seen !== undefined && <p>Perjury saw it {plural(seen, "time")}, counting its repetitions.</p>}
      {crash && <p>{crash.text}</p>}
      {crash?.line && (
        <pre class="source" tabIndex={0} aria-label="The last lines of its log">
          {crash.line}
        </pre>
      )}
      {script !== undefined && (
        <details>
          <summary>A Python script that reproduces it without Perjury</summary>
          <CopyButton text={() => script}>Copy the script</CopyButton>
          <pre class="source" tabIndex={0}>
            {script}
          </pre>
        </details>
      )}
    </article>
  );
}

export function Defects({ report }: { report: Report }) {
  const findings = report.findings ?? [];
  if (findings.length === 0) return <p class="quiet">No defect was confirmed.</p>;
  return (
    <>
      <p class="quiet">Each sequence begins with new topics. T is the time of its first step.</p>
      {findings.map((finding) => (
        <Defect key={finding.signature} report={report} finding={finding} />
      ))}
    </>
  );
}

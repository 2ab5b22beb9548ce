// Who is at fault for a finding, and what shows it.

import type { Finding, Report } from "../api/types";
import { stopped } from "../lib/format";
import { testimonyOf } from "../lib/report";
import { Line, Prose } from "./basics";

export function AtFault({ report, finding }: { report: Report; finding: Finding | undefined }) {
  const blame = finding && testimonyOf(report, finding).at_fault;
  if (blame === undefined) return null;
  const who = blame.party === "client" ? `client, ${blame.library}` : (blame.party ?? "client or the broker");
  return (
    <Line label="At fault">
      <b>The {who}</b>: <Prose text={stopped(blame.evidence)} />
    </Line>
  );
}

// Who is at fault for the worst finding, and what shows it.

import type { Report } from "../api/types";
import { Prose } from "./basics";

interface Blame {
  party: string | null;
  library: string;
  evidence: string;
}

export function AtFault({ report }: { report: Report }) {
  const finding = report.findings?.[0];
  if (finding === undefined) return null;
  const own = report.anomalies[finding.anomaly]?.examples.find(
    (one) => (one["finding"] ?? finding.signature) === finding.signature,
  );
  const blame = (own?.["harm"] as { at_fault?: Blame } | undefined)?.at_fault;
  if (blame === undefined) return null;
  const who = blame.party === "client" ? `client, ${blame.library}` : (blame.party ?? "client or the broker");
  return (
    <p class="quiet" data-testid="at-fault">
      <strong>At fault: the {who}.</strong> <Prose text={`${blame.party ? "Evidence: " : ""}${blame.evidence}.`} />
    </p>
  );
}

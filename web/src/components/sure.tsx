// How certain the verdict is: what was checked, what was abandoned, and by which program.

import type { Report } from "../api/types";
import { integer, plural, stopped } from "../lib/format";
import { object } from "../lib/json";
import { Prose, Shape } from "./basics";
import { useRun } from "./run-context";

export function HowSure({ report }: { report: Report }) {
  const { detail } = useRun();
  const versions = object(detail.header?.["versions"]);
  const analyses = Object.entries(report.analyses);
  const by = (verdict: string) => analyses.filter(([, v]) => v === verdict);
  const { confidence, calibration, reason_details: reasons } = report;
  const chances = Object.entries(calibration?.chances ?? {});
  return (
    <>
      <dl class="entry-facts">
        {confidence?.statement && <Row name="Confidence">{stopped(confidence.statement)}</Row>}
        <Row name="Coverage">{coverageLine(report)}</Row>
        <Row name="Analyses">
          {plural(analyses.length, "analysis", "analyses")}: {integer(by("valid").length)} found nothing prohibited,{" "}
          {integer(by("invalid").length)} found a violation, {integer(by("unknown").length)} could not decide.
        </Row>
        {reasons.length > 0 && (
          <Row name="Not decided">
            <ul>
              {reasons.map((r) => (
                <li key={r.code}>
                  <code>{r.code}</code> <Prose text={r.message} />
                </li>
              ))}
            </ul>
          </Row>
        )}
        {calibration && (
          <Row name="Recall">
            {calibration.statement}
            {chances.length > 0 && (
              <ul>
                {chances.map(([bug, chance]) => (
                  <li key={bug}>
                    <span class="mono">{bug}</span>: found with a probability of {chance.toFixed(2)}
                  </li>
                ))}
              </ul>
            )}
          </Row>
        )}
        <Row name="Checked against">
          contract {report.contract.name}, model {report.model}
          {Object.entries(versions).map(([name, version]) => (
            <span key={name}>
              {" "}
              · {name} {typeof version === "string" ? version : JSON.stringify(version)}
            </span>
          ))}
        </Row>
      </dl>
      <details class="analyses">
        <summary>Results of all analyses</summary>
        <ul>
          {analyses.map(([name, verdict]) => (
            <li key={name} class={`verdict-${verdict}`}>
              <Shape kind={verdict} size={12} /> <span class="mono">{name}</span>{" "}
              <span class="visually-hidden">{verdict}</span>
            </li>
          ))}
        </ul>
      </details>
    </>
  );
}

function Row({ name, children }: { name: string; children: preact.ComponentChildren }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}

function coverageLine({ coverage: c }: Report): string {
  const faults =
    c.faults_asked.length === 0 && c.faults_injected === 0
      ? "No faults were planned"
      : `${integer(c.faults_witnessed)} of ${plural(c.faults_injected, "fault")} seen to take effect (${c.faults_asked.join(", ")}), ${plural(c.leader_kills, "leader kill")}`;
  const during =
    c.faults_injected === 0
      ? ""
      : `; ${plural(c.ok_sends_during_faults, "ok send")} and ${plural(c.ok_polls_during_faults, "ok poll")} during faults`;
  const final = {
    completed: "final reads completed",
    incomplete: "final reads did not complete",
    absent: "no final reads",
  }[c.final_read];
  return `${faults}${during}; ${final ?? c.final_read}.`;
}

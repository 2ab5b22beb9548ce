// The top of a report: the verdict, what happened to the records, for how long writes stalled, and what would have helped.

import type { Report } from "../api/types";
import { capital } from "../lib/format";
import { kindOf } from "../lib/ledger";
import { leadOf, reasonOf, testimonyOf } from "../lib/report";
import { AtFault } from "./at-fault";
import { Line, Prose, Shape } from "./basics";
import { AdviceLines } from "./upstream";

interface HeadlineProps {
  kind: string;
  word: string;
  text: string;
}

export function Headline({ kind, word, text }: HeadlineProps) {
  return (
    <h1 class="hero-line" data-testid="verdict">
      <span class={`hero-verdict verdict-${kind}`}>
        <Shape kind={kind} size={22} />
        {word}
      </span>
      <span class="hero-lead">
        <Prose text={text} />
      </span>
    </h1>
  );
}

/** What to do about a violation that no setting would have prevented. */
function reportTo(report: Report): string | undefined {
  const finding = report.findings?.[0];
  const party = finding && testimonyOf(report, finding).at_fault?.party;
  if (party !== "broker" && party !== "client") return undefined;
  return `Report the bug to the ${party}’s authors, with the evidence of this run.`;
}

export function Answer({ report, verdict }: { report: Report; verdict: string }) {
  const [first = "", ...rest] = leadOf(report);
  const { availability, remedy, tone } = report.answer ?? {};
  const reason = reasonOf(report).find((text) => rest.includes(text));
  return (
    <>
      <Headline kind={kindOf(verdict)} word={capital(verdict)} text={first} />
      <dl class={`answer lines tone-${tone}`} data-testid="answer">
        <Line label={report.verdict === "invalid" ? "Violation" : "Undecided"}>{reason}</Line>
        <AtFault report={report} finding={report.findings?.[0]} />
        <AdviceLines text={remedy ?? reportTo(report)} />
        <Line label="Records">{rest.filter((text) => text !== reason).join(" ")}</Line>
        <Line label="Writes">{availability}</Line>
      </dl>
    </>
  );
}

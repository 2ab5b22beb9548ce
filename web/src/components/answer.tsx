// The top of a report: the verdict, what happened to the records, for how long writes stalled, and what would have helped.

import type { Report } from "../api/types";
import { capital } from "../lib/format";
import { lookOf } from "../lib/ledger";
import { leadOf, reasonOf } from "../lib/report";
import { Prose, Shape } from "./basics";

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

export function Answer({ report }: { report: Report }) {
  const { kind, word } = lookOf(report.verdict, report.ledger);
  const [first = "", ...rest] = leadOf(report);
  const { availability, remedy, tone } = report.answer ?? {};
  const reason = reasonOf(report).find((text) => rest.includes(text));
  const more = [...rest, remedy, availability].filter((text) => text !== undefined && text !== reason);
  return (
    <>
      <Headline kind={kind} word={capital(word)} text={first} />
      {(more.length > 0 || reason !== undefined) && (
        <p class={`answer tone-${tone}`} data-testid="answer">
          {reason !== undefined && (
            <strong>
              <Prose text={reason} />{" "}
            </strong>
          )}
          <Prose text={more.join(" ")} />
        </p>
      )}
    </>
  );
}

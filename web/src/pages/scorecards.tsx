// Scorecards in one file.

import { useEffect } from "preact/hooks";
import type { Scorecard } from "../api/types";
import { VerdictBadge } from "../components/basics";
import { Frame } from "../components/frame";
import { Grounds, Scorecards } from "../components/scorecard";

export function ScorecardsPage({ cards }: { cards: Scorecard[] }) {
  const title = cards.map((card) => card.cluster).join(" beside ");
  useEffect(() => {
    document.title = `${title} · Scorecard · Perjury`;
  }, [title]);
  return (
    <Frame>
      <div class="report audit">
        <h1 class="page-title">Audit of {title}</h1>
        {cards.map((card) => (
          <p key={card.id} class={`answer conclusion tone-${card.tone}`} data-testid="conclusion">
            <VerdictBadge verdict={card.verdict_in_words} /> {cards.length > 1 && `${card.cluster}: `}
            {card.answer}
          </p>
        ))}
        <Scorecards cards={cards} />
        {cards.map((card) => (
          <Grounds key={card.id} card={card} />
        ))}
      </div>
    </Frame>
  );
}

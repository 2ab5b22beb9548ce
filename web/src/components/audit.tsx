// The scorecard of a campaign that is an audit, and another one beside it.

import { service } from "../api/client";
import type { Scorecard } from "../api/types";
import { asked, go, path } from "../lib/state";
import { useFetch } from "../lib/use-fetch";
import { Problem } from "./basics";
import { Scorecards } from "./scorecard";

/** Among how many of the newest campaigns audits are offered for comparison. */
const OFFERED = 200;

export function AuditResult({ card }: { card: Scorecard }) {
  const beside = new URLSearchParams(asked.value).get("beside");
  const all = useFetch("audits", (s) => service.campaigns({ limit: OFFERED }, s));
  const other = useFetch(beside, (s) => service.campaign(beside ?? "", s));
  const others = (all.data?.items ?? []).filter((c) => c.audit && c.id !== card.id);
  const second = other.data?.id === beside ? other.data?.scorecard : undefined;
  const file = `/api/v1/campaigns/${encodeURIComponent(card.id)}/scorecard`;
  const choose = (id: string) => go(id === "" ? path.value : `${path.value}?beside=${encodeURIComponent(id)}`);
  return (
    <div class="audit">
      <Scorecards cards={second ? [card, second] : [card]} linked />
      <p class="take-tools">
        <a class="button" href={file} download>
          Download the scorecard
        </a>
        <a class="button" href={`${file}?markdown=true`} download>
          As Markdown
        </a>
      </p>
      {other.error && <Problem error={other.error} />}
      {others.length > 0 && (
        <label>
          Compare with{" "}
          <select value={beside ?? ""} onChange={(e) => choose(e.currentTarget.value)}>
            <option value="">no other audit</option>
            {others.map((c) => (
              <option key={c.id} value={c.id}>
                {c.id}
              </option>
            ))}
          </select>
        </label>
      )}
    </div>
  );
}

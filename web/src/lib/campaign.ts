// A campaign's progress.

import type { CampaignColumn, CampaignDetail, CampaignOverview, CampaignSummary } from "../api/types";
import { kindOf } from "./ledger";

const PARTS = ["invalid", "unknown", "warning", "valid", "running", "interrupted", "cancelled", "queued"] as const;
type Part = (typeof PARTS)[number];

/** The verdicts of a campaign's runs in words, by their position. */
export function verdictsOf(overview: CampaignOverview | undefined): Map<number, string | null | undefined> {
  const cells = overview?.settings.flatMap((setting) => setting.cells) ?? [];
  return new Map(cells.flatMap((cell) => (cell ? [[cell.run, cell.verdict_in_words] as const] : [])));
}

/** Counts of runs: finished ones by verdict, the others by state. */
export function parts(
  campaign: CampaignSummary | (Pick<CampaignDetail, "runs"> & { overview?: CampaignOverview }),
): [Part, number][] {
  const counts = new Map<Part, number>();
  const add = (part: Part, n = 1) => counts.set(part, (counts.get(part) ?? 0) + n);
  if ("runs" in campaign) {
    const verdicts = verdictsOf(campaign.overview);
    for (const run of campaign.runs) {
      if (run.state !== "done") add(run.state);
      else if (kindOf(verdicts.get(run.index) ?? "") === "warning") add("warning");
      else add(run.verdict === "valid" || run.verdict === "invalid" ? run.verdict : "unknown");
    }
  } else {
    const n = campaign.counts;
    for (const part of PARTS) if (part !== "warning") add(part, n[part]);
    // An interrupted run may have a verdict too, and one that is done may have none: each counts once.
    const judged = n.invalid + n.unknown + n.valid;
    add("interrupted", -Math.min(n.interrupted, Math.max(0, judged - n.done)));
    add("unknown", Math.max(0, n.done - judged));
  }
  return PARTS.flatMap((part): [Part, number][] => {
    const n = counts.get(part) ?? 0;
    return n > 0 ? [[part, n]] : [];
  });
}

/** What all settings have in common, and the rest of each one's name. */
export function settingNames(settings: string[]): { common: string; names: string[] } {
  const [first = ""] = settings;
  const cut = first.indexOf(" · ");
  const common = cut === -1 ? "" : first.slice(0, cut + 3);
  if (common === "" || !settings.every((s) => s.startsWith(common))) return { common: "", names: settings };
  return { common: common.slice(0, -3), names: settings.map((s) => s.slice(common.length)) };
}

/** "seed 7", and "seed 7, repeat 2" where the seed is used again. */
export const columnName = (c: CampaignColumn): string =>
  c.repeat === 1 ? `seed ${c.seed}` : `seed ${c.seed}, repeat ${c.repeat}`;

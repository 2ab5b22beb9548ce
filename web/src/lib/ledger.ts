// Reading a ledger: whether records came to harm, and at which offsets.

import type { LedgerSum, OffsetRanges, RunLedger } from "../api/types";
import { integer, plural } from "./format";

type Harmed = Pick<RunLedger, "lost" | "duplicated"> | null | undefined;

/** "loss", "duplicates" or both; null if there is neither, or no ledger. */
export function harmOf(ledger: Harmed): string | null {
  const kinds = [ledger?.lost ? "loss" : null, ledger?.duplicated ? "duplicates" : null].filter((k) => k !== null);
  return kinds.length === 0 ? null : kinds.join(" and ");
}

/** The shape and colour of a verdict, and its words. A valid run that lost or duplicated records is a warning. */
export function lookOf(verdict: string, ledger: Harmed): { kind: string; word: string } {
  const harm = verdict === "valid" ? harmOf(ledger) : null;
  return harm === null ? { kind: verdict, word: verdict } : { kind: "warning", word: `valid, with ${harm}` };
}

/** "3,512 lost", "20 duplicated". */
export const damageOf = (ledger: Harmed): string[] =>
  (["lost", "duplicated"] as const).flatMap((fate) => (ledger?.[fate] ? `${integer(ledger[fate])} ${fate}` : []));

/** What the ledgers of several runs add up to, as a sentence; empty if none has a ledger. */
export function sumText({ runs, runs_with_loss, runs_with_duplicates, records }: LedgerSum): string {
  if (runs === 0) return "";
  const damage = [
    records.lost > 0 && `${integer(records.lost)} lost in ${plural(runs_with_loss, "run")}`,
    records.duplicated > 0 && `${integer(records.duplicated)} duplicated in ${plural(runs_with_duplicates, "run")}`,
  ].filter((part) => part !== false);
  const parts = [
    ...(damage.length === 0 ? ["none found lost or duplicated"] : damage),
    ...(records.undetermined > 0 ? [`${integer(records.undetermined)} undetermined`] : []),
  ];
  return `${plural(records.acknowledged, "acknowledged record")} in ${plural(runs, "run")}: ${parts.join(", ")}.`;
}

/** "offset 7", "offsets 118–120, 300 and 4 more ranges"; empty without offsets. */
export function offsetsText({ ranges, more }: OffsetRanges, most = 3): string {
  const [first] = ranges;
  if (first === undefined) return "";
  const listed = ranges.slice(0, most).map(([from, to]) => (from === to ? `${from}` : `${from}–${to}`));
  const rest = ranges.length - listed.length + more;
  const noun = ranges.length === 1 && first[0] === first[1] ? "offset" : "offsets";
  return `${noun} ${listed.join(", ")}${rest > 0 ? ` and ${plural(rest, "more range")}` : ""}`;
}

/** Whether the offset is in one of the listed ranges. */
export const holds = ({ ranges }: OffsetRanges, offset: number): boolean =>
  ranges.some(([from, to]) => from <= offset && offset <= to);

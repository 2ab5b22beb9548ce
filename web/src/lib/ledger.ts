// Reading a ledger: whether records came to harm, and at which offsets.

import type { LedgerSum, OffsetRanges, RunLedger } from "../api/types";
import { integer, plural } from "./format";

type Harmed = Partial<Pick<RunLedger, "lost" | "duplicated">> | null | undefined;

/** Whether records were lost or duplicated. */
export const isHarmed = (ledger: Harmed): boolean => Boolean(ledger?.lost || ledger?.duplicated);

/** The shape and colour of a verdict in words. One that qualifies "valid", as "valid, with loss" does, is a warning. */
export const kindOf = (verdict: string): string => (verdict.startsWith("valid,") ? "warning" : verdict);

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

// Reading a window of a key's log: its observers, its offsets, and the state of each.

import type { FateOffsets, LogRow, LogSeen, LogView } from "../api/types";
import { holds } from "./ledger";
import { show } from "./operation";

const COLUMNS_MAX = 10;

/** The most informative observers: those that took part in the final reads come first. */
export function columns(view: Pick<LogView, "rows" | "observers">): (number | string)[] {
  const final = new Set(view.rows.flatMap((r) => r.reads.filter((s) => s.final).map((s) => s.process)));
  const ranked = [...view.observers].sort((a, b) => Number(final.has(b)) - Number(final.has(a)));
  const kept = new Set(ranked.slice(0, COLUMNS_MAX));
  return view.observers.filter((o) => kept.has(o));
}

/** An offset that nobody observed. */
export const nothing = (offset: number): LogRow => ({ offset, writes: [], reads: [], hidden_reads: 0 });

/** All offsets of the window, including unobserved ones, up to the highest that anyone saw. */
export function rows(view: LogView): LogRow[] {
  const byOffset = new Map(view.rows.map((r) => [r.offset, r]));
  const last = Math.min(view.to, view.highest ?? view.to);
  const all: LogRow[] = [];
  for (let offset = view.from; offset <= last; offset++) all.push(byOffset.get(offset) ?? nothing(offset));
  return all;
}

export type RowState = "lost" | "vanished" | "removed" | "undetermined" | "conflict" | "duplicate" | "hole" | "read";

const valuesOf = (row: LogRow): Set<string> => new Set([...row.writes, ...row.reads].map((s) => show(s.value)));

/** Values that appear at more than one of these offsets. */
export function repeated(all: LogRow[]): Set<string> {
  const seen = new Set<string>();
  const twice = new Set<string>();
  for (const row of all) {
    for (const value of valuesOf(row)) (seen.has(value) ? twice : seen).add(value);
  }
  return twice;
}

/**
 * The state of an offset: several values, a value that also appears elsewhere, acknowledged and unread, lost after it
 * was read, nothing at all, or correct. `fates` are the ledger's, which knows more than this window.
 */
export function stateOf(row: LogRow, twice: Set<string> = new Set(), fates?: FateOffsets): RowState {
  const values = valuesOf(row);
  const is = (fate: keyof FateOffsets) => fates !== undefined && holds(fates[fate], row.offset);
  const isRead = row.reads.some((r) => r.type === "ok");
  if (values.size > 1) return "conflict";
  if (is("lost")) return isRead ? "vanished" : "lost";
  if (is("duplicated") || [...values].some((v) => twice.has(v))) return "duplicate";
  if (is("removed")) return "removed";
  if (isRead) return "read";
  if (is("undetermined")) return "undetermined";
  return row.writes.some((w) => w.type === "ok") ? "lost" : "hole";
}

/** Whether this write of the row was acknowledged and is gone. Of several at one offset, the final read shows which stayed. */
export function isLost(write: LogSeen, row: LogRow, state: RowState, fates?: FateOffsets): boolean {
  if (write.type !== "ok") return false;
  if (state !== "conflict") return state === "lost" || state === "vanished";
  const has = (reads: LogSeen[]) => reads.some((r) => show(r.value) === show(write.value));
  if (fates === undefined) return !has(row.reads);
  const final = row.reads.filter((r) => r.final);
  return holds(fates.lost, row.offset) && !has(final.length > 0 ? final : row.reads);
}

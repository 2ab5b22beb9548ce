// What leaves with a run: one choice, which every export and share link of its page obeys.

import { signal } from "@preact/signals";
import type { Params } from "../api/client";

export interface Privacy {
  /** What gets pseudonyms even if Perjury generated it, or it is included. */
  redact: string[];
  /** Whether the user's records and names, command lines, the output of programs and all properties are included. */
  includesPrivate: boolean;
}

/** By run, since a reader agrees only to what that run's preview showed. */
const chosen = signal<Record<string, Privacy>>({});

export const privacyOf = (id: string): Privacy => chosen.value[id] ?? { redact: [], includesPrivate: false };

export function choose(id: string, change: Partial<Privacy>): void {
  chosen.value = { ...chosen.value, [id]: { ...privacyOf(id), ...change } };
}

/** The choice as the parameters of an export. */
export function privacyParams(id: string): Params {
  const { redact, includesPrivate } = privacyOf(id);
  return { redact: redact.join() || null, include_private: includesPrivate ? "true" : null };
}

// What a report says of its recorder's guarantees.

import type { ClaimReport, ClaimSource } from "../api/types";

/** Claims that hold, or do not, for the same reason. */
export interface ClaimGroup {
  title: string;
  claims: ClaimReport[];
}

const TITLES: [holds: boolean, source: ClaimSource, title: string][] = [
  [true, "option", "Assumed with --assume"],
  [true, "header", "Stated by the recorder"],
  [true, "format", "Implied by the format"],
  [false, "option", "Withdrawn with --assume"],
  [false, "header", "Denied by the recorder"],
  [false, "rows", "Refuted by the history"],
  [false, "format", "Not claimed"],
];

/** The claims by who says so; those that hold come first. */
export const claimGroups = (all: ClaimReport[]): ClaimGroup[] =>
  TITLES.map(([holds, source, title]) => ({
    title,
    claims: all.filter((c) => c.holds === holds && c.source === source),
  })).filter(({ claims }) => claims.length > 0);

/** What would settle an open verdict, as prose; null if no claim would. */
export function settlement(all: ClaimReport[]): string | null {
  const missing = all.filter((c) => c.would_settle === true);
  if (missing.length === 0) return null;
  const names = missing.map((c) => c.claim).join(",");
  return `If you know that ${missing.map((c) => c.meaning).join(", and that ")}, check again with \`--assume ${names}\`.`;
}

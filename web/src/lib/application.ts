// Reading the report of an application, whose faults are crash points.

import type { Finding, Report } from "../api/types";

export const isOfApplication = (report: Report | null | undefined): boolean => report?.model === "application";

export interface CrashPoint {
  name: string;
  verdict: string;
  /** What happened to the application, and what became of its records. */
  when: string;
  result: string;
  trial: number;
}

const RANK: Record<string, number> = { invalid: 0, unknown: 1, valid: 2 };

/** Those that broke a promise come first, then the undecided ones. */
export function crashPoints({ availability, analyses }: Pick<Report, "availability" | "analyses">): CrashPoint[] {
  const all = availability.faults.map(({ f, target = "", why = "", fault }) => ({
    name: f,
    verdict: analyses[f] ?? "unknown",
    when: target,
    result: why,
    trial: fault,
  }));
  return all.toSorted((a, b) => (RANK[a.verdict] ?? 1) - (RANK[b.verdict] ?? 1));
}

/** How a crash point broke the promise: a finding for each anomaly. */
export function findingsAt({ anomalies }: Pick<Report, "anomalies">, point: string): Finding[] {
  return Object.values(anomalies).flatMap(({ examples }) => {
    const points = (examples[0] as { points?: Record<string, Finding> } | undefined)?.points;
    return points?.[point] ?? [];
  });
}

/** Whose log a directory of the run holds: a broker's, or the application's output in one trial. */
export const loggerOf = (node: string): string =>
  node.startsWith("trial-") ? node.replace("-", " ") : `broker ${node}`;

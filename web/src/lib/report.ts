// What pages derive from a report besides its fields.

import type { Anomaly, Example, Finding, Judgement, Json, Report } from "../api/types";

/** An anomaly with its name. */
export type Found = Anomaly & { name: string };

const SEVERITY: Record<Judgement, number> = { violation: 0, unspecified: 1, allowed: 2 };

/** The anomalies of a report, the worst first, in the report's own order; an older report gives none. */
export function ranked(report: Report): Found[] {
  const place = (a: Found) => (report.worst_first ?? []).indexOf(a.name);
  return Object.entries(report.anomalies)
    .map(([name, anomaly]) => ({ name, ...anomaly }))
    .sort((a, b) => SEVERITY[a.judgement] - SEVERITY[b.judgement] || place(a) - place(b) || b.count - a.count);
}

/** The findings whose cause is proved. */
export const provedIn = (report: Report): Finding[] => (report.findings ?? []).filter((f) => f.cause !== undefined);

const EXAMPLE_FIELDS = new Set(["sentence", "key", "offset", "value", "ops", "fault"]);

/** The fields of an example that only its kind of anomaly has. */
export const fieldsOf = (example: Example): [string, Json][] =>
  Object.entries(example).filter((field): field is [string, Json] => !EXAMPLE_FIELDS.has(field[0]) && field[1] != null);

/** The headline without the verdict, split at its middle dots, with the first part capitalised. */
export function headlineParts(headline: string): string[] {
  const parts = headline
    .split(" · ")
    .map((p) => p.trim())
    .filter((p) => p !== "");
  const [lead, ...rest] = /^(invalid|valid|unknown)$/i.test(parts[0] ?? "") ? parts.slice(1) : parts;
  return lead === undefined ? [] : [lead.charAt(0).toUpperCase() + lead.slice(1), ...rest];
}

/** Cases that most likely have one cause: on the same topic-partition, next to the same fault. */
export interface Fold {
  /** Positions of the cases among the examples; the first represents all. */
  members: number[];
  label: string;
}

export function foldsOf(examples: Example[]): Fold[] {
  const folds = new Map<string, Fold>();
  examples.forEach((e, i) => {
    // A case that names neither a position nor a fault cannot be grouped.
    const alike = e.key === undefined && e.fault === undefined ? `alone ${i}` : `${e.key} ${e.fault}`;
    const where = e.key === undefined ? "" : `on ${e.key}`;
    const when = e.fault === undefined ? "" : `next to fault ${e.fault}`;
    const fold = folds.get(alike) ?? { members: [], label: [where, when].filter(Boolean).join(", ") };
    fold.members.push(i);
    folds.set(alike, fold);
  });
  return [...folds.values()];
}

/** The case that is open on the page, else the first of the worst anomaly. */
export function currentCase(
  report: Report,
  open: { name: string; example: number } | null,
): { anomaly: Found; example: Example } | null {
  const anomalies = ranked(report);
  const anomaly = anomalies.find((a) => a.name === open?.name) ?? anomalies[0];
  const example = anomaly?.examples[anomaly.name === open?.name ? open.example : 0];
  return anomaly && example ? { anomaly, example } : null;
}

/** All examples in the order of the page, for stepping through them. */
export const steps = (report: Report): { name: string; example: number }[] =>
  ranked(report).flatMap((a) => a.examples.map((_, example) => ({ name: a.name, example })));

/** The step before or after the one that is open. */
export function step(
  report: Report,
  current: { name: string; example: number } | null,
  by: 1 | -1,
): { name: string; example: number } | null {
  const all = steps(report);
  const at = current === null ? -1 : all.findIndex((s) => s.name === current.name && s.example === current.example);
  if (at === -1) return (by === 1 ? all[0] : all.at(-1)) ?? null;
  return all[(at + by + all.length) % all.length] ?? null;
}

// What pages derive from a report besides its fields.

import type { Anomaly, Example, Finding, Harm, Judgement, Json, Report, RunSummary } from "../api/types";
import { capital, plural, stopped } from "./format";
import { isHarmed, offsetsText } from "./ledger";

/** An anomaly with its name. */
export type Found = Anomaly & { name: string };

const SEVERITY: Record<Judgement, number> = { violation: 0, unspecified: 1, allowed: 2 };

/** Anomalies and observations, the worst first, in the report's own order. */
function everything(report: Report): Found[] {
  const place = (a: Found) => (report.worst_first ?? []).indexOf(a.name);
  return Object.entries(report.anomalies)
    .map(([name, anomaly]) => ({ name, ...anomaly }))
    .sort((a, b) => SEVERITY[a.judgement] - SEVERITY[b.judgement] || place(a) - place(b));
}

/** What a contract prohibits is an anomaly, however harmless it is. */
const isObservation = (a: Anomaly): boolean => a.harmless === true && a.judgement !== "violation";

/** The anomalies of a report, the worst first. */
export const ranked = (report: Report): Found[] => everything(report).filter((a) => !isObservation(a));

/** What correct clusters show too, and what harms nobody. */
export const observations = (report: Report): Found[] => everything(report).filter(isObservation);

/** An anomaly with those that follow from the same cause. */
export interface Told {
  anomaly: Found;
  consequences: Found[];
}

/** Every anomaly once: as a finding or a violation of its own, as a consequence of one, or among the others. */
export function toldOnce(report: Report): { findings: Told[]; others: Found[] } {
  const all = ranked(report);
  const findings = report.findings ?? [];
  const leads = (a: Found) => findings.some((f) => f.anomaly === a.name);
  const causeOf = (a: Found) =>
    leads(a) ? undefined : findings.find((f) => f.explains?.includes(a.name) && all.some((b) => b.name === f.anomaly));
  const own = all.filter((a) => causeOf(a) === undefined);
  const matters = (a: Found) => leads(a) || a.judgement === "violation";
  return {
    findings: own
      .filter(matters)
      .map((anomaly) => ({ anomaly, consequences: all.filter((a) => causeOf(a)?.anomaly === anomaly.name) })),
    others: own.filter((a) => !matters(a)),
  };
}

/** How many topic-partitions a sentence names. */
const PLACES_MAX = 4;

/** Where all cases of an anomaly are, as a sentence; empty if the report does not say. */
export function placesText({ places = [] }: Anomaly): string {
  const named = places.slice(0, PLACES_MAX).map(({ key, count, offsets }) => {
    const at = offsetsText(offsets, 2);
    return `${plural(count, "case")} on ${key}${at === "" ? "" : ` (${at})`}`;
  });
  const rest = places.slice(PLACES_MAX);
  const cases = rest.reduce((sum, place) => sum + place.count, 0);
  if (rest.length > 0) named.push(`${plural(cases, "case")} on ${plural(rest.length, "more topic-partition")}`);
  return named.length === 0 ? "" : `${named.join("; ")}.`;
}

/** The findings whose cause is proved. */
export const provedIn = (report: Report): Finding[] => (report.findings ?? []).filter((f) => f.cause !== undefined);

/** The worst finding, if its cause is proved. The proof of another one says nothing about it. */
export const provedFirst = (report: Report): Finding | undefined =>
  provedIn(report).find((f) => f === report.findings?.[0]);

/** The cases of a finding's own anomaly, which other findings may share. */
export function casesOf(report: Report, signature: string, name: string): Anomaly | undefined {
  const whole = report.anomalies[name];
  if (!whole?.examples.some((e) => e.finding !== undefined)) return whole;
  const examples = whole.examples.filter((e) => e.finding === signature);
  return { ...whole, examples, places: examples[0]?.harm?.places ?? [] };
}

/** What a finding did, and what the captured traffic and the brokers' disks say about it. Its first example carries that. */
export function testimonyOf(report: Report, { signature, anomaly }: Finding): Partial<Harm> {
  return casesOf(report, signature, anomaly)?.examples[0]?.harm ?? {};
}

const EXAMPLE_FIELDS = new Set(["sentence", "key", "offset", "value", "ops", "fault", "harm"]);

/** The fields of an example that only its kind of anomaly has. */
export const fieldsOf = (example: Example): [string, Json][] =>
  Object.entries(example).filter((field): field is [string, Json] => !EXAMPLE_FIELDS.has(field[0]) && field[1] != null);

/** The headline without the verdict, split at its middle dots, with the first part capitalised. */
export function headlineParts(headline: string): string[] {
  const parts = headline
    .split(" · ")
    .map((p) => p.trim())
    .filter((p) => p !== "");
  const [lead, ...rest] = /^(invalid|valid(, with .*)?|unknown)$/i.test(parts[0] ?? "") ? parts.slice(1) : parts;
  return lead === undefined ? [] : [capital(lead), ...rest];
}

/** Whether a part of a headline only repeats the ledger. */
export const isOfLedger = (part: string): boolean => /^[\d,]+ acknowledged records? (lost|duplicated)(,|$)/.test(part);

/** What broke, or why there is no verdict, as a sentence. A valid run has nothing to add to its answer. */
export function reasonOf({ verdict, headline }: Report | RunSummary): string[] {
  const parts = verdict === "valid" ? [] : headlineParts(headline ?? "");
  const lead = verdict === "unknown" ? parts.find((part) => !isOfLedger(part)) : parts[0];
  return lead === undefined ? [] : [stopped(capital(lead))];
}

/**
 * The first sentences about a run. The answer leads, unless it reports no harm next to "Invalid" or "Unknown":
 * that would read like a pass.
 */
export function leadOf(run: Report | RunSummary): string[] {
  const records = run.answer?.records;
  if (!records) return headlineParts(run.headline ?? "").slice(0, 1);
  const answer = records.split(/(?<=\.) (?=[A-Z\d])/);
  // The answer about an application begins with its headline.
  const why = reasonOf(run).filter((text) => !records.startsWith(text));
  return run.verdict !== "valid" && !isHarmed(run.ledger) ? [...why, ...answer] : [...answer, ...why];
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
  const anomaly = everything(report).find((a) => a.name === open?.name) ?? ranked(report)[0];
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

// The facts of a report's first screen: the promise, the fault, the extent, and how much proves the verdict.

import type { Report } from "../api/types";
import { crashPoints, isOfApplication } from "./application";
import { integer, plural, stopped } from "./format";
import { currentCase, headlineParts, isOfLedger, provedFirst } from "./report";
import { isOfSides } from "./sides";
import { brokers } from "./words";

export interface Fact {
  name: string;
  value: string;
  note: string;
}

export function factsOf(report: Report): Fact[] {
  if (isOfApplication(report) || isOfSides(report)) return ofApplication(report);
  if (report.model === "protocol") return [{ name: "Tried", value: report.story[0]?.text ?? "", note: "" }];
  return [promise(report), fault(report), extent(report), proof(report)].filter((fact) => fact !== null);
}

function ofApplication(report: Report): Fact[] {
  const { contract, coverage, verdict } = report;
  const kept = { invalid: "broken", valid: "kept", unknown: "not decided" }[verdict];
  const promised = { name: "Promise", value: `${kept}: ${contract.name}`, note: "" };
  if (coverage.faults_injected === 0) return [promised];
  const broken = crashPoints(report).filter((point) => point.verdict === "invalid").length;
  const reached = `${integer(coverage.faults_witnessed)} of ${integer(coverage.faults_injected)} reached`;
  const note = `the promise broke at ${broken === 0 ? "none" : integer(broken)}`;
  return [promised, { name: "Crash points", value: reached, note }];
}

/** The parts of the headline after the first, by subject. */
function clauses(report: Report): { violated: string | undefined; also: string; terms: string } {
  const [, ...rest] = headlineParts(report.headline);
  const violated = rest.find((c) => c.startsWith("violates "));
  const also = rest.find((c) => c.startsWith("also"));
  // The number of witnessed faults is shown next to the fault.
  const isOfFaults = (clause: string): boolean => /^\d[\d,]* of .*(took|take) effect/.test(clause);
  const terms = rest.filter((c) => c !== violated && c !== also && !isOfFaults(c) && !isOfLedger(c));
  return { violated: violated?.replace("violates ", ""), also: also ?? "", terms: terms.join(" · ") };
}

function promise(report: Report): Fact {
  const { violated, terms } = clauses(report);
  const value = { invalid: `broken: ${violated ?? "see the anomalies"}`, valid: "kept", unknown: "not decided" };
  // Further reasons of an unknown verdict are listed whole.
  return { name: "Promise", value: value[report.verdict], note: report.verdict === "unknown" ? "" : terms };
}

/** The fault in the proof of the worst violation; where the proof has none, the one next to its first case. */
function struck(report: Report): string | undefined {
  const worst = report.verdict === "invalid" ? currentCase(report, null) : null;
  if (worst === null) return undefined;
  const { faults } = report.availability;
  const { fault, diagram } = provedFirst(report) ?? {};
  if (fault !== undefined) return fault;
  const damaged = diagram?.events.find((event) => event.mark === "damage")?.time ?? NaN;
  if (faults.length > 0 && faults.every((f) => damaged < (f.start ?? NaN))) return "none needed";
  const near = faults.find((f) => f.fault === worst.example.fault);
  return near && (near.nodes.length === 0 ? near.f : `${near.f} on ${brokers(near.nodes)}`);
}

function fault(report: Report): Fact {
  const c = report.coverage;
  const observed = report.availability.faults.filter((f) => f.target === "observed");
  if (observed.length > 0) {
    const kinds = [...new Set(observed.map((f) => f.f))].join(", ");
    return {
      name: "Fault",
      value: struck(report) ?? kinds,
      note: `${integer(observed.length)} observed, none injected`,
    };
  }
  const asked = c.faults_asked.length === 0 ? "none asked for" : c.faults_asked.join(", ");
  const note =
    c.faults_injected === 0
      ? ""
      : `${integer(c.faults_witnessed)} of ${plural(c.faults_injected, "fault")} seen to take effect, ${plural(c.leader_kills, "leader kill")}`;
  return { name: "Fault", value: struck(report) ?? asked, note };
}

/** "on orders-0", "on 3 topic-partitions". */
const where = (keys: { key: string }[]): string =>
  keys.length === 0 ? "" : `on ${keys.length === 1 ? keys[0]?.key : plural(keys.length, "topic-partition")}`;

/** The counts of a finding's harm that say more than its number of cases: field, noun and what became of them. */
const HARMS = [
  ["inputs_processed_twice", "input", "processed twice"],
  ["aborted_records_read", "aborted record", "read"],
  ["records_duplicated", "record", "duplicated"],
] as const;

function extent(report: Report): Fact {
  const { coverage, ledger } = report;
  const worst = currentCase(report, null)?.anomaly;
  const { lost, acknowledged } = ledger ?? { lost: 0, acknowledged: 0 };
  const note = (keys: { key: string }[] = []) => [where(keys), clauses(report).also].filter(Boolean).join(" · ");
  const harm = worst?.examples[0]?.harm;
  if (lost > 0) {
    const value =
      harm?.deleted_keys_returned === lost
        ? `${plural(lost, "deleted key")} came back`
        : `${integer(lost)} of ${plural(acknowledged, "record")} lost`;
    return { name: "Extent", value, note: note(ledger?.partitions.filter((p) => p.lost > 0)) };
  }
  if (report.verdict === "invalid" && worst !== undefined) {
    const [harmed] = HARMS.flatMap(([field, noun, fate]) => {
      const count = harm?.[field] ?? 0;
      return count > 0 ? [`${plural(count, noun)} ${fate}`] : [];
    });
    const value = harmed ?? `${plural(worst.violations || worst.count, "case")} of ${worst.name}`;
    return { name: "Extent", value, note: note(worst.places) };
  }
  const during = coverage.ok_sends_during_faults + coverage.ok_polls_during_faults;
  const succeeded = coverage.faults_injected === 0 ? "" : `${integer(during)} of them succeeded during faults`;
  return { name: "Extent", value: plural(report.operations, "operation"), note: succeeded };
}

/** What decides an unknown run, by the code of its first reason. */
const NEXT: Record<string, string> = {
  "no-fault-witnessed": "run it with faults that take effect",
  "faults-not-witnessed": "run it longer, so that every fault takes effect",
  "too-few-ok-during-faults": "run it longer, with more clients",
  "no-successful-read": "run it longer",
  "no-final-read": "run it again, to its end",
  "final-read-incomplete": "run it again, with more time for the final read",
  interrupted: "run it again, to its end",
};

function proof(report: Report): Fact | null {
  const { operations, events, confidence } = report;
  const next = report.verdict === "unknown" ? NEXT[report.reasons[0] ?? ""] : undefined;
  if (next !== undefined) return { name: "Next", value: next, note: "" };
  const name = "Proof";
  if (report.verdict === "invalid") {
    const chain = provedFirst(report)?.chain;
    // A request, its retry and its response are links of one operation.
    const named = chain?.flatMap((link) => (link.process === undefined ? [] : (link.op ?? [])));
    const ops = new Set(named ?? currentCase(report, null)?.example.ops).size;
    const seen = chain?.filter((link) => link.process === undefined).length ?? 0;
    const value = `${plural(ops, "operation")}${seen > 0 ? `, ${plural(seen, "broker event")}` : ""}`;
    return {
      name,
      value,
      note: `of ${plural(operations, "operation")} in ${integer(events)} numbered events`,
    };
  }
  if (report.verdict === "unknown") return { name, value: "none", note: "too little was observed" };
  // Next to lost records, there is nothing to bound.
  const applies = (report.ledger?.lost ?? confidence?.lost) === 0;
  return confidence && applies ? { name: "Confidence", value: "", note: stopped(confidence.statement) } : null;
}

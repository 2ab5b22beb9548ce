// The four facts of a report's first screen: the promise, the fault, the extent, and how much proves the verdict.

import type { Report } from "../api/types";
import { integer, percent, plural } from "./format";
import { currentCase, headlineParts, provedIn } from "./report";

export interface Fact {
  name: string;
  value: string;
  note: string;
}

export function factsOf(report: Report): Fact[] {
  return [promise(report), fault(report), extent(report), proof(report)];
}

/** The parts of the headline after the first, by subject. */
function clauses(report: Report): { violated: string | undefined; also: string; terms: string } {
  const [, ...rest] = headlineParts(report.headline);
  const violated = rest.find((c) => c.startsWith("violates "));
  const also = rest.find((c) => c.startsWith("also "));
  // The number of witnessed faults is shown next to the fault.
  const terms = rest.filter((c) => c !== violated && c !== also && !c.includes(" witnessed"));
  return { violated: violated?.replace("violates ", ""), also: also ?? "", terms: terms.join(" · ") };
}

function promise(report: Report): Fact {
  const { violated, terms } = clauses(report);
  const value = { invalid: `broken: ${violated ?? "see the anomalies"}`, valid: "kept", unknown: "not decided" };
  // Further reasons of an unknown verdict are listed whole.
  return { name: "Promise", value: value[report.verdict], note: report.verdict === "unknown" ? "" : terms };
}

/** The fault in the proof of the worst violation, as in the headline; where no cause is proved, the one next to its first case. */
function struck(report: Report): string | undefined {
  const worst = report.verdict === "invalid" ? currentCase(report, null) : null;
  if (worst === null) return undefined;
  const chain = provedIn(report).find((f) => f.anomaly === worst.anomaly.name)?.chain;
  if (chain === undefined) {
    const own = report.availability.faults.find((f) => f.fault === worst.example.fault);
    return own && (own.nodes.length === 0 ? own.f : `${own.f} node ${own.nodes.join(", ")}`);
  }
  const promised = chain.find((link) => link.process !== undefined && link.node !== undefined)?.node;
  const faults = chain.filter((link) => link.step === "fault");
  const own = faults.find((link) => link.node === promised) ?? faults[0];
  if (own === undefined) return "none in the proof";
  return `${own.label} node ${faults.flatMap((link) => (link.op === own.op ? link.node : [])).join(", ")}`;
}

function fault(report: Report): Fact {
  const c = report.coverage;
  const asked = c.faults_asked.length === 0 ? "none asked for" : c.faults_asked.join(", ");
  const note =
    c.faults_injected === 0
      ? ""
      : `${integer(c.faults_witnessed)} of ${plural(c.faults_injected, "fault")} witnessed, ${plural(c.leader_kills, "leader kill")}`;
  return { name: "Fault", value: struck(report) ?? asked, note };
}

function extent(report: Report): Fact {
  const { counts, confidence, coverage } = report;
  const worst = currentCase(report, null)?.anomaly;
  const lost = confidence?.lost ?? 0;
  const { also } = clauses(report);
  if (report.verdict === "invalid" && worst !== undefined) {
    return lost > 0
      ? {
          name: "Extent",
          value: `${integer(lost)} of ${plural(counts.acknowledged, "acknowledged record")}`,
          note: also,
        }
      : { name: "Extent", value: `${plural(worst.violations || worst.count, "case")} of ${worst.name}`, note: also };
  }
  const during = coverage.ok_sends_during_faults + coverage.ok_polls_during_faults;
  const note = coverage.faults_injected === 0 ? "" : `${integer(during)} of them succeeded during faults`;
  return { name: "Extent", value: plural(report.operations, "operation"), note };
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

function proof(report: Report): Fact {
  const { operations, events, confidence } = report;
  const next = report.verdict === "unknown" ? NEXT[report.reasons[0] ?? ""] : undefined;
  if (next !== undefined) return { name: "Next", value: next, note: "" };
  const name = "Proof";
  if (report.verdict === "invalid") {
    const chain = provedIn(report)[0]?.chain;
    const ops =
      chain?.filter((link) => link.process !== undefined).length ?? currentCase(report, null)?.example.ops.length ?? 0;
    const seen = chain === undefined ? 0 : chain.length - ops;
    const value = `${plural(ops, "operation")}${seen > 0 ? `, ${plural(seen, "node event")}` : ""}`;
    return {
      name,
      value,
      note: `of ${plural(operations, "operation")} in ${integer(events)} numbered events`,
    };
  }
  const { per_write: write, per_kill: kill } = confidence ?? {};
  if (report.verdict !== "valid" || write === undefined)
    return { name, value: "none", note: "too little was observed" };
  const kills = kill === undefined || kill >= 1 ? "" : `; at most ${percent(kill, 1)} of leader kills lose any`;
  return { name, value: `at most 1 in ${integer(1 / write)} writes lost`, note: `at 95 % confidence${kills}` };
}

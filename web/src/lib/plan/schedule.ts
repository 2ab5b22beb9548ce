// The sentences of a plan's schedule, such as "kill leader at 3s on election for 2s", as the fields of a form.

import { parsed, valueIn, withValue } from "./edit";

export interface Scheduled {
  fault: string;
  /** The role, with its partition if it names one. */
  target: string;
  at: string;
  on: string;
  lasts: string;
  /** The fault's own settings, which the form leaves alone. */
  rest: string;
}

const SENTENCE = /^(\S+)(?: (?!at |on |for )(.+?))??(?: at (\S+))?(?: on (\S+))? for (\S+)( with .*)?$/;

/** Null if the schedule has an entry that the form cannot show. */
export function scheduleOf(toml: string): Scheduled[] | null {
  const entries = valueIn(parsed(toml), "run", "schedule") ?? [];
  if (!Array.isArray(entries)) return null;
  const rows: Scheduled[] = [];
  for (const entry of entries) {
    const parts = typeof entry === "string" ? SENTENCE.exec(entry) : null;
    if (parts === null) return null;
    const [, fault = "", target = "", at = "", on = "", lasts = "", rest = ""] = parts;
    rows.push({ fault, target, at, on, lasts, rest });
  }
  return rows;
}

const sentence = ({ fault, target, at, on, lasts, rest }: Scheduled): string =>
  [fault, target, at && `at ${at}`, on && `on ${on}`, `for ${lasts || "1s"}`].filter(Boolean).join(" ") + rest;

/** A schedule replaces the faults at random times. */
export function withSchedule(toml: string, rows: Scheduled[]): string {
  const random = ["nemesis", "target", "nemesis_interval", "fault_duration"];
  const without = random.reduce((text, key) => withValue(text, "run", key, undefined), toml);
  return withValue(without, "run", "schedule", rows.length > 0 ? rows.map(sentence) : undefined);
}

// Faults that have their own time or wait for an event: one row each.

import type { JSX } from "preact";
import { type Scheduled, scheduleOf, withSchedule } from "../lib/plan/schedule";
import { Typed } from "./typed";

const TARGETS = ["", "leader", "follower", "followers", "controller", "coordinator", "random", "all"];
const EVENTS = [
  "",
  "ack",
  "lost-ack",
  "commit",
  "end-txn",
  "lost-end-txn",
  "rebalance",
  "election",
  "isr-shrink",
  "isr-grow",
  "recovery",
];

interface Props {
  toml: string;
  change: (toml: string) => void;
  /** Those that the cluster can take. */
  faults: string[];
}

export function Schedule({ toml, change, faults }: Props): JSX.Element | null {
  const rows = scheduleOf(toml);
  if (rows === null || faults.length === 0) return null;
  const set = (next: Scheduled[]): void => change(withSchedule(toml, next));
  const fault = faults.includes("kill") ? "kill" : (faults[0] ?? "");
  const fresh = { fault, target: "leader", at: `${2 + 4 * rows.length}s`, on: "", lasts: "2s", rest: "" };
  const fields: [keyof Scheduled, string, string[]?][] = [
    ["fault", "Fault", faults],
    ["target", "Broker", TARGETS],
    ["at", "At"],
    ["on", "On the event", EVENTS],
    ["lasts", "For"],
  ];
  return (
    <>
      {rows.map((row, at) => (
        <div key={at} class="form-row scheduled" role="group" aria-label={`Fault ${at + 1}`}>
          {fields.map(([field, label, options]) => {
            const commit = (text: string): void => set(rows.with(at, { ...row, [field]: text }));
            return (
              <label key={field} class="form-field">
                <span>{label}</span>
                {options ? (
                  <select value={row[field]} onChange={(e) => commit(e.currentTarget.value)}>
                    {[...new Set([...options, row[field]])].map((name) => (
                      <option key={name} value={name}>
                        {name || "–"}
                      </option>
                    ))}
                  </select>
                ) : (
                  <Typed type="text" value={row[field]} commit={(text) => commit(text.replace(/\s/g, ""))} />
                )}
              </label>
            );
          })}
          <button type="button" class="button" onClick={() => set(rows.toSpliced(at, 1))}>
            Remove
          </button>
        </div>
      ))}
      <p>
        <button type="button" class="button" onClick={() => set([...rows, fresh])}>
          Schedule a fault
        </button>
      </p>
    </>
  );
}

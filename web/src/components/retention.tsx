// What the service keeps, and a preview of what it would delete next.

import { useState } from "preact/hooks";
import { service } from "../api/client";
import type { KeepRules, Retention } from "../api/types";
import { bytes, plural } from "../lib/format";
import { may } from "../lib/session";
import { useAction, useFetch } from "../lib/use-fetch";
import { Link, Loading, Problem } from "./basics";

/** "runs of the last 30 days, and the newest 50 of each name". */
export function kept({ days, newest }: KeepRules, each: string): string {
  const parts = [
    days === undefined ? null : `runs of the last ${plural(days, "day")}`,
    newest === undefined ? null : `the newest ${newest}${each}`,
  ].filter((p) => p !== null);
  return parts.length === 0 ? "all runs" : parts.join(", and ");
}

export function RetentionPanel({ changed }: { changed: () => void }) {
  const [shown, setShown] = useState(false);
  const { data, error, reload } = useFetch(shown ? "retention" : null, (s) => service.retention(s));
  const again = () => {
    reload();
    changed();
  };
  return (
    <details class="data-table retention" onToggle={(e) => setShown(e.currentTarget.open)}>
      <summary>Retention</summary>
      {error && <Problem error={error} retry={reload} />}
      {shown && data === null && error === null && <Loading what="the rules" />}
      {data && <Rules data={data} again={again} />}
    </details>
  );
}

function Rules({ data, again }: { data: Retention; again: () => void }) {
  const [sure, setSure] = useState(false);
  const prune = useAction(async () => {
    await service.prune();
    setSure(false);
    again();
  });
  const plans = Object.entries(data.plans);
  return (
    <>
      <p>
        {data.active
          ? `The service keeps ${kept(data.rules, " of each name")}. `
          : "No runs are deleted. To delete old ones, use `perjury serve --keep-days 30` or `--keep-newest 50`, or [keep] in a plan. "}
        {data.max_bytes === undefined
          ? "Runs with violations are never deleted. "
          : `The store takes ${bytes(data.bytes ?? 0)}. When it exceeds ${bytes(data.max_bytes)}, its oldest runs are deleted. `}
        Runs with a pin, a ticket, a decision or a share link always stay, and so do failed watches, the best examples
        of each finding, unfinished or unchecked runs and runs of active campaigns. Deleted runs still count in trends,
        findings and campaigns.
      </p>
      {plans.length > 0 && (
        <ul>
          {plans.map(([name, rules]) => (
            <li key={name}>
              of <span class="mono">{name}</span>: {kept(rules, "")}
            </li>
          ))}
        </ul>
      )}
      {data.active && (
        <p role="status">
          {data.total === 0
            ? "No run would be deleted now."
            : `${plural(data.total, "run")} will be deleted within the hour.`}
          {data.last !== null &&
            ` Last time, ${plural(data.last.gone, "run")} ${data.last.gone === 1 ? "was" : "were"} deleted.`}
        </p>
      )}
      {data.last?.problem !== undefined && <p role="alert">Last time, {data.last.problem}.</p>}
      {data.would_go.length > 0 && (
        <ul class="scroll would-go" tabIndex={0} aria-label="Runs to delete">
          {data.would_go.map((id) => (
            <li key={id}>
              <Link class="mono" href={`/runs/${id}`}>
                {id}
              </Link>
            </li>
          ))}
        </ul>
      )}
      {data.total > 0 && may("admin") && (
        <p>
          {sure ? (
            <>
              <button type="button" class="button danger" disabled={prune.busy} onClick={prune.run}>
                Delete {plural(data.total, "run")} permanently
              </button>{" "}
              <button type="button" class="button" onClick={() => setSure(false)}>
                Cancel
              </button>
            </>
          ) : (
            <button type="button" class="button" onClick={() => setSure(true)}>
              Delete them now …
            </button>
          )}
        </p>
      )}
      {prune.error && <Problem error={prune.error} />}
    </>
  );
}

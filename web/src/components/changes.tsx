// What has changed from build to build: new and returned findings, verified fixes, and builds that could not be tested.

import { useEffect, useState } from "preact/hooks";
import { service } from "../api/client";
import type { DigestEntry, ListedChange, Undelivered } from "../api/types";
import { plural } from "../lib/format";
import { remember, seenBefore } from "../lib/seen";
import { useFetch } from "../lib/use-fetch";
import { driverName } from "../lib/words";
import { Link, Problem, Prose, When } from "./basics";
import { BuildGrids } from "./build-grid";

const LABELS: Record<DigestEntry["kind"], string> = {
  back: "Regression",
  new: "New",
  untested: "Not tested",
  fixed: "Fixed",
  present: "Still present",
};

/** How many unseen changes are shown before the rest is folded away, so that the grid and the runs stay near. */
const UNFOLDED = 5;

export function Entries({ entries }: { entries: (DigestEntry & { at?: string })[] }) {
  return (
    <ul class="changes">
      {entries.map((entry) => (
        <li key={`${entry.kind} ${entry.path} ${entry.at}`} data-testid="change">
          <span class={`tag change-${entry.kind}`}>{LABELS[entry.kind]}</span>
          <div>
            <Link href={entry.path}>{entry.title}</Link>{" "}
            <span class="quiet">
              {entry.cluster && driverName(entry.cluster)}
              {entry.cluster && entry.at !== undefined && " · "}
              {entry.at !== undefined && <When at={entry.at} />}
            </span>
            <p>
              <Prose text={entry.text} />
            </p>
          </div>
        </li>
      ))}
    </ul>
  );
}

function Folded({ what, entries }: { what: string; entries: ListedChange[] }) {
  if (entries.length === 0) return null;
  return (
    <details>
      <summary>{plural(entries.length, what)}</summary>
      <Entries entries={entries} />
    </details>
  );
}

/** Without this notice, a receiver that refuses its messages looks like a quiet night. */
function UndeliveredNotice({ of: { receiver, waiting, failed, failed_in, problem } }: { of: Undelivered }) {
  return (
    <p class="notice" role="alert" data-testid="undelivered">
      The receiver of <code>--{receiver}</code> has not accepted {plural(waiting + failed, "message")}.
      {problem && ` ${waiting} will be sent again. The last attempt failed: ${problem}.`}
      {failed > 0 && ` The store keeps the ${failed} that the server has given up on in ${failed_in}.`}
    </p>
  );
}

/** The top of the first page. */
export function WhatChanged() {
  const { data, error, reload } = useFetch("changes", (s) => service.changes(s), 10_000);
  const [seen, setSeen] = useState(seenBefore);
  const ids = data?.changes.map((change) => change.id) ?? [];
  useEffect(() => remember(ids, "next visit"), [data]);
  if (error) return <Problem error={error} retry={reload} />;
  const undelivered = data?.undelivered ?? [];
  if (data === null || data.changes.length + data.grids.length + undelivered.length === 0) return null;
  const news = data.changes.filter((change) => !seen.has(change.id));
  const markSeen = () => {
    remember(ids, "now");
    setSeen(new Set(ids));
  };
  return (
    <div class="what-changed">
      <section aria-labelledby="since" data-testid="since">
        {undelivered.map((one) => (
          <UndeliveredNotice key={one.receiver} of={one} />
        ))}
        <div class="page-head">
          <h2 id="since">Since you last looked</h2>
          {news.length > 0 && (
            <button type="button" class="button small" onClick={markSeen}>
              Mark as seen
            </button>
          )}
        </div>
        {news.length === 0 ? <p>Nothing has changed.</p> : <Entries entries={news.slice(0, UNFOLDED)} />}
        <Folded what="further change" entries={news.slice(UNFOLDED)} />
        <Folded what="earlier change" entries={data.changes.filter((change) => seen.has(change.id))} />
      </section>
      <BuildGrids grids={data.grids} />
    </div>
  );
}

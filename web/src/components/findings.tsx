// Findings across runs: whether one is new, how often it was seen, and its triage status.

import { useState } from "preact/hooks";
import { alone, service } from "../api/client";
import type { KnownFinding, RunSummary } from "../api/types";
import { integer, plural } from "../lib/format";
import { may, session } from "../lib/session";
import { useAction, useFetch } from "../lib/use-fetch";
import { Link, Problem, When } from "./basics";
import { filings } from "./file-ticket";

const STATUSES: Record<KnownFinding["status"], { word: string; note: string }> = {
  open: { word: "open", note: "Nobody has looked at it yet" },
  reported: { word: "reported", note: "It has been reported" },
  fixed: { word: "fixed", note: "No run has shown it since it was marked as fixed" },
  reopened: { word: "reopened", note: "A newer run shows it again" },
};

export function FindingStatus({ status }: { status: KnownFinding["status"] }) {
  const { word, note } = STATUSES[status];
  return (
    <span class={`tag finding-${status}`} title={note}>
      {word}
    </span>
  );
}

/** The runs that show a finding. */
export const runsOf = (known: KnownFinding): string =>
  `/?${new URLSearchParams({ finding: known.signature, cluster: known.cluster }).toString()}`;

/** The page of a finding. */
export const pageOf = ({ signature, cluster }: KnownFinding): string =>
  `/findings/${encodeURIComponent(signature)}?${new URLSearchParams({ cluster }).toString()}`;

/** A run's violations, with what other runs show of them. */
export function KnownFindings({ run }: { run: RunSummary }) {
  const asks = !alone && session.value !== null && !session.value.only;
  const { data, reload } = useFetch(asks ? `findings ${run.id} ${filings.value}` : null, (s) =>
    service.findings(run.id, s),
  );
  if (!data || data.findings.length === 0) return null;
  return (
    <ul class="known-findings" aria-label="These findings in other runs">
      {data.findings.map((known) => (
        <li key={known.signature} data-testid="known-finding">
          <Link href={pageOf(known)}>
            <b class="mono">{known.signature}</b>
          </Link>{" "}
          {known.first.run === run.id ? (
            <span class="tag finding-new" title="This run is the first to show it">
              new
            </span>
          ) : (
            <>
              known since <When at={known.first.started} />
            </>
          )}{" "}
          · in {integer(known.runs)} of {plural(known.of, "run")} · <FindingStatus status={known.status} />{" "}
          <Ticket url={known.ticket} /> {may("run") && <Decide known={known} done={reload} />}
        </li>
      ))}
    </ul>
  );
}

/** The ticket of a finding, by the end of its address. */
export function Ticket({ url }: { url: string | null }) {
  if (url === null) return null;
  const name = url
    .replace(/[/?#]+$/, "")
    .split("/")
    .pop();
  return (
    <a href={url} target="_blank" rel="noopener noreferrer">
      ticket {name}
    </a>
  );
}

/** Sets the triage status of a finding. */
export function Decide({ known, done }: { known: KnownFinding; done: () => void }) {
  const [open, setOpen] = useState(false);
  const decided = known.status === "reopened" ? "open" : known.status;
  const [status, setStatus] = useState<string>(decided);
  const [ticket, setTicket] = useState(known.ticket ?? "");
  const act = useAction(async () => {
    await service.decide({ cluster: known.cluster, signature: known.signature, status, ticket });
    setOpen(false);
    done();
  });
  const begin = () => {
    // Most users who set a status have just filed a ticket.
    setStatus(decided === "open" ? "reported" : decided);
    setTicket(known.ticket ?? "");
    setOpen(!open);
  };
  return (
    <>
      <button type="button" class="button small" aria-expanded={open} onClick={begin}>
        Change
      </button>
      {open && (
        <form
          class="decide"
          aria-label={`Status of ${known.signature}`}
          onSubmit={(e) => {
            e.preventDefault();
            act.run();
          }}
        >
          <label>
            Status
            <select value={status} onChange={(e) => setStatus(e.currentTarget.value)}>
              {["open", "reported", "fixed"].map((s) => (
                <option key={s}>{s}</option>
              ))}
            </select>
          </label>
          <label>
            Issue
            <input
              type="url"
              value={ticket}
              placeholder="https://…"
              onInput={(e) => setTicket(e.currentTarget.value)}
            />
          </label>
          <button class="button primary" disabled={act.busy}>
            Save
          </button>
          {act.error && <Problem error={act.error} />}
        </form>
      )}
    </>
  );
}

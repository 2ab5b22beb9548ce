// A ticket of a run: copied, or filled into the form of a tracker.

import { useEffect, useRef, useState } from "preact/hooks";
import { alone, api, service } from "../api/client";
import { privacyParams } from "../lib/privacy";
import { session } from "../lib/session";
import { formUrl, type TrackerName, TRACKERS } from "../lib/tracker";
import { useFetch } from "../lib/use-fetch";
import { CopyButton, Problem } from "./basics";
import { FileTicket } from "./file-ticket";
import { useRun } from "./run-context";

/** One press copies the whole ticket; another opens a form with it. */
export function TicketActions() {
  const { id, detail, report } = useRun();
  const isDamaged = (report?.ledger?.lost ?? 0) + (report?.ledger?.duplicated ?? 0) > 0;
  const isWorthATicket = !alone && (detail.summary.violations > 0 || isDamaged);
  const [open, setOpen] = useState(false);
  return (
    <>
      <CopyButton text={() => api.ticket(id, "github", privacyParams(id)).then((t) => t.text)}>
        Copy for GitHub
      </CopyButton>
      <CopyButton text={() => api.ticket(id, "jira", privacyParams(id)).then((t) => t.text)}>Copy for Jira</CopyButton>
      {isWorthATicket && <FileTicket key={id} run={id} />}
      {isWorthATicket && (
        <button type="button" class="button" aria-expanded={open} onClick={() => setOpen(!open)}>
          {session.value?.tracker ? "File elsewhere" : "Create an issue"}
        </button>
      )}
      {open && <Form key={JSON.stringify(privacyParams(id))} />}
    </>
  );
}

const KEPT = "perjury-tracker";

/** The tracker that was used last in this browser. */
function last(): { tracker: TrackerName; project: string } {
  try {
    const kept: unknown = JSON.parse(localStorage.getItem(KEPT) ?? "null");
    const { tracker, project } = (kept ?? {}) as { tracker?: TrackerName; project?: string };
    if (tracker !== undefined && tracker in TRACKERS && typeof project === "string") return { tracker, project };
  } catch {
    // Without storage the address is typed again.
  }
  return { tracker: "github", project: "" };
}

function keep(tracker: TrackerName, project: string): void {
  try {
    localStorage.setItem(KEPT, JSON.stringify({ tracker, project }));
  } catch {
    // As above.
  }
}

function Form() {
  const { id, report } = useRun();
  const mayAsk = session.value !== null && !session.value.only;
  const known = useFetch(mayAsk ? `findings ${id}` : null, (signal) => service.findings(id, signal));
  // A report of release 0.1.0 names no findings; the store derives them from its violations.
  const worst = report?.findings?.[0] ?? known.data?.findings[0];
  const finding = known.data?.findings.find(({ signature }) => signature === worst?.signature);
  const filed = finding?.status === "open" ? null : finding?.ticket;
  const [{ tracker: name, project }, setPlace] = useState(last);
  const tracker = TRACKERS[name];
  const hidden = privacyParams(id);
  const ticket = useFetch(`${id} ${tracker.flavor}`, () => api.ticket(id, tracker.flavor, hidden));
  const url = ticket.data && formUrl(tracker, project, ticket.data);
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => field.current?.focus(), []);
  return (
    <div class="ticket-form" role="group" aria-label="Issue in a tracker">
      <label>
        Tracker
        <select value={name} onChange={(e) => setPlace({ tracker: e.currentTarget.value as TrackerName, project })}>
          {Object.entries(TRACKERS).map(([key, { name }]) => (
            <option key={key} value={key}>
              {name}
            </option>
          ))}
        </select>
      </label>
      <label class="ticket-project">
        Address of the project
        <input
          ref={field}
          type="url"
          value={project}
          placeholder={tracker.example}
          onInput={(e) => setPlace({ tracker: name, project: e.currentTarget.value })}
        />
      </label>
      {url ? (
        <a
          class="button primary"
          href={url}
          target="_blank"
          rel="noopener noreferrer"
          onClick={() => keep(name, project)}
        >
          Open the filled form
        </a>
      ) : (
        <button type="button" class="button primary" disabled>
          Open the filled form
        </button>
      )}
      {filed && (
        <p role="status">
          This finding already has{" "}
          <a href={filed} target="_blank" rel="noopener noreferrer">
            an issue
          </a>
          . The form would create another.
        </p>
      )}
      {ticket.error && <Problem error={ticket.error} retry={ticket.reload} />}
      {ticket.data && (
        <p class="quiet">
          “{ticket.data.title}”. Attach <span class="mono">{ticket.data.attachment}</span>, which{" "}
          <i>Download the evidence</i> gives you.
        </p>
      )}
    </div>
  );
}

// The ticket of a finding: copied, or previewed and then filed.

import { useState } from "preact/hooks";
import { api, type Flavor } from "../api/client";
import type { Ticket } from "../api/types";
import { privacyParams } from "../lib/privacy";
import { session } from "../lib/session";
import { formUrl, type TrackerName, TRACKERS } from "../lib/tracker";
import { useFetch } from "../lib/use-fetch";
import { CopyButton, Loading, Problem } from "./basics";
import { Download } from "./download";
import { FileTicket } from "./file-ticket";
import { useKnown } from "./findings";
import { Upstream } from "./upstream";

interface Subject {
  run: string;
  /** The finding that the server is asked for. Without one it takes the worst, and the evidence of the whole run. */
  anomaly: string | null;
  /** The finding that the ticket is about, if the report names it. */
  signature: string | undefined;
}

const ticketOf = ({ run, anomaly }: Subject, flavor: Flavor) =>
  api.ticket(run, flavor, { ...privacyParams(run), anomaly });

export function TicketActions({ fileable = true, ...subject }: Subject & { fileable?: boolean }) {
  const [open, setOpen] = useState(false);
  const text = (flavor: Flavor) => async () => (await ticketOf(subject, flavor)).text;
  return (
    <>
      {fileable && (
        <button type="button" class="button" aria-expanded={open} onClick={() => setOpen(!open)}>
          File a ticket …
        </button>
      )}
      <CopyButton text={text("github")}>Copy for GitHub</CopyButton>
      <CopyButton text={text("jira")}>Copy for Jira</CopyButton>
      {open && <Preview key={JSON.stringify([subject, privacyParams(subject.run)])} {...subject} />}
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

/** The ticket, with the reasons not to file it. Nothing can be filed before both are shown. */
function Preview(subject: Subject) {
  const { run, anomaly, signature } = subject;
  const known = useKnown(run);
  const finding = known.data?.findings.find((one) => signature === undefined || one.signature === signature);
  const filed = finding?.status === "open" ? null : finding?.ticket;
  const ticket = useFetch(run, () => ticketOf(subject, "github"));
  const [elsewhere, setElsewhere] = useState(!session.value?.tracker);
  return (
    <div class="ticket-preview" role="group" aria-label="Preview of the ticket">
      {finding?.upstream && (
        <p class="hero-problem">
          This bug is known upstream: see <Upstream address={finding.upstream} /> before you report it again.
        </p>
      )}
      {filed && (
        <p class="hero-problem">
          This finding already has{" "}
          <a href={filed} target="_blank" rel="noopener noreferrer">
            a ticket
          </a>
          .{elsewhere && " Submitting the form would create a second ticket."}
        </p>
      )}
      {ticket.error && <Problem error={ticket.error} retry={ticket.reload} />}
      {(ticket.loading || known.loading) && <Loading what="the ticket" />}
      {ticket.data && !known.loading && (
        <>
          <pre class="source" tabIndex={0}>
            {ticket.data.text}
          </pre>
          {session.value?.tracker && (
            <div class="take-tools">
              <FileTicket run={run} anomaly={anomaly} />
              <button type="button" class="button" aria-expanded={elsewhere} onClick={() => setElsewhere(!elsewhere)}>
                File elsewhere
              </button>
            </div>
          )}
          {elsewhere && <Form subject={subject} shown={ticket.data} />}
        </>
      )}
    </div>
  );
}

/** Opens the form of any tracker with the ticket in it. */
function Form({ subject, shown }: { subject: Subject; shown: Ticket }) {
  const [{ tracker: name, project }, setPlace] = useState(last);
  const tracker = TRACKERS[name];
  const ticket = useFetch(tracker.flavor, async () =>
    tracker.flavor === "github" ? shown : ticketOf(subject, tracker.flavor),
  );
  const url = ticket.data && formUrl(tracker, project, ticket.data);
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
      <Download run={subject.run} what="evidence" params={{ anomaly: subject.anomaly }}>
        Download its attachment
      </Download>
      {ticket.error && <Problem error={ticket.error} retry={ticket.reload} />}
    </div>
  );
}

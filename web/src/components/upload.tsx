// Uploads a history, a bundle or several logs to the server, which checks them.

import { zipSync } from "fflate";
import { useState } from "preact/hooks";
import { api, runPath, service, type UploadFacts } from "../api/client";
import { bytes } from "../lib/format";
import { go } from "../lib/state";
import { useAction } from "../lib/use-fetch";
import { Problem } from "./basics";

const MAX = 256 * 1024 * 1024;
/** The most common consistency models for transactions over lists or registers, besides the strictest. */
const LEVELS = [
  "strong-session-serializable",
  "serializable",
  "strong-snapshot-isolation",
  "strong-session-snapshot-isolation",
  "snapshot-isolation",
  "repeatable-read",
  "read-committed",
  "read-uncommitted",
];

const ROLES = {
  "": "recognise it",
  sent: "the source, to compare by id with the other files",
  producer: "a producer's acknowledged sends",
  alone: "everything that one consumer received",
  group: "everything that a member of a group received",
  partial: "some of what was received",
  topic: "everything that the topic contains",
  unused: "leave it out",
};

const FIELDS = [
  ["name", "Name of the run, which share links show", "uploaded"],
  ["config", "Kafka settings", "acks=1,retention.ms=4000"],
  ["pattern", "Layout of lines", "%t %p %o %s"],
  ["id", "Column or field with the id, if a file is the source", "order_id"],
  ["promise", "Promise, if a file is the source", "at-least-once,order"],
  ["assume", "Claims to assume", "all-producers,no-one-clock"],
] as const;

interface Chosen {
  readonly file: File;
  /** Unique, and without the separators of a list of roles. */
  readonly name: string;
  readonly role: string;
}

function choose(files: readonly File[]): Chosen[] {
  const names = files.map((file) => file.name.replace(/[,=]/g, "-"));
  return files.map((file, at) => {
    const name = names[at] ?? "";
    return { file, name: names.indexOf(name) === at ? name : `${at}/${name}`, role: "" };
  });
}

/** Several files travel as one archive. */
async function pack(all: readonly Chosen[]): Promise<{ body: Blob; role: string }> {
  const [first] = all;
  if (first !== undefined && all.length === 1) return { body: first.file, role: first.role };
  const members = await Promise.all(
    all.map(async ({ name, file }) => [name, new Uint8Array(await file.arrayBuffer())] as const),
  );
  const roles = all.filter(({ role }) => role !== "").map(({ name, role }) => `${name}=${role}`);
  return { body: new Blob([zipSync(Object.fromEntries(members), { level: 0 })]), role: roles.join(",") };
}

/** `stays` is false where the new run replaces the form, as in an empty store. */
export function Upload({ stays = true }: { stays?: boolean }) {
  const [files, setFiles] = useState<readonly Chosen[]>([]);
  const [facts, setFacts] = useState<UploadFacts>({});
  const [question, setQuestion] = useState<{ page: string; text: string } | null>(null);
  const send = useAction(async () => {
    // Not the name of a file: a share link shows the run's name, and files are often named after hosts.
    const name = facts.name?.trim().replace(/[^\w.-]+/g, "-") || "uploaded";
    const { body, role } = await pack(files);
    const { id, verdict } = await service.upload({ ...facts, name, role }, body);
    const page = `/runs/${runPath(id)}`;
    const open = stays && verdict === "unknown" ? (await api.detail(id)).summary : null;
    // The form still has the files, so its fields can answer what the report asks. A bundle's page says whether it was changed.
    if (open !== null && !open.evidence) setQuestion({ page, text: open.headline ?? "" });
    else go(page);
  });
  const size = files.reduce((sum, { file }) => sum + file.size, 0);
  return (
    <form
      class="upload"
      onSubmit={(e) => {
        e.preventDefault();
        send.run();
      }}
    >
      <label>
        <span class="visually-hidden">A history, an evidence bundle, or logs and dumps</span>
        <input
          type="file"
          multiple
          onChange={(e) => {
            setFiles(choose(Array.from(e.currentTarget.files ?? [])));
            setQuestion(null);
          }}
        />
      </label>
      {question !== null && (
        <p class="notice" role="status">
          {question.text}. <a href={question.page}>Open the report</a>, or add the missing details below and check
          again.
        </p>
      )}
      {files.map((one) => (
        <label key={one.name}>
          Role of {one.name}{" "}
          <select
            value={one.role}
            onChange={(e) =>
              setFiles(files.map((other) => (other === one ? { ...one, role: e.currentTarget.value } : other)))
            }
          >
            {Object.entries(ROLES).map(([role, text]) => (
              <option key={role} value={role}>
                {role === "" ? text : `${role}: ${text}`}
              </option>
            ))}
          </select>
        </label>
      ))}
      {files.length > 0 && <Facts facts={facts} change={(more) => setFacts({ ...facts, ...more })} />}
      <button class="button" disabled={files.length === 0 || size > MAX || send.busy}>
        {send.busy ? "Checking …" : question === null ? "Check it" : "Check again"}
      </button>
      {size > MAX && (
        <p class="search-problem" role="status">
          {bytes(size)} is more than the limit of {bytes(MAX)} for uploads. Use <code>perjury check</code> instead.
        </p>
      )}
      {send.error && <Problem error={send.error} />}
    </form>
  );
}

function Facts({ facts, change }: { facts: UploadFacts; change: (more: UploadFacts) => void }) {
  return (
    <details>
      <summary>Settings, layout and claims</summary>
      {FIELDS.map(([field, label, example]) => (
        <label key={field}>
          {label}{" "}
          <input
            type="text"
            value={facts[field] ?? ""}
            placeholder={example}
            spellcheck={false}
            onInput={(e) => change({ [field]: e.currentTarget.value })}
          />
        </label>
      ))}
      <label>
        Isolation level, for histories of databases{" "}
        <select
          value={facts.consistency_model ?? ""}
          onChange={(e) => change({ consistency_model: e.currentTarget.value })}
        >
          <option value="">strict-serializable</option>
          {LEVELS.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
    </details>
  );
}

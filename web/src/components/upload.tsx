// Uploads a history or a bundle to the server, which checks it.

import { useState } from "preact/hooks";
import { runPath, service } from "../api/client";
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

export function Upload() {
  const [file, setFile] = useState<File | null>(null);
  const [level, setLevel] = useState("");
  const [assume, setAssume] = useState("");
  const send = useAction(async () => {
    if (file === null) return;
    const name = file.name.replace(/\.(jsonl|json|edn|txt|zip|log)$/i, "").replace(/[^\w.-]+/g, "-") || "history";
    const { id } = await service.upload(name, level, assume, file);
    go(`/runs/${runPath(id)}`);
  });
  const tooBig = file !== null && file.size > MAX;
  return (
    <form
      class="upload"
      onSubmit={(e) => {
        e.preventDefault();
        send.run();
      }}
    >
      <label>
        <span class="visually-hidden">A history or an evidence bundle</span>
        <input type="file" onChange={(e) => setFile(e.currentTarget.files?.[0] ?? null)} />
      </label>
      {file !== null && (
        <label>
          Isolation level for database transactions{" "}
          <select value={level} onChange={(e) => setLevel(e.currentTarget.value)}>
            <option value="">strict-serializable</option>
            {LEVELS.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
      )}
      {file !== null && (
        <label>
          Claims to assume{" "}
          <input
            type="text"
            value={assume}
            placeholder="all-producers,no-one-clock"
            spellcheck={false}
            onInput={(e) => setAssume(e.currentTarget.value)}
          />
        </label>
      )}
      <button class="button" disabled={file === null || tooBig || send.busy}>
        {send.busy ? "Checking …" : "Check it"}
      </button>
      {tooBig && (
        <p class="search-problem" role="status">
          {bytes(file.size)} is more than the limit of {bytes(MAX)} for uploads. Use <code>perjury check</code> on the
          file.
        </p>
      )}
      {send.error && <Problem error={send.error} />}
    </form>
  );
}

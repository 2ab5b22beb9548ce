// The choice of what exports hide, beside the buttons that make them.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { isOfApplication } from "../lib/application";
import { choose, privacyOf } from "../lib/privacy";
import { NodeLines } from "./logs";
import { useRun } from "./run-context";

export function PrivacyChoice(): JSX.Element {
  const { id, detail, report } = useRun();
  const [open, setOpen] = useState(false);
  const { redact, includesPrivate } = privacyOf(id);
  const isApplication = isOfApplication(report);
  const toggle = (what: string): void =>
    choose(id, { redact: redact.includes(what) ? redact.filter((one) => one !== what) : [...redact, what] });
  return (
    <div class="privacy">
      <details onToggle={(e) => setOpen(e.currentTarget.open)}>
        <summary>Your records, names and commands: {includesPrivate ? "included" : "hidden"}</summary>
        {open && <PrivateText fields={detail.private} />}
      </details>
      <div class="take-tools" role="group" aria-label="Replace by pseudonyms">
        {(isApplication ? ["hosts"] : ["values", "hosts", "keys"]).map((what) => (
          <label key={what}>
            <input type="checkbox" checked={redact.includes(what)} onChange={() => toggle(what)} /> {what}
          </label>
        ))}
        <span class="quiet">These get pseudonyms even if Perjury generated them, or you include your data.</span>
      </div>
      {redact.length > 0 && <p class="quiet">A link cannot follow this choice, so send the evidence file instead.</p>}
    </div>
  );
}

/** Shows the private text of a run before it can be included. `fields` is absent if it has none. */
function PrivateText({ fields }: { fields: string[] | null | undefined }): JSX.Element {
  const { id, detail, report } = useRun();
  const { includesPrivate } = privacyOf(id);
  const messages = report?.reason_details.map((reason) => reason.message) ?? [];
  const lines = fields ? [...fields, ...messages] : [];
  return (
    <div class="privacy">
      <p>Record values, keys, topics and host names that Perjury did not generate get pseudonyms.</p>
      {fields && (
        <p>
          Your command lines, your properties and the output of your programs may hold secrets, and are left out. The
          list names them; read them in the run’s files, and the errors among the operations, before you include them.
        </p>
      )}
      {lines.length > 0 && <pre class="source">{lines.join("\n")}</pre>}
      {fields && detail.nodes.length > 0 && <NodeLines from={null} to={null} limit={500} />}
      <label>
        <input
          type="checkbox"
          checked={includesPrivate}
          onChange={() => choose(id, { includesPrivate: !includesPrivate })}
        />{" "}
        Include them in the evidence, in tickets and in new links
      </label>
    </div>
  );
}

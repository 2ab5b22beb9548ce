// The choice of what exports hide, beside the buttons that make them.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { isOfApplication } from "../lib/application";
import { object } from "../lib/json";
import { choose, privacyOf } from "../lib/privacy";
import { NodeLines } from "./logs";
import { useRun } from "./run-context";

export function PrivacyChoice(): JSX.Element {
  const { id, report } = useRun();
  const [open, setOpen] = useState(false);
  const { redact } = privacyOf(id);
  const isApplication = isOfApplication(report);
  const toggle = (what: string): void =>
    choose(id, { redact: redact.includes(what) ? redact.filter((one) => one !== what) : [...redact, what] });
  return (
    <>
      <button type="button" class="button" aria-expanded={open} onClick={() => setOpen(!open)}>
        {redact.length === 0 ? "Redact …" : `Redacted: ${redact.join(", ")}`}
      </button>
      {open && (
        <div class="evidence privacy">
          <fieldset>
            <legend>Replace by pseudonyms in the evidence and in tickets</legend>
            {(isApplication ? ["hosts"] : ["values", "hosts", "keys"]).map((what) => (
              <label key={what}>
                <input type="checkbox" checked={redact.includes(what)} onChange={() => toggle(what)} /> {what}
              </label>
            ))}
          </fieldset>
          {redact.length > 0 && (
            <p class="quiet">A link would show the run without pseudonyms, so send the evidence.</p>
          )}
          {isApplication && <Application />}
        </div>
      )}
    </>
  );
}

/** Shows the command line and the output before they can be included. */
function Application(): JSX.Element {
  const { id, detail, report } = useRun();
  const { application } = privacyOf(id);
  const command = object(detail.header?.["plan"])["command"];
  if (typeof command !== "string") return <p>The application’s command line and output are left out.</p>;
  const messages = report?.reason_details.map((reason) => reason.message) ?? [];
  return (
    <>
      <p>The application’s command line and output may hold secrets. Read them before you include them.</p>
      <pre class="source">{[command, ...messages].join("\n")}</pre>
      {detail.nodes.length > 0 && <NodeLines from={null} to={null} limit={500} />}
      <label>
        <input type="checkbox" checked={application} onChange={() => choose(id, { application: !application })} />{" "}
        Include them in the evidence, in tickets and in new links
      </label>
    </>
  );
}

// Everything that a plan may say, from its JSON Schema.

import type { JsonObject } from "../api/types";
import { type Field, fieldsOf, sample } from "../lib/plan/fields";
import { Prose, Scroll } from "./basics";

export function Fields({ schema, insert }: { schema: JsonObject; insert: (line: string) => void }) {
  const fields = fieldsOf(schema);
  const tables = [...new Set(fields.map((f) => f.table))];
  return (
    <section class="fields" aria-labelledby="fields-title">
      <h2 id="fields-title" class="group-title">
        Keys of a plan
      </h2>
      {tables.map((table) => (
        <details key={table}>
          <summary>{table === "" ? "Top level" : <code>{table}</code>}</summary>
          <Scroll>
            <table class="rules">
              <thead>
                <tr>
                  <th scope="col">Key</th>
                  <th scope="col">Type</th>
                  <th scope="col">Default</th>
                  <th scope="col">Meaning</th>
                </tr>
              </thead>
              <tbody>
                {fields
                  .filter((f) => f.table === table)
                  .map((f) => (
                    <Row key={f.name} field={f} insert={insert} />
                  ))}
              </tbody>
            </table>
          </Scroll>
        </details>
      ))}
      <p class="quiet">
        Also available as <a href="/api/v1/plans/schema">the JSON Schema</a>, for checking plans in an editor.
      </p>
    </section>
  );
}

/** The default when the key is omitted. A table's keys have their own defaults. */
function fallback({ fallback: value }: Field): string {
  const none = value === undefined || value === null || (typeof value === "object" && !Array.isArray(value));
  return none ? "" : JSON.stringify(value);
}

function Row({ field: f, insert }: { field: Field; insert: (line: string) => void }) {
  return (
    <tr>
      <th scope="row" class="mono nowrap">
        <button type="button" class="link" title="Insert into the plan at the cursor" onClick={() => insert(sample(f))}>
          {f.name}
        </button>
        {f.required && <span class="quiet"> required</span>}
      </th>
      <td>{f.kind}</td>
      <td class="mono">{fallback(f)}</td>
      <td>
        <Prose text={f.text} />
      </td>
    </tr>
  );
}

// The links that show one run to anybody who has them.

import { useState } from "preact/hooks";
import { service } from "../api/client";
import { useAction, useFetch } from "../lib/use-fetch";
import { Loading, Problem } from "./basics";

/** Lists them whenever they are asked for. */
export function ShareLinks({ id }: { id: string }) {
  const [shown, setShown] = useState(false);
  const { data, error, reload } = useFetch(shown ? id : null, (s) => service.links(id, s));
  return (
    <details onToggle={(e) => setShown(e.currentTarget.open)}>
      <summary>Share links</summary>
      {error && <Problem error={error} retry={reload} />}
      {shown && data === null && error === null && <Loading what="the links" />}
      {data?.links.length === 0 && <p>This run has no share links.</p>}
      <ul>
        {data?.links.map(({ name, expires }) => (
          <li key={name}>
            <span class="mono">{name}</span>, until {expires?.slice(0, 10)} <End id={id} name={name} ended={reload} />
          </li>
        ))}
      </ul>
    </details>
  );
}

function End({ id, name, ended }: { id: string; name: string; ended: () => void }) {
  const end = useAction(async () => {
    await service.unshare(id, name);
    ended();
  });
  return (
    <>
      <button type="button" class="button" disabled={end.busy} onClick={end.run} aria-label={`End ${name}`}>
        Revoke
      </button>
      {end.error && <Problem error={end.error} />}
    </>
  );
}

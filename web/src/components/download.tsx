// A file that the server generates first. Shows progress, a way to cancel, and any error.

import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { service, type Export, type Params } from "../api/client";
import { privacyParams } from "../lib/privacy";
import { save } from "../lib/save";
import { useAction } from "../lib/use-fetch";
import { Problem } from "./basics";

interface Props {
  run: string;
  what: Export;
  /** What the file shows. */
  params?: Params;
  children: ComponentChildren;
}

export function Download({ run, what, params = {}, children }: Props) {
  const made = useAction(async (signal) =>
    save(await service.evidence(run, what, { ...privacyParams(run), ...params }, signal)),
  );
  return (
    <>
      <button type="button" class="button" aria-busy={made.busy} onClick={made.run}>
        {children}
      </button>
      {made.busy && (
        <span class="making" role="status">
          Being made <Seconds />
          <button type="button" class="button" onClick={made.cancel}>
            Cancel
          </button>
        </span>
      )}
      {made.error && <Problem error={made.error} retry={made.run} />}
    </>
  );
}

/** The elapsed time; screen readers do not announce it every second. */
function Seconds() {
  const [seconds, setSeconds] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setSeconds((s) => s + 1), 1000);
    return () => clearInterval(timer);
  }, []);
  return <span aria-hidden="true">… {seconds} s</span>;
}

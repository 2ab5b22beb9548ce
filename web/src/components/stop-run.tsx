// What can be done with a run in progress.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { service } from "../api/client";
import { may, session } from "../lib/session";
import { useAction, useFetch } from "../lib/use-fetch";
import { Link, Problem } from "./basics";

export function StopRun({ id }: { id: string }): JSX.Element | null {
  const [isAsked, setAsked] = useState(false);
  const stop = useAction(async () => {
    await service.stop(id);
    setAsked(true);
  });
  if (!may("run")) return null;
  return (
    <>
      <button type="button" class="button" disabled={stop.busy || isAsked} onClick={stop.run}>
        {isAsked ? "Stopping …" : "Stop this run"}
      </button>
      {stop.error && <Problem error={stop.error} />}
    </>
  );
}

export function CampaignOfRun({ id }: { id: string }): JSX.Element | null {
  const found = useFetch(session.value && !session.value.only ? id : null, (s) => service.campaigns({ run: id }, s));
  const campaign = found.data?.items[0];
  return campaign ? (
    <Link href={`/campaigns/${encodeURIComponent(campaign.id)}`} class="button">
      Its campaign
    </Link>
  ) : null;
}

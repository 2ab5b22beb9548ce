// A published bug: its link, and what helps against it.

import { adviceOf, isUpstream, upstreamName } from "../lib/upstream";
import { Line } from "./basics";

export function Upstream({ address }: { address: string | null | undefined }) {
  if (!address || !isUpstream(address)) return <>{address}</>;
  return (
    <a class="nowrap" href={address} title={address} target="_blank" rel="noopener noreferrer">
      {upstreamName(address)}
    </a>
  );
}

export function AdviceLines({ text }: { text: string | null | undefined }) {
  const { upstream, remedy } = adviceOf(text ?? "");
  return (
    <>
      {upstream && (
        <Line label="Upstream">
          {upstream.before}
          <Upstream address={upstream.address} />
          {upstream.after}
        </Line>
      )}
      <Line label="Remedy">{remedy}</Line>
    </>
  );
}

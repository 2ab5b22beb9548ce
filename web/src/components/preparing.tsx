// What the server is preparing before it can respond. Shown once, whichever part of the page is waiting.

import { preparing } from "../api/client";
import { bytes, percent } from "../lib/format";

export function PreparingNote() {
  const told = preparing.value;
  if (told === null) return null;
  return (
    <div class="preparing" role="status" data-testid="preparing">
      <progress max={told.bytes} value={told.done_bytes} aria-label="How much of the history was read" />
      <span>
        The index of this history is being built: {percent(told.done_bytes, told.bytes)} of {bytes(told.bytes)}. The
        rest of this page appears when it is ready.
      </span>
    </div>
  );
}

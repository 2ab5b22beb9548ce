// What the marks of a chart or a table mean.

import type { ComponentChildren } from "preact";

export function Legend({ items }: { items: [mark: ComponentChildren, meaning: string][] }) {
  return (
    <span class="legend">
      {items.map(([mark, meaning]) => (
        <span key={meaning}>
          <span class="legend-mark">{mark}</span> {meaning}
        </span>
      ))}
    </span>
  );
}

/** A sample of a line or an area of the charts. */
export const Swatch = ({ of }: { of: "ok" | "info" | "fail" | "heat" | "fault" | "leader" }) => (
  <span class={`swatch swatch-${of}`} />
);

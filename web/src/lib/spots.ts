// Where the log of a run is damaged: by its ledger, and by all cases of its anomalies.

import type { OffsetRanges, Report } from "../api/types";
import { type Found, ranked } from "./report";

/** A range of offsets, and what is wrong there. */
export interface Spot {
  key: string;
  from: number;
  to: number;
  name: string;
}

interface Damage {
  key: string;
  offsets: OffsetRanges;
  name: string;
}

/** An older report says only where its examples are. */
function damageOf({ name, places, examples }: Found): Damage[] {
  if (places !== undefined) return places.map(({ key, offsets }) => ({ key, offsets, name }));
  return examples.flatMap(({ key, offset }) =>
    key === undefined || offset === undefined ? [] : { key, offsets: { ranges: [[offset, offset]], more: 0 }, name },
  );
}

/** The spots by topic-partition and offset, and the topic-partitions that have more than the report lists. */
export function spotsOf(report: Report): { spots: Spot[]; cut: Set<string> } {
  const all = [
    ...(report.ledger?.partitions ?? []).flatMap(({ key, offsets }) => [
      { key, offsets: offsets.lost, name: "lost records" },
      { key, offsets: offsets.duplicated, name: "duplicated records" },
    ]),
    ...ranked(report)
      .filter((a) => a.judgement !== "allowed")
      .flatMap(damageOf),
  ];
  const spots = all.flatMap(({ key, offsets, name }) => offsets.ranges.map(([from, to]) => ({ key, from, to, name })));
  return {
    spots: spots.sort((a, b) => a.key.localeCompare(b.key) || a.from - b.from),
    cut: new Set(all.filter((damage) => damage.offsets.more > 0).map((damage) => damage.key)),
  };
}

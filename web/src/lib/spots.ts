// Where the log of a run is damaged: by its ledger, and by all cases of its anomalies.

import type { Report } from "../api/types";
import { ranked } from "./report";

/** A range of offsets, and what is wrong there. */
export interface Spot {
  key: string;
  from: number;
  to: number;
  name: string;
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
      .flatMap(({ name, places = [] }) => places.map(({ key, offsets }) => ({ key, offsets, name }))),
  ];
  const spots = all.flatMap(({ key, offsets, name }) => offsets.ranges.map(([from, to]) => ({ key, from, to, name })));
  return {
    spots: spots.sort((a, b) => a.key.localeCompare(b.key) || a.from - b.from),
    cut: new Set(all.filter((damage) => damage.offsets.more > 0).map((damage) => damage.key)),
  };
}

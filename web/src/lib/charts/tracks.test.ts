import { expect, it } from "vitest";
import type { Band, Operation, Timeline } from "../../api/types";
import { clientTracks, nodeTracks } from "./tracks";

const band = (over: Partial<Band>): Band => ({
  fault: 0,
  f: "kill",
  target: "leader",
  nodes: [2],
  key: "orders-2",
  start: 50,
  injected: 50,
  end: 80,
  healed: true,
  witnessed: true,
  why: null,
  ...over,
});
const timeline = (bands: Band[]): Timeline => ({
  duration: 100,
  from: 0,
  to: 100,
  points: [],
  operations: 0,
  sampled: false,
  bands,
  leaders: [{ t: 60, topic: "orders", partition: 2, from: 2, to: 3, epoch: 4 }],
  marks: [],
  rate: [],
  heat: [],
  rate_step: 1,
});

it("shows who led until when, and which node was struck", () => {
  const [second, third, cluster] = nodeTracks(timeline([band({}), band({ f: "partition", nodes: null })]), "orders-2");
  expect(second?.name).toBe("broker 2");
  expect(second?.spans.map((s) => [s.kind, s.from, s.to])).toEqual([
    ["leader", 0, 50],
    ["fault", 50, 80],
  ]);
  expect(third?.spans.map((s) => [s.label, s.from, s.to])).toEqual([["leads orders-2 · epoch 4", 60, 100]]);
  expect(cluster).toMatchObject({ name: "cluster", spans: [{ label: "partition" }] });
});

const operation = (index: number, process: number | string, ms: number | null): Operation => ({
  invoke: { index, time: 0, process, type: "invoke", f: "txn" },
  complete: ms === null ? null : { index: index + 1, time: ms * 1e6, process, type: "ok", f: "txn" },
});

it("gives a row to clients that prove something, then to the busiest", () => {
  const all = [operation(0, 1, 5), operation(2, 2, 900), operation(4, 3, 22_000), operation(6, "nemesis", 9)];
  const tracks = clientTracks(all, new Set([1]), 2);
  expect(tracks.map((t) => t.name)).toEqual(["client 1", "client 3"]);
  expect(tracks[1]?.spans).toMatchObject([{ from: 0, to: 22e9, kind: "ok", f: "txn", op: 5 }]);
  expect(clientTracks([operation(8, 4, null)], new Set(), 9)[0]?.spans).toMatchObject([{ to: null, kind: "open" }]);
});

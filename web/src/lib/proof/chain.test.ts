import { expect, test } from "vitest";
import type { Finding } from "../../api/types";
import { diagramOf } from "./chain";

const older: Finding = {
  signature: "acknowledged-early",
  anomaly: "lost-write",
  judgement: "violation",
  count: 1,
  cause: "acknowledged-early",
  why: "Node 1 acknowledged it early.",
  chain: [
    { step: "acknowledged", time: 10, node: 1, process: 7, label: "17 acknowledged at offset 3", text: "…" },
    { step: "fault", time: 20, node: 1, label: "kill", text: "…" },
    { step: "elected", time: 5_000, node: 2, label: "leader in epoch 1, from offset 3", text: "…" },
    { step: "read", time: 5_001, node: 2, process: 8, label: "finds 18 at offset 3", text: "…" },
  ],
  nodes: [{ node: 1, spans: [{ from: 0, to: 900, epoch: 0, down: false }] }],
};

test("the chain of an older report becomes a diagram, with the brokers between its clients", () => {
  const { lanes, events } = diagramOf(older);
  expect(lanes.map((lane) => lane.name)).toEqual(["client 7", "broker 1", "broker 2", "client 8"]);
  expect(events.map(({ lane, from, mark }) => [lane, from, mark])).toEqual([
    [0, 1, "plain"],
    [1, undefined, "fault"],
    [2, undefined, "plain"],
    [3, 2, "damage"],
  ]);
});

test("a leader's bar ends at its kill, however late that was noticed", () => {
  expect(diagramOf(older).lanes[1]?.periods).toEqual([{ from: 0, to: 3, state: "active", label: "leader, epoch 0" }]);
});

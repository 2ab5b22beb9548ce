// The diagram of a finding whose report is too old to have one: its chain of events, on a lane for each client and broker.

import type { Diagram, DiagramEvent, DiagramLane, DiagramPeriod, Finding, NodeSpan } from "../../api/types";

export function diagramOf(finding: Finding): Diagram {
  if (finding.diagram) return finding.diagram;
  const chain = finding.chain.filter((link) => link.node !== undefined || link.process !== undefined);
  const position = (time: number) => {
    const before = chain.filter((link) => (link.time ?? 0) < time).length;
    return 2 * before + (chain[before]?.time === time ? 1 : 0);
  };
  const period = (node: number, { from, to, down, epoch }: NodeSpan): DiagramPeriod => {
    if (down) return { from: position(from), to: position(to), state: "down", label: "down" };
    // The end of a process was noticed only some time after its kill.
    const kill = chain.find((l) => l.node === node && l.label.startsWith("kill") && (l.time ?? from) > from);
    const label = epoch === undefined ? "leader" : `leader, epoch ${epoch}`;
    return { from: position(from), to: position(Math.min(to, kill?.time ?? to)), state: "active", label };
  };
  const known = finding.nodes ?? [];
  const nodes = new Set([...known.map((lane) => lane.node), ...chain.flatMap((link) => link.node ?? [])]);
  const brokers = [...nodes].map((node): DiagramLane => {
    const spans = known.find((lane) => lane.node === node)?.spans ?? [];
    return { name: `broker ${node}`, client: false, periods: spans.map((span) => period(node, span)) };
  });
  const clients = [...new Set(chain.flatMap((link) => link.process ?? []))].map((n) => ({
    name: `client ${n}`,
    client: true,
  }));
  const lanes = [...clients.slice(0, 1), ...brokers, ...clients.slice(1)];
  const lane = (name: string) => lanes.findIndex((one) => one.name === name);
  // The last response that a client received shows the violation.
  const shown = chain.findLast((link) => link.process !== undefined);
  const events = chain.map((link): DiagramEvent => {
    const { time, label, node, process, step } = link;
    const broker = lane(`broker ${node}`);
    return {
      lane: process === undefined ? broker : lane(`client ${process}`),
      ...(process !== undefined && node !== undefined && { from: broker }),
      ...(time !== undefined && { time }),
      label,
      mark: step === "fault" ? "fault" : step === "truncated" || link === shown ? "damage" : "plain",
    };
  });
  return { lanes, events };
}

// Commands that show a log position with a well-known tool.

import type { Json, Report } from "../api/types";

/** Quotes for a POSIX shell. */
const quoted = (text: string): string => (/^[\w.:,/=-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`);

/** The addresses of the nodes that a header's cluster names, joined as clients take them. */
export function bootstrap(cluster: Json | undefined): string | null {
  if (cluster === null || typeof cluster !== "object" || Array.isArray(cluster)) return null;
  const given = cluster["bootstrap"] ?? cluster["bootstrap_servers"];
  if (typeof given === "string") return given;
  const nodes = Array.isArray(cluster["nodes"]) ? cluster["nodes"] : [];
  const addresses = nodes.flatMap((n) => {
    if (n === null || typeof n !== "object" || Array.isArray(n)) return [];
    const address = n["kafka"] ?? n["kafka_addr"] ?? n["address"];
    return typeof address === "string" ? [address] : [];
  });
  return addresses.length === 0 ? null : addresses.join(",");
}

/** A kcat line that reads `count` records from an offset on, if the key names a topic-partition. */
export function kcat(
  key: string,
  offset: number,
  servers: string | null,
  isolation: string | null,
  count = 1,
): string | null {
  const cut = /^(.+)-(\d+)$/.exec(key);
  if (!cut) return null;
  const level = isolation === null ? "" : ` -X isolation.level=${quoted(isolation)}`;
  return `kcat -b ${servers === null ? '"$BOOTSTRAP"' : quoted(servers)} -C -t ${quoted(cut[1] ?? "")} -p ${cut[2]} -o ${offset} -c ${count} -e${level} -f '%p %o %k %s\\n'`;
}

/** Consecutive damaged offsets of one topic-partition. */
export interface Damage {
  key: string;
  first: number;
  last: number;
}

/**
 * The offsets of lost and duplicated records, and those at which a promise broke, in order. The offsets of consequences
 * are not among them: a consumer that steps over damage is seen at the intact records around it.
 */
export function damage(report: Pick<Report, "ledger" | "findings" | "anomalies">): Damage[] {
  const of = (key: string, ranges: number[][]) => ranges.map(([first = 0, last = 0]) => ({ key, first, last }));
  const records = (report.ledger?.partitions ?? []).flatMap(({ key, offsets }) =>
    of(key, [...offsets.lost.ranges, ...offsets.duplicated.ranges]),
  );
  const cases = (report.findings ?? [])
    .filter((finding) => finding.judgement === "violation")
    .flatMap((finding) => report.anomalies[finding.anomaly]?.places ?? [])
    .flatMap((place) => of(place.key, place.offsets.ranges));
  const all = [...records, ...cases].filter((range) => range.first >= 0);
  all.sort((a, b) => a.key.localeCompare(b.key, "en", { numeric: true }) || a.first - b.first);
  const joined: Damage[] = [];
  for (const range of all) {
    const before = joined.at(-1);
    if (before?.key === range.key && range.first <= before.last + 1) before.last = Math.max(before.last, range.last);
    else joined.push(range);
  }
  return joined;
}

/** Whether a case of this anomaly at this offset is damage. Without a ledger, every case is. */
export function isDamage(
  report: Pick<Report, "ledger" | "findings" | "anomalies">,
  anomaly: string,
  key: string,
  offset: number,
): boolean {
  if (!report.ledger || report.findings?.some((f) => f.anomaly === anomaly && f.judgement === "violation")) return true;
  return damage(report).some((range) => range.key === key && range.first <= offset && offset <= range.last);
}

/** The command that repeats the run, if the run has recorded one. */
export function rerun(header: { [key: string]: Json } | null): string | null {
  const plan = header?.["plan"];
  const command = plan && typeof plan === "object" && !Array.isArray(plan) ? plan["command"] : null;
  // It is untrusted: a shell must execute exactly one run and nothing else.
  const oneRun = /^perjury run (?:[\w .:,/=@%+-]|'[^'\p{Cc}]*')*$/u;
  return typeof command === "string" && oneRun.test(command) ? command : null;
}

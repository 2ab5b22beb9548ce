// Adding the user's own cluster to a server: texts for its administrator, and the command that needs no server.

import type { Wanted } from "./wanted";

export const SECURITY = ["PLAINTEXT", "SSL", "SASL_SSL", "SASL_PLAINTEXT"] as const;
export const MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"] as const;

export interface OwnCluster {
  name: string;
  addresses: string;
  security: (typeof SECURITY)[number];
  mechanism: (typeof MECHANISMS)[number];
  /** Whether its nodes may be broken. */
  own: boolean;
}

/** A name that plans can use: only the letters, digits and dashes of the input. */
export const plainName = (name: string): string => name.replace(/[^\w-]+/g, "-").replace(/^-+|-+$/g, "") || "mine";

/** The file that holds secrets; none without security. */
export const propertiesFile = (c: OwnCluster): string | null =>
  c.security === "PLAINTEXT" ? null : `${plainName(c.name)}.properties`;

/** The file that says how its nodes are broken. */
export const commandsFile = (c: OwnCluster): string => `${plainName(c.name)}-nodes.toml`;

/** What that file holds, for nodes that are reached by ssh. */
export function commands(c: OwnCluster): string {
  const nodes = c.addresses
    .split(",")
    .map((address, i) => `[[node]]\nid = ${i + 1}\naddress = ${JSON.stringify(address)}`);
  return `# {node} stands for a broker's id
[commands]
kill = "ssh broker-{node} systemctl kill --signal=KILL kafka"
start = "ssh broker-{node} systemctl start kafka"
pause = "ssh broker-{node} systemctl kill --signal=STOP kafka"
resume = "ssh broker-{node} systemctl kill --signal=CONT kafka"

${nodes.join("\n\n")}
`;
}

/** The table for clusters.toml. */
export function description(c: OwnCluster): string {
  const file = propertiesFile(c);
  const lines = [
    `[${plainName(c.name)}]`,
    'cluster = "attach"',
    `bootstrap_server = ${JSON.stringify(c.addresses)}`,
    ...(file === null ? [] : [`command_config = ${JSON.stringify(file)}`]),
    ...(c.own ? ["i_own_this_cluster = true", `layout = ${JSON.stringify(commandsFile(c))}`] : []),
  ];
  return `${lines.join("\n")}\n`;
}

/** What that file holds, with gaps where secrets go. */
export function properties(c: OwnCluster): string {
  const lines = [`security.protocol=${c.security}`];
  if (c.security.startsWith("SASL"))
    lines.push(`sasl.mechanism=${c.mechanism}`, "sasl.username=USER", "sasl.password=PASSWORD");
  if (c.security.endsWith("SSL"))
    lines.push("# only for a certificate authority of your own:", "# ssl.ca.location=ca.pem");
  return `${lines.join("\n")}\n`;
}

/** One word for a shell command. */
const quoted = (word: string): string => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/** The run from a terminal, with what differs from its defaults. */
export function command(c: OwnCluster, wanted: Wanted | null): string {
  const options: [string, string | null | undefined][] = [
    ["--command-config", propertiesFile(c)],
    ["--workload", wanted?.workload === "queue" ? null : wanted?.workload],
    ["--acks", wanted?.acks === "all" ? null : wanted?.acks],
    ["--time-limit", wanted?.duration],
    ["--nemesis", c.own ? wanted?.faults.join(",") : null],
  ];
  const given = options.filter((option): option is [string, string] => !!option[1]);
  const words = [["perjury run -b", c.addresses] as const, ...given].map(([name, value]) => `${name} ${quoted(value)}`);
  return [...words, ...(c.own ? [`--i-own-this-cluster --layout ${commandsFile(c)}`] : [])].join(" \\\n  ");
}

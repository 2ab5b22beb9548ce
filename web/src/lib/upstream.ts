// The addresses of published bugs. A report may come from anybody, so only the sites that Perjury cites become links.

const SITES = [
  "https://issues.apache.org/jira/browse/",
  "https://kafka.apache.org/",
  "https://github.com/confluentinc/librdkafka/issues/",
  "https://www.redpanda.com/blog/",
];

export const isUpstream = (address: string): boolean =>
  SITES.some((site) => address.startsWith(site) && /^[\w/#-]+$/.test(address.slice(site.length)));

/** "KAFKA-17754", "librdkafka#4953", or else the site. */
export function upstreamName(address: string): string {
  const [, project, number] = /([\w-]+)\/issues\/(\d+)$/.exec(address) ?? [];
  return project
    ? `${project}#${number}`
    : (/[A-Z]+-\d+$/.exec(address)?.[0] ?? new URL(address).hostname.replace(/^www\./, ""));
}

export interface Advice {
  /** The sentence that names a published bug, around its address. */
  upstream?: { before: string; address: string; after: string };
  remedy: string;
}

/** Separates the published bug, which a remedy names in its first sentence, from what helps. */
export function adviceOf(text: string): Advice {
  const [, before = "", address = "", after = "", remedy = ""] =
    /^(.*?)(https:\S*[^\s.,])(.*?\.)(?: (.*))?$/.exec(text) ?? [];
  return isUpstream(address) ? { upstream: { before, address, after }, remedy } : { remedy: text };
}

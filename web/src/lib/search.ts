// The search field of the operation table: words such as `key:orders-2 offset:118 type:timeout`.

export interface OperationSearch {
  params: Record<string, string>;
  /** Words that were not understood, with the reason. */
  problems: string[];
}

const FIELDS: Record<string, string> = {
  client: "process",
  process: "process",
  p: "process",
  f: "f",
  type: "type",
  outcome: "type",
  key: "key",
  k: "key",
  offset: "offset",
  o: "offset",
  value: "value",
  v: "value",
  error: "error",
  op: "index",
  index: "index",
};

const OUTCOMES = new Set(["ok", "fail", "info", "open"]);
const WHO = new Set(["nemesis", "cluster", "all"]);

/** What the pages call a field or a value of the API. The API's own words are understood too. */
const SPELLED = new Map([
  ["process", "client"],
  ["info", "timeout"],
  ["nemesis", "faults"],
]);

const unspelled = (word: string): string => [...SPELLED].find(([, spelled]) => spelled === word)?.[0] ?? word;

/** Only outcomes and clients are words of ours: other values are the user's. */
const isOurs = (field: string): boolean => field === "type" || field === "process";

/** The words of the text; a part in double quotes may contain spaces. */
function words(text: string): string[] {
  return [...text.matchAll(/(?:[^\s"]|"[^"]*"?)+/g)].map((m) => m[0].replaceAll('"', ""));
}

/** What a bare word most likely means: an outcome, a role, a topic-partition, a number as value, an error code. */
function bare(word: string): [string, string] | null {
  if (OUTCOMES.has(unspelled(word))) return ["type", unspelled(word)];
  if (WHO.has(unspelled(word))) return ["process", unspelled(word)];
  if (/^(send|poll|txn|assign|subscribe|crash)$/.test(word)) return ["f", word];
  if (/^\d+$/.test(word)) return ["value", word];
  if (/^_[A-Z_]+$/.test(word) || /^[A-Z]{2,}(_[A-Z]+)+$/.test(word)) return ["error", word];
  if (/-\d+$/.test(word)) return ["key", word];
  return null;
}

export function parseSearch(text: string): OperationSearch {
  const search: OperationSearch = { params: {}, problems: [] };
  for (const word of words(text)) {
    const cut = /^([a-z]+):(.*)$/.exec(word);
    const field = cut ? FIELDS[cut[1] ?? ""] : undefined;
    const given = cut?.[2] ?? "";
    const pair = field === undefined ? bare(word) : ([field, isOurs(field) ? unspelled(given) : given] as const);
    if (pair === null) {
      search.problems.push(`“${word}” names no field: use client: f: type: key: offset: value: error: op:`);
    } else if (pair[1] === "") {
      // The field is still being typed: do not search yet.
    } else if (pair[0] === "type" && !OUTCOMES.has(pair[1])) {
      search.problems.push(`type must be ok, fail, timeout or open, not “${pair[1]}”`);
    } else if (pair[0] === "offset" && !/^-?\d+$/.test(pair[1])) {
      search.problems.push(`an offset must be a number, not “${pair[1]}”`);
    } else if (pair[0] === "process" && !WHO.has(pair[1]) && !/^\d+$/.test(pair[1])) {
      search.problems.push(`a client must be a number, faults, cluster or all, not “${pair[1]}”`);
    } else if (pair[0] === "index" && !/^\d+(,\d+)*$/.test(pair[1])) {
      search.problems.push(`op takes numbers, not “${pair[1]}”`);
    } else {
      search.params[pair[0]] = pair[1];
    }
  }
  return search;
}

/** Puts a field into the text, replacing an older one; an empty value takes it out. */
export function withField(text: string, field: string, value: string): string {
  const kept = words(text).filter((w) => {
    const cut = /^([a-z]+):/.exec(w);
    const name = cut ? FIELDS[cut[1] ?? ""] : bare(w)?.[0];
    return name !== field;
  });
  const quoted = /\s/.test(value) ? `"${value}"` : (isOurs(field) && SPELLED.get(value)) || value;
  return [...kept, ...(value === "" ? [] : [`${SPELLED.get(field) ?? field}:${quoted}`])].join(" ");
}

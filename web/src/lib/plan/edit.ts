// Changing single values of a plan's text. Everything else stays as it was written, comments too.

import { parse, type TomlTable } from "smol-toml";

export type Value = string | number | boolean | string[] | Record<string, number>;

const HEADER = /^\s*\[/;
const TOP = "";

const literal = (value: Value): string => {
  if (Array.isArray(value)) return `[${value.map(literal).join(", ")}]`;
  if (typeof value !== "object") return JSON.stringify(value);
  const parts = Object.entries(value).map(([key, part]) => `${key} = ${part}`);
  return `{ ${parts.join(", ")} }`;
};

export function parsed(toml: string): TomlTable | null {
  try {
    return parse(toml);
  } catch {
    return null;
  }
}

/** The value of a key of a table; the table "" is the top level. */
export function valueIn(plan: TomlTable | null, table: string, key: string): unknown {
  const inside = table === TOP ? plan : plan?.[table];
  return inside !== null && typeof inside === "object" ? (inside as TomlTable)[key] : undefined;
}

/** The lines of a table: from the one after its header to the next header. Null where it has no header of its own. */
function linesOf(lines: string[], table: string): [number, number] | null {
  const header = table === TOP ? -1 : lines.findIndex((l) => l.replace(/\s|#.*/g, "") === `[${table}]`);
  if (header === -1 && table !== TOP) return null;
  const next = lines.findIndex((l, i) => i > header && HEADER.test(l));
  return [header + 1, next === -1 ? lines.length : next];
}

/** How many lines a key and its value take: as many as are needed to parse as TOML. */
function extent(lines: string[], from: number, end: number): number {
  for (let to = from + 1; to <= end; to++) if (parsed(lines.slice(from, to).join("\n")) !== null) return to - from;
  return 1;
}

/** The comment after a value that takes one line. */
function commentOf(line: string): string {
  const whole = JSON.stringify(parsed(line));
  for (let at = line.indexOf("#"); at !== -1; at = line.indexOf("#", at + 1)) {
    if (JSON.stringify(parsed(line.slice(0, at))) === whole) return ` ${line.slice(at)}`;
  }
  return "";
}

/**
 * The text with this value set, or without the key if the value is undefined. A text that uses unsupported syntax for
 * it, such as `run = { … }`, stays unchanged.
 */
export function withValue(toml: string, table: string, key: string, value: Value | undefined): string {
  if (parsed(toml) === null) return toml;
  const lines = toml.split("\n");
  const place = linesOf(lines, table);
  if (place === null) {
    if (value === undefined) return toml;
    // Before the tables of the matrix, which come last by convention.
    const next = lines.findIndex((l) => HEADER.test(l));
    const block = [`[${table}]`, `${key} = ${literal(value)}`, ""];
    if (next === -1) lines.splice(lines.at(-1) === "" ? lines.length - 1 : lines.length, 0, "", ...block.slice(0, 2));
    else lines.splice(next, 0, ...block);
    return checked(toml, lines, table, key, value);
  }
  const [from, end] = place;
  const at = lines.findIndex((l, i) => i >= from && i < end && l.split("=")[0]?.trim() === key && l.includes("="));
  if (at !== -1) {
    const long = extent(lines, at, end);
    const line = `${key} = ${value === undefined ? "" : literal(value)}`;
    lines.splice(at, long, ...(value === undefined ? [] : [line + (long === 1 ? commentOf(lines[at] ?? "") : "")]));
  } else if (value !== undefined) {
    let last = end;
    while (last > from && (lines[last - 1] ?? "").trim() === "") last -= 1;
    lines.splice(last, 0, `${key} = ${literal(value)}`);
  }
  return checked(toml, lines, table, key, value);
}

/** The new text if it says what it should, else the old one. */
function checked(old: string, lines: string[], table: string, key: string, value: Value | undefined): string {
  const text = lines.join("\n");
  const plan = parsed(text);
  const said = valueIn(plan, table, key);
  return plan !== null && JSON.stringify(said) === JSON.stringify(value) ? text : old;
}

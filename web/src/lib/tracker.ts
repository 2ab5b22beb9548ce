// Forms of issue trackers that open with the ticket filled in.

import type { Flavor } from "../api/client";

export interface Tracker {
  name: string;
  flavor: Flavor;
  /** An address of a project, as an example. */
  example: string;
  /** The form below the project's address, and the names of its fields. */
  form: string;
  title: string;
  text: string;
}

export const TRACKERS = {
  github: {
    name: "GitHub, Gitea",
    flavor: "github",
    example: "https://github.com/owner/repository",
    form: "/issues/new",
    title: "title",
    text: "body",
  },
  gitlab: {
    name: "GitLab",
    flavor: "github",
    example: "https://gitlab.com/group/project",
    form: "/-/issues/new",
    title: "issue[title]",
    text: "issue[description]",
  },
  jira: {
    name: "Jira",
    flavor: "jira",
    example: "https://jira.example.org/?pid=10000",
    form: "/secure/CreateIssueDetails!init.jspa",
    title: "summary",
    text: "description",
  },
} satisfies Record<string, Tracker>;

export type TrackerName = keyof typeof TRACKERS;

/** Servers refuse longer addresses. */
const URL_MAX = 8000;

/** The text below its heading, which the form has a field for. */
const below = (text: string): string => text.slice(text.indexOf("\n") + 1).trimStart();

/** What a long ticket can do without, the least needed first. The evidence has the whole ticket. */
const SPARE: [RegExp, string][] = [
  [/<details><summary>The other settings[^]*?<\/details>\n+/, ""],
  [/^(\|+ ?(?:brokers|topic|clients) ?\|).{80,}$/gm, "$1 see report.md in the evidence |"],
  [/```mermaid\n[^`]*```\n+/, ""],
  [/From the logs:\n(```|\{noformat\})\n[^]*?\n\1\n+/, ""],
  [/The versions of each API, by [^\n]*\n+(?:\|.*\n)+\n*(?:.*Never tried: .*\n+)?/, ""],
  // A part of a script is of no use.
  [/This script needs no Perjury[^]*$/, "A script that reproduces it is in report.md in the evidence.\n"],
];

/**
 * The URL of a form with the ticket in it; null if the project's URL is invalid. A text that is too long loses its
 * spare parts first, then its end.
 */
export function formUrl(tracker: Tracker, project: string, ticket: { title: string; text: string }): string | null {
  let url: URL;
  try {
    url = new URL(project.trim());
  } catch {
    return null;
  }
  if (!/^https?:$/.test(url.protocol)) return null;
  url.pathname = url.pathname.replace(/\/+$/, "") + tracker.form;
  if (tracker.flavor === "jira" && !url.searchParams.has("issuetype")) url.searchParams.set("issuetype", "1");
  url.searchParams.set(tracker.title, ticket.title);
  const filled = (text: string) => {
    url.searchParams.set(tracker.text, text);
    return url.href.length <= URL_MAX;
  };
  let text = below(ticket.text);
  for (const [part, rest] of SPARE) if (!filled(text)) text = text.replace(part, rest);
  while (!filled(text)) text = `${text.slice(0, Math.floor(text.length * 0.9)).replace(/\n.{0,200}$/, "")}\n…`;
  return url.href;
}

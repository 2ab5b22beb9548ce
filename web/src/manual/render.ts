// Turns the manual's Markdown, which is written for a code host, into pages that can be read without a script.

import Slugger from "github-slugger";
import MarkdownIt, { type Token } from "markdown-it";

/** The table of contents, and the first page. */
export const CONTENTS = "README.md";

const markdown = new MarkdownIt({ html: false });
const escape = markdown.utils.escapeHtml;

interface Entry {
  href: string;
  text: string;
}

/** The name under which a page is served. */
export function servedName(file: string): string {
  return file === CONTENTS ? "index.html" : file.replace(/\.md$/, ".html");
}

function textOf(tokens: readonly Token[]): string {
  return tokens.map((token) => (token.type === "softbreak" ? " " : token.content)).join("");
}

/** Where a link on this page leads when the manual is served; null for a file of the repository, which is not served. */
function target(href: string, file: string): string | null {
  const up = toTop(file);
  if (href.startsWith(`${up}../`)) return null;
  return href.replace(/^[\w./-]+\.md(?=#|$)/, (path) => (path === up + CONTENTS ? up || "./" : servedName(path)));
}

/** The way from a page to the manual's own folder. */
function toTop(file: string): string {
  return "../".repeat(file.split("/").length - 1);
}

function relink(tokens: readonly Token[], file: string): void {
  let isServed = true;
  for (const token of tokens) {
    if (token.type === "link_open") {
      const href = target(String(token.attrGet("href")), file);
      isServed = href !== null;
      token.attrs = href === null ? null : [["href", href]];
    }
    if (token.type.startsWith("link_") && !isServed) token.tag = "span";
  }
}

/** Parses a page. Its headings get GitHub's anchors, so that the same links work there and here. */
function parse(source: string, file = CONTENTS): { tokens: Token[]; title: string; sections: Entry[] } {
  const tokens = markdown.parse(source, {});
  const slugger = new Slugger();
  const sections: Entry[] = [];
  let title = "";
  for (const [at, token] of tokens.entries()) {
    relink(token.children ?? [], file);
    // Wide code and tables scroll, and a keyboard must be able to scroll them.
    if (token.type === "table_open" || token.type === "fence") token.attrSet("tabindex", "0");
    // The policy allows no inline style, in which a column's alignment would come.
    if (token.type === "th_open" || token.type === "td_open") token.attrs = null;
    if (token.type !== "heading_open") continue;
    const text = textOf(tokens[at + 1]?.children ?? []);
    const id = slugger.slug(text);
    token.attrSet("id", id);
    if (token.tag === "h1") title ||= text;
    if (token.tag === "h2") sections.push({ href: `#${id}`, text });
  }
  return { tokens, title, sections };
}

/** What a search finds: the text below one heading. */
export interface Passage {
  /** Its address. */
  id: string;
  page: string;
  heading: string;
  text: string;
}

export function passages(sources: ReadonlyMap<string, string>): Passage[] {
  const all: Passage[] = [];
  for (const [file, source] of sources) {
    const { tokens, title } = parse(source);
    for (const [at, token] of tokens.entries()) {
      const [text, before, last] = [textOf(token.children ?? [token]), tokens[at - 1], all.at(-1)];
      if (before?.type === "heading_open")
        all.push({ id: `${servedName(file)}#${before.attrGet("id")}`, page: title, heading: text, text: "" });
      else if (last && text !== "") last.text += `${text} `;
    }
  }
  return all;
}

function list(entries: readonly Entry[], current = ""): string {
  const item = ({ href, text }: Entry): string =>
    `<li><a href="${escape(toTop(current) + href)}"${href === current ? ' aria-current="page"' : ""}>${escape(text)}</a></li>`;
  return `<ul>${entries.map(item).join("")}</ul>`;
}

/** The pages that the table of contents links to, each once, under its headings. */
function navigation(sources: ReadonlyMap<string, string>): Map<string, Entry[]> {
  const unlisted = new Map([...sources].map(([file, source]) => [servedName(file), parse(source).title]));
  unlisted.delete(servedName(CONTENTS));
  const groups = new Map<string, Entry[]>();
  const { tokens } = parse(sources.get(CONTENTS) ?? "");
  let group = "";
  for (const [at, token] of tokens.entries()) {
    if (token.type === "heading_open" && token.tag === "h2") group = textOf(tokens[at + 1]?.children ?? []);
    for (const link of group === "" ? [] : (token.children ?? [])) {
      const href = String(link.attrGet("href"));
      const text = unlisted.get(href);
      if (text !== undefined) groups.set(group, [...(groups.get(group) ?? []), { href, text }]);
      unlisted.delete(href);
    }
  }
  return groups;
}

/** Renders every page, by the name under which it is served. `styles` are the addresses of its style sheets. */
export function render(sources: ReadonlyMap<string, string>, styles: readonly string[]): Map<string, string> {
  const groups = [...navigation(sources)];
  const page = (name: string, source: string): string => {
    const { tokens, title, sections } = parse(source, name);
    const up = toTop(name);
    const pages = groups.map(([group, entries]) => `<p>${escape(group)}</p>${list(entries, name)}`);
    return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${escape(title)} · Perjury</title>
<link rel="icon" type="image/svg+xml" href="/favicon.svg">
${styles.map((href) => `<link rel="stylesheet" href="${escape(href.startsWith("/") ? href : up + href)}">`).join("\n")}
<script src="/theme.js"></script>
<script type="module" src="${up}manual.js"></script>
</head>
<body>
<header class="frame">
<a class="wordmark" href="/">Perjury</a>
<nav class="frame-pages" aria-label="Pages"><a href="/">Runs</a><a href="${up || "./"}" aria-current="page">Manual</a><a href="/docs">API</a></nav>
</header>
<div class="manual">
<main><search class="manual-search"><input type="search" aria-label="Search the manual" placeholder="Search the manual"><ul aria-live="polite"></ul></search>
${markdown.renderer.render(tokens, markdown.options, {})}</main>
<nav class="manual-pages" aria-label="Manual">${pages.join("")}</nav>
${sections.length > 3 ? `<nav class="manual-sections" aria-label="On this page"><p>On this page</p>${list(sections)}</nav>` : ""}
</div>
</body>
</html>
`;
  };
  return new Map([...sources].map(([file, source]) => [servedName(file), page(servedName(file), source)]));
}

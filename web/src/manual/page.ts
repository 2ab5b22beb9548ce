// The manual's search, and the buttons that copy its commands.

import MiniSearch from "minisearch";
import { copyText } from "../lib/clipboard";
import type { Passage } from "./render";

const SHOWN = 10;
/** Pages in a folder of the manual share this script with the others. */
const TOP = location.pathname.replace(/(?<=\/manual\/).*/, "");

let loaded: Promise<MiniSearch<Passage>> | undefined;

async function load(): Promise<MiniSearch<Passage>> {
  const index = new MiniSearch<Passage>({ fields: ["heading", "text"], storeFields: ["page", "heading"] });
  index.addAll((await (await fetch(`${TOP}search.json`)).json()) as Passage[]);
  return index;
}

function item(content: Node | string): HTMLLIElement {
  const line = document.createElement("li");
  line.append(content);
  return line;
}

async function results(field: HTMLInputElement): Promise<(Node | string)[]> {
  try {
    const index = await (loaded ??= load());
    const found = index.search(field.value, { prefix: true, combineWith: "AND", boost: { heading: 4 } });
    if (found.length === 0 && field.value.trim() !== "") return ["Nothing was found."];
    return found.slice(0, SHOWN).map(({ id, page, heading }) =>
      Object.assign(document.createElement("a"), { href: TOP + id, textContent: page === heading ? page : `${page} › ${heading}` }));
  } catch {
    loaded = undefined;
    return ["The server does not answer."];
  }
}

const field = document.querySelector<HTMLInputElement>(".manual-search input");
field?.addEventListener("input", () => void results(field).then((all) => field.nextElementSibling?.replaceChildren(...all.map(item))));

for (const code of document.querySelectorAll("pre > code:not(.language-text)")) {
  const commands = code.classList.contains("language-console") ? code.textContent.match(/(?<=^\$ )(.*\\\n)*.*/gm) : null;
  const button = Object.assign(document.createElement("button"), { className: "button", textContent: "Copy" });
  button.addEventListener("click", () => void copyText(commands?.join("\n") ?? code.textContent).then((done) => (button.textContent = done ? "Copied" : "Not copied")));
  code.after(button);
}

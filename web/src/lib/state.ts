// What several components share: where the address points, the theme, the time.

import { signal } from "@preact/signals";
import { NOWHERE, type Place, readPlace, writePlace } from "./hash";

/** The path of the page that is shown, and what is asked of it. */
export const path = signal(location.pathname);
export const asked = signal(location.search);

/** What is open on a report page. */
export const place = signal<Place>(readPlace(location.hash));

/** Now, in steps that are fine enough for "3 minutes ago". */
export const now = signal(Date.now());

export type Theme = "auto" | "light" | "dark";
const KEY = "perjury-theme";

function storedTheme(): Theme {
  const theme = document.documentElement.dataset["theme"];
  return theme === "light" || theme === "dark" ? theme : "auto";
}

export const theme = signal<Theme>(storedTheme());

/** Increments whenever colours change, so that canvases are redrawn. */
export const colours = signal(0);

function paint(next: Theme): void {
  if (next === "auto") delete document.documentElement.dataset["theme"];
  else document.documentElement.dataset["theme"] = next;
  colours.value += 1;
}

export function setTheme(next: Theme): void {
  theme.value = next;
  paint(next);
  try {
    if (next === "auto") localStorage.removeItem(KEY);
    else localStorage.setItem(KEY, next);
  } catch {
    // Without storage the choice lasts for this page.
  }
}

/** Reads the state from the URL. */
function arrive(): void {
  if (path.value !== location.pathname) unfolded.value = new Set();
  path.value = location.pathname;
  asked.value = location.search;
  place.value = readPlace(location.hash);
}

/** Shows another page of this server. */
export function go(url: string): void {
  history.pushState(null, "", url);
  arrive();
  scrollTo(0, 0);
}

/** Opens or closes something on this page. Opening an operation or anomaly adds an entry to the browser's history. */
export function open(change: Partial<Place>, step: "push" | "replace" = "push"): void {
  const next = { ...place.value, ...change };
  if (JSON.stringify(next) === JSON.stringify(place.value)) return;
  place.value = next;
  const url = location.pathname + location.search + writePlace(next);
  if (step === "push") history.pushState(null, "", url);
  else history.replaceState(null, "", url);
}

/** The folded sections of this page that are open, by their ids. */
export const unfolded = signal<ReadonlySet<string>>(new Set());

export function fold(id: string, isOpen: boolean): void {
  if (unfolded.value.has(id) === isOpen) return;
  const next = new Set(unfolded.value);
  if (isOpen) next.add(id);
  else next.delete(id);
  unfolded.value = next;
}

/** Whether the page is being printed, where folded sections cannot be opened. */
export const printing = signal(false);
addEventListener("beforeprint", () => onPaper(true));
addEventListener("afterprint", () => onPaper(false));

/** Printing uses the light theme, and style sheets do not affect a canvas. */
function onPaper(is: boolean): void {
  printing.value = is;
  paint(is ? "light" : theme.value);
}

/** Opens a section and goes to it, or to what `inside` selects within it. */
export function reveal(id: string, inside?: string): void {
  fold(id, true);
  // The unfolded content exists one frame later.
  requestAnimationFrame(() => {
    const section = document.getElementById(id);
    const field = inside === undefined ? null : section?.querySelector<HTMLElement>(inside);
    (field ?? section)?.scrollIntoView({ block: field ? "center" : "start" });
    field?.focus({ preventScroll: true });
  });
}

/** The address that shows this place of this page again. */
export const permalink = (change: Partial<Place>): string =>
  location.href.replace(/[?#].*$/s, "") + writePlace({ ...NOWHERE, ...change });

export function listen(): void {
  addEventListener("popstate", arrive);
  addEventListener("hashchange", arrive);
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => (colours.value += 1));
  setInterval(() => (now.value = Date.now()), 15_000);
}

// What every walk needs: complaints of the browser, accessibility, width.

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

import { expect, type Locator, type Page, test } from "@playwright/test";
import type Axe from "axe-core";

const SHOTS = "test-results/screens";
const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** A global of the page, once it has evaluated `AXE`. */
declare const axe: typeof Axe;

/** Takes a screenshot if PERJURY_SCREENSHOTS is set. They are for people to look at: no test compares them. */
export async function shoot(of: Page | Locator, name: string, options: { fullPage?: boolean } = {}): Promise<void> {
  if (process.env["PERJURY_SCREENSHOTS"]) await of.screenshot({ path: `${SHOTS}/${name}.png`, ...options });
}

/** Renews a picture of the manual under `cargo xtask pictures`, which runs the tests that have the tag @picture. */
export async function picture(page: Page, name: string): Promise<void> {
  if (test.info().config.updateSnapshots === "all") await page.screenshot({ path: `manual/${name}.png` });
}

/** Collects everything that the browser complains about, violations of the content security policy among it. */
export function complaints(page: Page): string[] {
  const found: string[] = [];
  page.on("console", (message) => {
    if (message.type() === "error") found.push(message.text());
  });
  page.on("pageerror", (error) => found.push(String(error)));
  return found;
}

/** Opens a part of a report that is folded. */
export async function unfold(page: Page, id: string): Promise<void> {
  await page.getByRole("navigation", { name: "On this page" }).locator(`a[href="#${id}"]`).click();
  await expect(page.locator(`#${id} .section-body`)).toBeVisible();
}

/** Opens the Share menu of a report. */
export async function share(page: Page): Promise<Locator> {
  await page.getByRole("button", { name: "Share", exact: true }).click();
  return page.getByRole("group", { name: "Share", exact: true });
}

/** Waits until the charts show all that was asked for: until then they are drawn anew. */
export async function drawn(page: Page): Promise<void> {
  await expect(page.locator("#timeline canvas").nth(1)).toBeVisible();
  await expect(page.locator("#timeline .charts")).toHaveAttribute("aria-busy", "false");
}

export async function expectNoOverflow(page: Page): Promise<void> {
  // Charts follow a new width a frame later.
  const beyond = () => page.evaluate(() => document.documentElement.scrollWidth - window.innerWidth);
  await expect.poll(beyond, "pixels beyond the right edge").toBeLessThanOrEqual(0);
}

/** No violation as axe sees it, in the colours that are on. */
export async function expectAccessible(page: Page, only?: string[]): Promise<void> {
  // Loading axe, and describing the elements that pass, each cost more than checking a small page.
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(`${AXE}\n;undefined`);
  const options: Axe.RunOptions = {
    resultTypes: ["violations"],
    ...(only && { runOnly: { type: "rule", values: only } }),
  };
  const violations = await page.evaluate(async (asked) => (await axe.run(document, asked)).violations, options);
  const named = violations.map(
    (v) =>
      `${v.id}: ${v.nodes
        .map((n) => `${n.target.join(" ")} (${n.failureSummary})`)
        .slice(0, 3)
        .join(", ")}`,
  );
  expect(named).toEqual([]);
}

/** The same for what differs in the dark: the colours. */
export async function expectAccessibleInDark(page: Page): Promise<void> {
  await page.emulateMedia({ colorScheme: "dark" });
  await expectAccessible(page, ["color-contrast", "link-in-text-block"]);
  await page.emulateMedia({ colorScheme: "light" });
}

/** The same in light and in dark. */
export async function expectAccessibleInBoth(page: Page): Promise<void> {
  await expectAccessibleInDark(page);
  await expectAccessible(page);
}

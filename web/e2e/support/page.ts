// What every walk needs: complaints of the browser, accessibility, width.

import AxeBuilder from "@axe-core/playwright";
import { expect, type Locator, type Page, test } from "@playwright/test";

const SHOTS = "test-results/screens";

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
  // Otherwise axe describes every element that passes, and opens a second page to join the results of frames, of which there are none.
  const axe = new AxeBuilder({ page }).options({ resultTypes: ["violations"] }).setLegacyMode();
  const { violations } = await (only ? axe.withRules(only) : axe).analyze();
  const named = violations.map(
    (v) =>
      `${v.id}: ${v.nodes
        .map((n) => `${n.target.join(" ")} (${n.failureSummary})`)
        .slice(0, 3)
        .join(", ")}`,
  );
  expect(named).toEqual([]);
}

/** The same in light and in dark, which differ only in their colours. */
export async function expectAccessibleInBoth(page: Page): Promise<void> {
  await page.emulateMedia({ colorScheme: "dark" });
  await expectAccessible(page, ["color-contrast", "link-in-text-block"]);
  await page.emulateMedia({ colorScheme: "light" });
  await expectAccessible(page);
}

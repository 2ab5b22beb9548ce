// What every installed program must serve: a report and the manual. `cargo xtask install` runs this file against the demo.

import { expect, test } from "@playwright/test";
import { complaints, drawn, expectAccessibleInBoth, expectNoOverflow, shoot } from "./support/page";

test("the list leads to the report of the run with a bug", async ({ page }) => {
  const errors = complaints(page);
  await page.goto("/");
  await page.getByRole("row").filter({ hasText: "invalid" }).first().getByRole("link").first().click();
  await expect(page.getByTestId("verdict")).toContainText(/invalid/i);
  await drawn(page);
  await shoot(page, "installed");
  expect(errors).toEqual([]);
});

test("the pages lead to the manual, in which every link and image resolves", async ({ page }) => {
  const errors = complaints(page);
  await page.goto("/");
  await page.getByRole("link", { name: "Manual", exact: true }).click();
  const listed = page.getByRole("navigation", { name: "Manual" }).getByRole("link");
  await expect(listed.first()).toBeVisible();
  const addresses = await listed.evaluateAll((links) => links.map((link) => (link as HTMLAnchorElement).href));
  const [wanted, found] = [new Set<string>(), new Set<string>()];
  await page.setViewportSize({ width: 390, height: 800 });
  const cause = new URL("causes/late-end-of-transaction.html", page.url()).href;
  for (const address of [page.url(), cause, ...addresses]) {
    expect((await page.goto(address))?.ok(), address).toBe(true);
    await expectNoOverflow(page);
    const ids = await page.locator("[id]").evaluateAll((all) => all.map((one) => `#${encodeURI(one.id)}`));
    for (const id of ["", ...ids]) found.add(address + id);
    const links = await page.locator("main a").evaluateAll((all) => all.map((a) => (a as HTMLAnchorElement).href));
    for (const link of links) if (new URL(link).origin === new URL(address).origin) wanted.add(link);
  }
  for (const file of [...wanted].filter((link) => /\.(yaml|json)$|\/causes\//.test(link))) {
    if ((await page.request.get(file)).ok()) found.add(file);
  }
  expect([...wanted].filter((link) => !found.has(link))).toEqual([]);
  // A missing image, style or script is among these.
  expect(errors).toEqual([]);
});

test("the manual needs no session, and is accessible", async ({ page, context }) => {
  await context.clearCookies();
  await page.goto("/manual");
  await page.locator('main a[href="getting-started.html"]').first().click();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText(/getting started/i);
  await expectAccessibleInBoth(page);
  await page.getByRole("searchbox").fill("advertised.listen");
  const found = page.getByRole("link", { name: "Troubleshooting › The run does not start" });
  await expect(found).toHaveAttribute("href", "/manual/troubleshooting.html#the-run-does-not-start");
  await shoot(page, "manual");
});

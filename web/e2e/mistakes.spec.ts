// What a new user gets wrong, on a real server: each page says what to change. And no page is wider than its window.

import { expect, test } from "@playwright/test";
import { json, mock, SESSION } from "./support/mock";
import { complaints, expectAccessible, expectNoOverflow, shoot } from "./support/page";

const WRONG = [
  { path: "/runs/nope/20200101T000000.000Z", told: "There is no run nope", advice: "copied into the store" },
  { path: "/runs/..%2f..%2fsession/x", told: "Page not found", advice: "it may be incomplete" },
  { path: "/campaigns/nope", told: "There is no campaign nope", advice: "list of campaigns" },
  { path: "/findings/nope", told: "No run shows nope", advice: "may have been deleted" },
  { path: "/compare?a=x&b=y", told: "is not a run", advice: "list of runs" },
  { path: "/nowhere", told: "Page not found", advice: "it may be incomplete" },
  { path: "/share/a~b~1~0", told: "has expired", advice: "Ask the sender" },
];

for (const { path, told, advice } of WRONG) {
  test(`${path} says what to do`, async ({ page }) => {
    await page.goto(path);
    await expect(page.getByText(told)).toBeVisible();
    await expect(page.getByText(advice).first()).toBeVisible();
    // And a way on.
    await expect(page.getByRole("main").getByRole("link").first()).toBeVisible();
    await expectAccessible(page);
  });
}

test("whoever need not sign in is told so, and whoever opens a link that has ended", async ({ page }) => {
  await page.goto("/login?token=perjury_0");
  await expect(page.getByText("the server that printed it has stopped")).toBeVisible();
  await expect(page.getByLabel("Token")).toBeVisible();
  await mock(page, { "/session": json({ ...SESSION, open: true }) });
  await page.goto("/login");
  await expect(page.getByText("--no-token")).toBeVisible();
  await expect(page.getByLabel("Token")).toHaveCount(0);
});

const PAGES = [
  "/",
  "/?group=name",
  "/?name=e2e-broken",
  "/findings",
  "/findings/acknowledged-early",
  "/campaigns",
  "/campaigns/new",
  "/calibration",
  "/glossary",
];

for (const width of [1400, 390]) {
  test(`no page is wider than ${width} pixels`, async ({ page }) => {
    const errors = complaints(page);
    await page.setViewportSize({ width, height: 900 });
    for (const path of PAGES) {
      await page.goto(path);
      await page.waitForLoadState("networkidle");
      // Where there is little room, more has to be scrolled, also by keys.
      if (width < 400) await expectAccessible(page);
      await page.evaluate(() => document.querySelectorAll("main details").forEach((d) => d.setAttribute("open", "")));
      await expectNoOverflow(page);
      await shoot(page, `width-${width}${path.replace(/\W+/g, "-")}`);
    }
    expect(errors).toEqual([]);
  });
}

// The diagram of each family, from histories of the corpus that the server checks: on a desktop and on a phone.

import { expect, type Page, test } from "@playwright/test";
import { complaints, expectAccessibleInBoth, expectNoOverflow, shoot } from "./support/page";

const FAMILIES = [
  { history: "torn-transaction/one-partition-lost", lane: "coordinator", conclusion: /never receives offset 0/ },
  { history: "skipped-past-commit/one-record-too-late", lane: "coordinator", conclusion: /skipping offset/ },
  { history: "duplicate/new-leader-knew-no-producer", lane: "producer 0", conclusion: /appends it again/ },
  { history: "deleted-record-read/leader-deleted-less", lane: "t-0", conclusion: /the log should start at offset/ },
  { history: "inconsistent-offsets/next-leader-never-had-it", lane: "broker 2", conclusion: /at offset \d+, .* value/ },
];

/** The texts of the diagram that an arrow or another text touches, or that leave the picture or the screen. */
const spoilt = (page: Page) =>
  page
    .locator(".hero .space-time svg")
    .first()
    .evaluate((svg) => {
      const box = (element: Element) => element.getBoundingClientRect();
      // The box of a line is higher than its letters.
      const meet = (a: DOMRect, b: DOMRect) =>
        a.left < b.right && b.left < a.right && a.top + 2 < b.bottom && b.top + 2 < a.bottom;
      const all = [...svg.querySelectorAll("text, .space-time-message")];
      const right = Math.min(box(svg).right, innerWidth);
      return [...svg.querySelectorAll("text")]
        .filter((text) => box(text).right > right || all.some((it) => it !== text && meet(box(text), box(it))))
        .map((text) => text.textContent);
    });

for (const { history, lane, conclusion } of FAMILIES) {
  test(`the diagram of ${history} shows its conclusion at any width`, async ({ page }) => {
    const complained = complaints(page);
    await page.goto("/");
    await page.getByRole("button", { name: "Check a history" }).click();
    await page.locator(".upload input[type=file]").setInputFiles(`../histories/${history}.jsonl`);
    await page.getByRole("button", { name: "Check it" }).click();
    const picture = page.locator(".hero .space-time svg").first();
    await expect(picture.getByText(lane, { exact: true }).first()).toBeVisible();
    await expectAccessibleInBoth(page);
    for (const width of [1280, 390]) {
      await page.setViewportSize({ width, height: 900 });
      await expect.poll(async () => Number(await picture.getAttribute("width"))).toBeLessThan(width);
      await expect(picture.locator(".space-time-event-damage").last()).toContainText(conclusion);
      await expect.poll(() => spoilt(page)).toEqual([]);
      await expectNoOverflow(page);
      await shoot(picture, `diagram-${history.replace("/", "-")}-${width}`);
    }
    expect(complained).toEqual([]);
  });
}

test("the report of an application shows its crash points, and speaks of no broker", async ({ page }) => {
  const complained = complaints(page);
  await page.goto("/");
  await page.getByRole("button", { name: "Check a history" }).click();
  await page.locator(".upload input[type=file]").setInputFiles("../crates/check/app-checker/tests/no-flush.jsonl");
  await page.getByRole("button", { name: "Check it" }).click();
  await expect(page.getByTestId("verdict")).toContainText("Your application lost 2 of 20 records");
  await expect(page.getByTestId("answer")).toContainText("Flush the producer before you commit.");
  await expect(page.getByTestId("crash-points").getByRole("row").nth(1)).toContainText(/hold-produce.*invalid.*2 lost/);
  await page.getByRole("button", { name: "hold-produce:invoices@1" }).click();
  await expect(page.locator(".trial .proof-svg")).toContainText("effect missing");
  await expect(page.locator(".report")).not.toContainText("roker");
  await expect.poll(() => spoilt(page)).toEqual([]);
  await expectAccessibleInBoth(page);
  expect(complained).toEqual([]);
});

// The report on a recording of a published bug of Apache Kafka, which the README shows.

import { spawnSync } from "node:child_process";
import { pathToFileURL } from "node:url";
import { expect, test } from "@playwright/test";
import { complaints, picture } from "./support/page";

const RECORDING = "../crates/cli/tests/recordings/late-end-of-transaction.jsonl.gz";

function perjury(...words: string[]): number | null {
  return spawnSync(process.env["PERJURY_PROGRAM"] ?? "perjury", words, { stdio: "ignore" }).status;
}

test("a bug of Kafka is named, drawn and linked to its issue on the first screen @picture", async ({ page }, info) => {
  const errors = complaints(page);
  const [store, file] = [info.outputPath("store"), info.outputPath("evidence.html")];
  expect(perjury("check", RECORDING, "--keep", "kafka-txn", "--store", store)).toBe(1);
  expect(perjury("evidence", `${store}/latest`, "--out", file)).toBe(0);
  await page.setViewportSize({ width: 1280, height: 860 });
  await page.goto(pathToFileURL(file).href);
  const hero = page.locator(".hero");
  await expect(hero).toContainText("a late request ended a later transaction");
  await expect(hero.locator("svg.proof-svg").first()).toBeInViewport({ ratio: 1 });
  await expect(hero.getByRole("link", { name: /KAFKA-17754/ }).first()).toBeInViewport();
  await picture(page, "kafka-bug");
  expect(errors).toEqual([]);
});

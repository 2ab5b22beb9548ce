// The report on a recording of the README's example: a published bug of Apache Kafka, with its captured requests.

import { spawnSync } from "node:child_process";
import { cpSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { expect, test } from "@playwright/test";
import { complaints, picture } from "./support/page";

const RECORDING = "e2e/support/late-end-with-capture.jsonl.gz";
const REQUESTS = "e2e/support/late-end-requests.pcapng";

function perjury(...words: string[]): number | null {
  return spawnSync(process.env["PERJURY_PROGRAM"] ?? "perjury", words, { stdio: "ignore" }).status;
}

test("a bug of Kafka is named, drawn and linked to its issue on the first screen @picture", async ({ page }, info) => {
  const errors = complaints(page);
  const [store, file] = [info.outputPath("store"), info.outputPath("evidence.html")];
  expect(perjury("check", RECORDING, "--keep", "kafka-txn", "--store", store)).toBe(1);
  // Evidence cites the requests only if it contains them.
  cpSync(REQUESTS, `${store}/latest/findings/late-end-of-transaction/requests.pcapng`);
  expect(perjury("evidence", `${store}/latest`, "--out", file)).toBe(0);
  await page.setViewportSize({ width: 1280, height: 1080 });
  await page.goto(pathToFileURL(file).href);
  const hero = page.locator(".hero");
  await expect(hero).toContainText("a delayed EndTxn ended the next transaction");
  await expect(hero.locator("svg.proof-svg").first()).toBeInViewport({ ratio: 1 });
  await expect(hero.getByRole("link", { name: /KAFKA-17754/ }).first()).toBeInViewport();
  const proof = hero.locator("svg.proof-svg").first();
  for (const words of ["proxy", "holds the request", "later transaction"]) await expect(proof).toContainText(words);
  await picture(page, "kafka-bug");
  expect(errors).toEqual([]);
});

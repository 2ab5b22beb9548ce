import { defineConfig } from "@playwright/test";

import { ENTRANCE, SIGNED_IN } from "./e2e/support/sign-in";

/** The files that answer all their requests themselves. The others share the server's store, and add runs to it. */
const MOCKED = ["kinds.spec.ts", "pages.spec.ts"];

export default defineConfig({
  testDir: "e2e",
  globalSetup: "./e2e/support/sign-in",
  outputDir: "test-results",
  reporter: [["list"]],
  workers: 2,
  projects: [
    { name: "server", testIgnore: MOCKED, workers: 1 },
    { name: "mocked", testMatch: MOCKED, workers: 1 },
  ],
  // Once more for what a starved machine broke; the list then calls it flaky. A defect fails twice.
  retries: 1,
  // Screenshots of long pages and accessibility checks take their time on a busy machine.
  timeout: 300_000,
  expect: { timeout: 60_000 },
  use: {
    // Otherwise a click on something that is missing waits for as long as its whole test may take.
    actionTimeout: 60_000,
    baseURL: new URL(ENTRANCE).origin,
    storageState: SIGNED_IN,
    viewport: { width: 1280, height: 900 },
    launchOptions: {
      // Debian's package; Playwright's own browsers are not downloaded.
      executablePath: process.env["CHROMIUM"] ?? "/usr/bin/chromium",
      // No sandbox, since tests also run as root in containers; no background traffic, since the machine may be offline.
      args: [
        "--no-sandbox",
        "--disable-gpu",
        "--disable-quic",
        "--no-first-run",
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-sync",
      ],
    },
  },
});

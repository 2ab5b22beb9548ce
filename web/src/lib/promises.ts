// The result of each promise in one report, in words.

import type { PromiseResult } from "../api/types";
import { integer, plural } from "./format";

/** The names of promises that are not their keys with spaces. */
const NAMES: Record<string, string> = { "exactly-once": "exactly-once", "share-delivery": "share groups" };

export const promiseName = (key: string): string => NAMES[key] ?? key.replaceAll("-", " ");

/** What a result rests on, as a sentence. */
export function groundsOf(result: PromiseResult): string {
  switch (result.result) {
    case "broken":
      return `By ${[...new Set(result.by.map((breach) => breach.anomaly))].join(", ")}.`;
    case "kept":
      return `${integer(result.occasions.count)} ${result.occasions.what}.`;
    case "not-tested":
      return result.why;
    case "not-promised": {
      const records = (["lost", "duplicated"] as const).flatMap((fate) => {
        const count = result.allowed?.[fate];
        return count ? `${plural(count, "acknowledged record")} ${fate}` : [];
      });
      const cases = Object.entries(result.allowed?.cases ?? {}).map(([name, n]) => `${plural(n, "case")} of ${name}`);
      const damage = (records.length > 0 ? records : cases).join(", ");
      return `With ${result.settings.join(" and ")}${damage && `: ${damage}`}.`;
    }
  }
}

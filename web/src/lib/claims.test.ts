import { describe, expect, it } from "vitest";
import type { ClaimReport, ClaimSource } from "../api/types";
import { claimGroups, settlement } from "./claims";

const claim = (name: string, holds: boolean, source: ClaimSource): ClaimReport => ({
  claim: name,
  meaning: `${name} is so`,
  holds,
  source,
});

describe("claims", () => {
  it("are grouped by who says so, those that hold first", () => {
    const all = [claim("a", false, "rows"), claim("b", true, "format"), claim("c", true, "format")];
    expect(claimGroups(all).map((g) => [g.title, g.claims.map((c) => c.claim)])).toEqual([
      ["Implied by the format", ["b", "c"]],
      ["Refuted by the history", ["a"]],
    ]);
  });

  it("name the option that would settle the verdict, if any would", () => {
    const missing = ["a", "b"].map((name) => ({ ...claim(name, false, "format"), would_settle: true }));
    expect(settlement([claim("c", false, "format")])).toBeNull();
    expect(settlement([...missing, claim("c", false, "format")])).toBe(
      "If you know that a is so, and that b is so, check again with `--assume a,b`.",
    );
  });
});

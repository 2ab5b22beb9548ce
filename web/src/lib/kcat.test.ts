import { describe, expect, it } from "vitest";
import type { Report } from "../api/types";
import { bootstrap, damage, isDamage, kcat, rerun } from "./kcat";

describe("commands to copy", () => {
  it("read one record where the anomaly is", () => {
    expect(kcat("orders-eu-2", 118, "127.0.0.1:9092", "read_committed")).toBe(
      "kcat -b 127.0.0.1:9092 -C -t orders-eu -p 2 -o 118 -c 1 -e -X isolation.level=read_committed -f '%p %o %k %s\\n'",
    );
    expect(kcat("7", 118, null, null)).toBeNull();
    expect(kcat("a'b $(x)-0", 1, null, null)).toContain(`-t 'a'\\''b $(x)'`);
  });
  it("point at lost and duplicated records and at a finding's own cases, not at its consequences", () => {
    const at = (...ranges: number[][]) => ({ ranges, more: 0 });
    const offsets = { present: at([0, 4]), lost: at([5, 7]), duplicated: at([20, 20]) };
    const report = {
      ledger: { partitions: [{ key: "t-0", offsets }] },
      findings: [{ anomaly: "lost-write", judgement: "violation", explains: ["poll-skip"] }],
      anomalies: {
        "lost-write": { places: [{ key: "t-0", offsets: at([6, 8]) }] },
        "poll-skip": { places: [{ key: "t-0", offsets: at([9, 9]) }] },
      },
    } as unknown as Report;
    expect(damage(report)).toEqual([
      { key: "t-0", first: 5, last: 8 },
      { key: "t-0", first: 20, last: 20 },
    ]);
    expect([5, 9].map((offset) => isDamage(report, "poll-skip", "t-0", offset))).toEqual([true, false]);
    expect(damage({ anomalies: {} })).toEqual([]);
    expect(kcat("t-0", 5, null, null, 4)).toContain("-o 5 -c 4 ");
  });
  it("find the brokers in the header", () => {
    expect(bootstrap({ nodes: [{ kafka: "a:1" }, { kafka_addr: "b:2" }, 3] })).toBe("a:1,b:2");
    expect(bootstrap({ bootstrap: "c:3" })).toBe("c:3");
    expect(bootstrap(null)).toBeNull();
    expect(bootstrap({ nodes: [] })).toBeNull();
  });
  it("start the same run again", () => {
    const command = "perjury run --acks 1 --seed 18446744073709551615";
    expect(rerun({ plan: { command } })).toBe(command);
    expect(rerun({ plan: { command: null } })).toBeNull();
    expect(rerun({ plan: { command: `${command}; sh x` } })).toBeNull();
    expect(rerun({})).toBeNull();
    expect(rerun(null)).toBeNull();
  });
});

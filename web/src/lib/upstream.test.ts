import { readFileSync, readdirSync } from "node:fs";
import { expect, it } from "vitest";
import { adviceOf, isUpstream, upstreamName } from "./upstream";

it("links every bug that Perjury cites", () => {
  const folder = "../crates/core/report/src/catalogue/causes";
  const catalogue = readdirSync(folder)
    .map((file) => readFileSync(`${folder}/${file}`, "utf8"))
    .join("");
  const links = catalogue.match(/(?<=link: ")[^"]+/g) ?? [];
  expect(links).not.toEqual([]);
  for (const address of links)
    expect(
      adviceOf(`A bug: see ${address} for details. Kafka 4.0 fixes it. Upgrade.`),
      "is its site in SITES?",
    ).toEqual({
      upstream: { before: "A bug: see ", address, after: " for details." },
      remedy: "Kafka 4.0 fixes it. Upgrade.",
    });
});

it.each([
  "https://example.org/KAFKA-1",
  "https://kafka.apache.org.example.org/a",
  "https://github.com/confluentinc/librdkafka/issues/../../../a/b",
  "javascript:void(0)",
])("leaves %s as text", (address) => {
  expect(isUpstream(address)).toBe(false);
  expect(adviceOf(`See ${address}.`)).toEqual({ remedy: `See ${address}.` });
});

it("names a bug as its tracker does", () => {
  expect(upstreamName("https://issues.apache.org/jira/browse/KAFKA-17754")).toBe("KAFKA-17754");
  expect(upstreamName("https://github.com/confluentinc/librdkafka/issues/4953")).toBe("librdkafka#4953");
  expect(upstreamName("https://www.redpanda.com/blog/a-bug")).toBe("redpanda.com");
});

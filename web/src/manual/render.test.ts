import { expect, test } from "vitest";
import { render } from "./render.ts";

const pages = render(
  new Map([
    ["README.md", "# Manual\n\n[first](b.md)\n\n## Guides\n\n- [a](a.md), [again](a.md#x)\n\n## More\n\n[b](b.md)"],
    [
      "a.md",
      "# Page A\n\n## `perjury run`\n\n## Twice\n\n## Twice\n\n[b](b.md#c) [home](README.md) [code](../../x.rs)",
    ],
    ["b.md", "# Page <B>\n\n<script>alert(1)</script> [web](https://example.org/a.md)\n\n| n |\n|--:|\n| 1 |"],
  ]),
  [],
);

test("links lead to the served pages, and those into the repository become text", () => {
  expect([...pages.keys()]).toEqual(["index.html", "a.html", "b.html"]);
  expect(pages.get("a.html")).toContain('<a href="b.html#c">b</a> <a href="./">home</a> <span>code</span>');
  expect(pages.get("b.html")).toContain('href="https://example.org/a.md"');
});

test("headings have GitHub's anchors", () => {
  expect(pages.get("a.html")?.match(/(?<=<h2 id=")[^"]+/g)).toEqual(["perjury-run", "twice", "twice-1"]);
});

test("the navigation follows the groups of the table of contents", () => {
  expect(pages.get("a.html")).toContain(
    '<p>Guides</p><ul><li><a href="a.html" aria-current="page">Page A</a></li></ul><p>More</p><ul><li><a href="b.html">Page &lt;B&gt;</a></li></ul>',
  );
});

test("markup stays text, and no style is inline", () => {
  expect(pages.get("b.html")).not.toMatch(/<script>alert|style=/);
});

test("a page in a folder reaches the other pages, the script and the styles", () => {
  const sources = new Map([
    ["README.md", "# Manual\n\n## Guides\n\n[a](a.md)"],
    ["a.md", "# A\n\n[c](causes/c.md#harm)"],
    ["causes/c.md", "# C\n\n[a](../a.md#x) [home](../README.md) [code](../../x.rs)"],
  ]);
  const served = render(sources, ["manual.css"]);
  expect(served.get("a.html")).toContain('<a href="causes/c.html#harm">');
  const page = served.get("causes/c.html");
  expect(page).toContain('<a href="../a.html#x">a</a> <a href="../">home</a> <span>code</span>');
  for (const address of ["../a.html", "../manual.css", "../manual.js"]) expect(page).toContain(`="${address}"`);
});

import { describe, expect, it } from "vitest";
import { formUrl, TRACKERS } from "./tracker";

const DRAWN = "```mermaid\nsequenceDiagram\n  A->>B: x\n```\n\n";
const ticket = { title: "3 records lost & found", text: `## 3 records\n\n**Expected:** all\n\n${DRAWN}| a |\n` };

const filled = (url: string | null) => new URL(url ?? "").searchParams;

describe("a filled form", () => {
  it("has title and text in the fields of each tracker, without the heading", () => {
    const github = formUrl(TRACKERS.github, "https://github.com/team/broker/", ticket);
    expect(github).toMatch(/^https:\/\/github\.com\/team\/broker\/issues\/new\?/);
    expect(filled(github).get("title")).toBe(ticket.title);
    expect(filled(github).get("body")).toMatch(/^\*\*Expected:\*\* all\n\n```mermaid/);
    const gitlab = formUrl(TRACKERS.gitlab, "https://gitlab.com/team/broker", ticket);
    expect(gitlab).toContain("/team/broker/-/issues/new?");
    expect(filled(gitlab).get("issue[description]")).toContain("Expected");
    const jira = filled(formUrl(TRACKERS.jira, "https://jira.example.org/?pid=7", ticket));
    expect([jira.get("pid"), jira.get("issuetype"), jira.get("summary")]).toEqual(["7", "1", ticket.title]);
  });

  it("leaves long settings to the evidence before anything else", () => {
    const text = `${ticket.text}| brokers | ${"a.b=1, ".repeat(900)}|\nperjury run\n`;
    const body = filled(formUrl(TRACKERS.github, "https://x.example/a/b", { ...ticket, text })).get("body");
    expect(body).toContain(`${DRAWN}| a |\n| brokers | see report.md in the evidence |\nperjury run\n`);
  });

  it("loses its diagram next, and its end only if it must", () => {
    const drawn = ticket.text.replace("  A->>B: x\n", "  A->>B: x\n".repeat(200));
    const text = drawn + "| row |\n".repeat(400);
    const long = formUrl(TRACKERS.github, "https://x.example/a/b", { ...ticket, text });
    expect(filled(long).get("body")).not.toContain("mermaid");
    expect(filled(long).get("body")).toMatch(/row \|\n$/);
    const huge = formUrl(TRACKERS.github, "https://x.example/a/b", {
      ...ticket,
      text: ticket.text + "y ".repeat(9000),
    });
    expect(huge?.length).toBeLessThanOrEqual(8000);
    expect(filled(huge).get("body")).toMatch(/…$/);
  });

  it("has a script whole or not at all", () => {
    const script = `This script needs no Perjury. It exits with 1:\n\`\`\`\n${"print(1)\n".repeat(900)}\`\`\`\n`;
    const url = formUrl(TRACKERS.github, "https://x.example/a/b", { ...ticket, text: ticket.text + script });
    expect(filled(url).get("body")).toMatch(/\| a \|\nA script that reproduces it is in report.md in the evidence.\n$/);
  });

  it("is there for addresses of the web alone", () => {
    expect(formUrl(TRACKERS.github, "javascript:alert(1)", ticket)).toBeNull();
    expect(formUrl(TRACKERS.github, "team/broker", ticket)).toBeNull();
  });
});

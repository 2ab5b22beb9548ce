// Adds the manual to the built pages, under manual/.

import { readdirSync, readFileSync, statSync } from "node:fs";
import type { Plugin } from "vite";
import { passages, render } from "./render.ts";

export function manual(): Plugin {
  return {
    name: "perjury:manual",
    // After the pages' own style sheet has its name.
    enforce: "post",
    apply: "build",
    buildStart(): void {
      this.emitFile({ type: "chunk", id: "src/manual/page.ts", fileName: "manual/manual.js" });
    },
    generateBundle(_options, bundle): void {
      const add = (name: string, source: string | Uint8Array): void => {
        this.emitFile({ type: "asset", fileName: `manual/${name}`, source });
      };
      const sources = new Map<string, string>();
      for (const file of readdirSync("manual", { recursive: true, encoding: "utf8" })) {
        if (file.endsWith(".md")) sources.set(file, readFileSync(`manual/${file}`, "utf8"));
        else if (statSync(`manual/${file}`).isFile()) add(file, readFileSync(`manual/${file}`));
      }
      const styles = Object.keys(bundle).filter((name) => name.endsWith(".css"));
      add("search.json", JSON.stringify(passages(sources)));
      add("manual.css", readFileSync("src/manual/manual.css"));
      for (const [name, page] of render(sources, [...styles.map((name) => `/${name}`), "manual.css"])) add(name, page);
    },
  };
}

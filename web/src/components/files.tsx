// What each file was taken for, how much of it was used, and what it can prove.

import type { JSX } from "preact";
import type { FileAccount } from "../api/types";
import { capital, integer } from "../lib/format";
import { Scroll } from "./basics";

export function Files({ files }: { files: FileAccount[] }): JSX.Element {
  return (
    <Scroll>
      <table class="partitions" data-testid="files">
        <thead>
          <tr>
            <th scope="col">File</th>
            <th scope="col">Taken for</th>
            <th scope="col">Lines used</th>
            <th scope="col">Claims</th>
          </tr>
        </thead>
        <tbody>
          {files.map((file) => (
            <tr key={file.name}>
              <th scope="row" class="mono">
                {file.name}
              </th>
              <td data-name="Taken for">{file.taken_for}</td>
              <td data-name="Lines used">
                {integer(file.lines_used)} of {integer(file.lines)}
              </td>
              <td data-name="Claims">{capital(file.claims.join("; ")) || "None"}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

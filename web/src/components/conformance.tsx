// How a broker has answered each version of each API.

import type { ApiConformance } from "../api/types";
import { Scroll } from "./basics";

const COLUMNS = { right: "Right", wrong: "Wrong", refused: "Refused", never_tried: "Never tried" } as const;
const KEYS = Object.keys(COLUMNS) as (keyof typeof COLUMNS)[];

/** Ascending numbers, such as "0-3, 5". */
function ranges(versions: number[]): string {
  const firsts = versions.filter((one) => !versions.includes(one - 1));
  const lasts = versions.filter((one) => !versions.includes(one + 1));
  return firsts.map((first, at) => (first === lasts[at] ? `${first}` : `${first}-${lasts[at]}`)).join(", ");
}

const isTried = ({ right, wrong, refused }: ApiConformance): boolean =>
  right.length + wrong.length + refused.length > 0;

export function Conformance({ apis }: { apis: ApiConformance[] }) {
  const others = apis.filter((one) => !isTried(one)).map((one) => one.api);
  return (
    <>
      <p class="quiet">The versions of each API that the broker lists, by what became of their requests.</p>
      <Scroll>
        <table data-testid="conformance">
          <thead>
            <tr>
              <th scope="col">API</th>
              {KEYS.map((key) => (
                <th key={key} scope="col">
                  {COLUMNS[key]}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {apis.filter(isTried).map((one) => (
              <tr key={one.api}>
                <th scope="row">{one.api}</th>
                {KEYS.map((key) => (
                  <td key={key}>
                    {key === "wrong" ? <b class="defect-expected">{ranges(one[key])}</b> : ranges(one[key])}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
      {others.length > 0 && <p>Never tried: {others.join(", ")}.</p>}
    </>
  );
}

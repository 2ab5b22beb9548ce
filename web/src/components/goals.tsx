// The goals of a plan: each target and its measured value.

import type { Goal } from "../api/types";
import { Scroll, Shape } from "./basics";

export function Goals({ goals }: { goals: Goal[] }) {
  return (
    <Scroll>
      <table class="compare-figures">
        <thead>
          <tr>
            <th scope="col">Figure</th>
            <th scope="col">Goal</th>
            <th scope="col">Measured</th>
            <th scope="col">Met</th>
          </tr>
        </thead>
        <tbody>
          {goals.map((g) => (
            <tr key={g.name}>
              <th scope="row">{g.name}</th>
              <td>{g.aim}</td>
              <td>{g.measured}</td>
              <td>
                {g.met !== undefined && (
                  <span class={`verdict small verdict-${g.met ? "valid" : "invalid"}`}>
                    <Shape kind={g.met ? "valid" : "invalid"} size={12} />
                    <span>{g.met ? "met" : "missed"}</span>
                  </span>
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

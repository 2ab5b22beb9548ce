// The picture of one case: the operations that prove it, its cycle, or the order that ends.

import { api } from "../api/client";
import type { Example, Operation } from "../api/types";
import { show } from "../lib/operation";
import { stepsOf } from "../lib/proof/cycle";
import { prefixOf } from "../lib/proof/prefix";
import { fieldsOf } from "../lib/report";
import { useFetch } from "../lib/use-fetch";
import { Loading, Problem } from "./basics";
import { Cycle } from "./cycle";
import { LongestPrefix } from "./prefix";
import { ProofChart } from "./proof-chart";
import { useRun } from "./run-context";

/** A picture with more than this is unreadable. */
const DRAWN_MAX = 12;
/** More operations of a case are not fetched. */
const OPS_MAX = 64;

/** The operations that a case names. */
export function useOperations({ ops }: Example) {
  const { id } = useRun();
  const wanted = ops.slice(0, OPS_MAX).join();
  return useFetch(wanted === "" ? null : `${id} ${wanted}`, (s) => api.operations(id, { index: wanted }, s));
}

interface Props {
  anomaly: string;
  example: Example;
  operations: Operation[];
}

export function Proof({ anomaly, example, operations }: Props) {
  const { timeline } = useRun();
  const about = {
    key: example.key ?? null,
    offset: example.offset ?? null,
    value: example.value === undefined ? null : show(example.value),
    lost: anomaly.startsWith("lost-"),
  };
  const fields = fieldsOf(example);
  const steps = stepsOf(fields);
  const prefix = prefixOf(fields);
  return (
    <>
      {steps.length > 0 && <Cycle steps={steps} />}
      <ProofChart
        operations={operations.slice(0, DRAWN_MAX)}
        about={about}
        fault={example.fault ?? null}
        timeline={timeline}
      />
      {prefix && <LongestPrefix prefix={prefix} culprit={example.ops[0] ?? null} />}
      {operations.length > DRAWN_MAX && <p class="quiet">The first {DRAWN_MAX} of its operations are drawn.</p>}
    </>
  );
}

/** The same for a case whose operations are not there yet. */
export function CaseOf({ anomaly, example }: Omit<Props, "operations">) {
  const { data, error, loading } = useOperations(example);
  return (
    <div class="section-body">
      {loading && <Loading what="the operations" />}
      {error && <Problem error={error} />}
      {data && <Proof anomaly={anomaly} example={example} operations={data.operations} />}
    </div>
  );
}

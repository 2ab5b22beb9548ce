// Which runs can be run again.

import type { RunDetail } from "../api/types";
import { isOfApplication } from "./application";

/** A watch has injected nothing that could be repeated. */
export const isRepeatable = (plan: unknown): boolean => typeof plan === "object" && plan !== null && !("watch" in plan);

/** Each trial of an application has only one fault already. */
export const isShrinkable = ({ plan, report }: RunDetail): boolean => isRepeatable(plan) && !isOfApplication(report);

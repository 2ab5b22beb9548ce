// Two sides that were compared by id: what was sent, and what was received.

import type { Report } from "../api/types";

export const isOfSides = (report: Report | null | undefined): boolean => report?.model === "sides";

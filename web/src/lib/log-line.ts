// Reading a line that a node printed.

/** Text without terminal colours; everything else stays as it was printed. */
export const uncoloured = (text: string): string => text.replace(/\u001b\[[0-9;?]*[ -/]*[@-~]/g, "");

/** A line without its leading timestamp, for places that show the time themselves. */
export const undated = (text: string): string =>
  text.replace(/^\[?\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d([.,]\d+)?(Z|[+-]\d\d:?\d\d)?\]?\s+/, "");

/** Warnings and errors, by the words that servers print in capitals. */
export function level(text: string): "error" | "warn" | "" {
  const head = text.slice(0, 120);
  if (/\b(ERROR|FATAL|CRITICAL)\b|panicked at/.test(head)) return "error";
  return /\bWARN(ING)?\b/.test(head) ? "warn" : "";
}

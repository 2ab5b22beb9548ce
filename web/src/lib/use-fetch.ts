import { useEffect, useRef, useState } from "preact/hooks";
import { ApiError } from "../api/client";

export interface Fetched<T> {
  data: T | null;
  error: ApiError | null;
  /** Whether an answer is on its way; older data stays meanwhile. */
  loading: boolean;
  reload: () => void;
}

/** After how long a server that did not answer is asked again, ms. */
export const RETRY = 3000;

/**
 * Fetches when `key` changes, and again every `everyMs` while that is not null and the page is visible. Outdated
 * responses are dropped. It keeps retrying while the server is unreachable.
 */
export function useFetch<T>(
  key: string | null,
  load: (signal: AbortSignal) => Promise<T>,
  everyMs: number | null = null,
): Fetched<T> {
  const [state, setState] = useState<Omit<Fetched<T>, "reload">>({ data: null, error: null, loading: key !== null });
  const [turn, setTurn] = useState(0);
  const shown = useRef<string | null>(null);
  useEffect(() => {
    if (key === null) {
      shown.current = null;
      setState({ data: null, error: null, loading: false });
      return;
    }
    const abort = new AbortController();
    const same = shown.current === key;
    let again = 0;
    setState((s) => ({ data: same ? s.data : null, error: same && isAway(s.error) ? s.error : null, loading: true }));
    shown.current = key;
    load(abort.signal).then(
      (data) => abort.signal.aborted || setState({ data, error: null, loading: false }),
      (e: unknown) => {
        if (abort.signal.aborted) return;
        const error = problem(e);
        setState((s) => ({ ...s, error, loading: false }));
        if (isAway(error)) again = window.setTimeout(() => setTurn((t) => t + 1), RETRY);
      },
    );
    return () => {
      abort.abort();
      clearTimeout(again);
    };
  }, [key, turn]);
  useEffect(() => {
    if (everyMs === null) return;
    const timer = setInterval(() => document.hidden || setTurn((t) => t + 1), everyMs);
    return () => clearInterval(timer);
  }, [everyMs]);
  // A new request counts as loading, although the effect that sends it has not run yet.
  return { ...state, loading: state.loading || shown.current !== key, reload: () => setTurn((t) => t + 1) };
}

export interface Action {
  busy: boolean;
  error: ApiError | null;
  /** Runs the action once; a second press while it is in progress is ignored. */
  run: () => void;
  /** Cancels it, if it honours the signal. */
  cancel: () => void;
}

/** An action on the server, started by a press. */
export function useAction(act: (signal: AbortSignal) => Promise<unknown>): Action {
  const [state, setState] = useState<{ busy: boolean; error: ApiError | null }>({ busy: false, error: null });
  const abort = useRef(new AbortController());
  const run = () => {
    if (state.busy) return;
    const { signal } = (abort.current = new AbortController());
    setState({ busy: true, error: null });
    act(signal).then(
      () => setState({ busy: false, error: null }),
      (e: unknown) => setState({ busy: false, error: signal.aborted ? null : problem(e) }),
    );
  };
  return { ...state, run, cancel: () => abort.current.abort() };
}

const isAway = (error: ApiError | null): boolean => error?.code === "offline";

const problem = (e: unknown): ApiError =>
  e instanceof ApiError ? e : new ApiError(0, "page", String(e), "Reload the page.");

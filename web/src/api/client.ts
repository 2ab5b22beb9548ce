import { signal } from "@preact/signals";
import type { Answers, ErrorAnswer, JsonObject, Preparing, PreparingAnswer } from "./types";

/** An error response of the API; `hint` says what to change. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    readonly code: string,
    message: string,
    readonly hint: string,
  ) {
    super(message);
  }
}

export type Params = Record<string, string | number | null | undefined>;

/**
 * Parses JSON and keeps integers beyond 2^53, such as seeds, as text if the browser exposes their source. The reviver
 * costs time, so it runs only where such an integer may be.
 */
export function parseJson(text: string): unknown {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  const exact = (_key: string, value: unknown, context?: { source?: string }) =>
    typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(context?.source ?? "")
      ? context?.source
      : value;
  return JSON.parse(text, exact as (key: string, value: unknown) => unknown);
}

function query(params: Params): string {
  const given = Object.entries(params).filter(([, v]) => v !== null && v !== undefined && v !== "");
  const text = new URLSearchParams(given.map(([k, v]) => [k, String(v)])).toString();
  return text === "" ? "" : `?${text}`;
}

/** A route as the server's description names it, such as `GET /api/v1/runs/{name}/{time}`. */
type Route = keyof Answers;

/** What a request sends; a body that is an object goes as JSON. */
interface Ask {
  /** The values of the path parameters, in order. */
  of?: string[];
  params?: Params;
  body?: unknown;
  signal?: AbortSignal | undefined;
}

/** The CSRF token, from `GET /session`; every request that changes something carries it. */
let csrf = "";

export function setCsrf(token: string): void {
  csrf = token;
}

const enc = encodeURIComponent;

async function send(route: string, { of = [], params = {}, body, signal }: Ask): Promise<Response> {
  const [method, template = ""] = route.split(" ");
  const rest = [...of];
  const path = template.replace(/\{\w+\}/g, () => enc(rest.shift() ?? ""));
  const headers: Record<string, string> = {};
  if (method !== "GET" && csrf !== "") headers["x-csrf-token"] = csrf;
  const raw = body instanceof Blob;
  if (body !== undefined && !raw) headers["content-type"] = "application/json";
  const more = { ...(method === "GET" ? {} : { method }), ...(Object.keys(headers).length > 0 ? { headers } : {}) };
  const content = body === undefined ? {} : { body: raw ? body : JSON.stringify(body) };
  try {
    return await fetch(path + query(params), { ...more, ...content, signal: signal ?? null });
  } catch (e) {
    if (signal?.aborted) throw e;
    throw new ApiError(
      0,
      "offline",
      "The server does not answer.",
      "Start it again with `perjury serve`, then reload.",
    );
  }
}

/** The error in a response; `body` is null if it is not JSON. */
function refusal(status: number, body: unknown): ApiError {
  const error: Partial<ErrorAnswer["error"]> = (body as ErrorAnswer | null)?.error ?? {};
  const { code = "error", message = `The server answered ${status}.`, hint = "" } = error;
  return new ApiError(status, code, message, hint);
}

/** What the server is preparing before it can respond; null while nothing is pending. */
export const preparing = signal<Preparing | null>(null);

/** The delay between retries, ms, and their maximum number: after half a day something is wrong. */
const ASK_AGAIN = 1000;
const ASKS_MAX = 43_200;

/** Resolves after a delay, or at once when it is aborted. */
const pause = (ms: number, signal: AbortSignal | undefined) =>
  new Promise<void>((done) => {
    const timer = setTimeout(done, ms);
    signal?.addEventListener("abort", () => {
      clearTimeout(timer);
      done();
    });
  });

/** Like `send`, but retries while the response is *not yet*. A request that changes something is sent only once. */
async function answered(route: Route, how: Ask): Promise<Response> {
  let response = await send(route, how);
  let waited = false;
  try {
    for (let asks = 0; response.status === 202 && route.startsWith("GET") && asks < ASKS_MAX; asks++) {
      preparing.value = (parseJson(await response.text()) as PreparingAnswer).preparing;
      waited = true;
      await pause(ASK_AGAIN, how.signal);
      response = await send(route, how);
    }
    return response;
  } finally {
    if (waited) preparing.value = null;
  }
}

/** The content of a response; throws on an error. */
async function told(response: Response): Promise<unknown> {
  const text = await response.text();
  if (response.ok && text === "") return undefined;
  let body: unknown;
  try {
    body = parseJson(text);
  } catch {
    throw new ApiError(
      response.status,
      "not-json",
      `The server answered ${response.status} without JSON.`,
      "See its log.",
    );
  }
  if (response.ok) return body;
  throw refusal(response.status, body);
}

async function ask<R extends Route>(route: R, how: Ask = {}): Promise<Answers[R]> {
  return (await told(await answered(route, how))) as Answers[R];
}

/** A file that the server generates on request, with the name that the server gives it. */
async function file(route: string, how: Ask): Promise<File> {
  const response = await send(route, how);
  if (!response.ok) await told(response);
  const [, name = "evidence"] = /filename="(.+)"/.exec(response.headers.get("content-disposition") ?? "") ?? [];
  return new File([await response.blob()], name);
}

export function runPath(id: string): string {
  return id.split("/").map(enc).join("/");
}

export const fileUrl = (id: string, file: string) =>
  `/api/v1/runs/${runPath(id)}/files/${file.split("/").map(enc).join("/")}`;

export const listRuns = (params: Params, signal?: AbortSignal) => ask("GET /api/v1/runs", { params, signal });

type Run = "GET /api/v1/runs/{name}/{time}";

/** The markup of a ticket: GitHub's, which GitLab and Gitea read, too, or Jira's. */
export type Flavor = "github" | "jira";

/** What a report page asks about one run: a server answers it, or the data inside a one-file report. */
export interface RunSource {
  detail(id: string, signal?: AbortSignal): Promise<Answers[Run]>;
  timeline(id: string, params: Params, signal?: AbortSignal): Promise<Answers[`${Run}/timeline`]>;
  operations(id: string, params: Params, signal?: AbortSignal): Promise<Answers[`${Run}/operations`]>;
  log(id: string, params: Params, signal?: AbortSignal): Promise<Answers[`${Run}/log`]>;
  nodeLog(id: string, params: Params, signal?: AbortSignal): Promise<Answers[`${Run}/logs`]>;
  glossary(signal?: AbortSignal): Promise<Answers["GET /api/v1/glossary"]>;
  /** A one-file report's own metadata: hashes, and a signature if it was signed. */
  seal?: { manifest?: Record<string, unknown> | undefined; signature?: Record<string, unknown> | undefined };
  /** Which operations are included, if not necessarily all. */
  held?: "whole" | "window" | "shrunk";
  /** The report as a ticket of an issue tracker. */
  ticket(id: string, flavor: Flavor, params?: Params): Promise<Answers[`${Run}/ticket`]>;
}

/** The parts of a run's id, for paths. */
const at = (id: string) => id.split("/");

const server: RunSource = {
  detail: (id, signal) => ask("GET /api/v1/runs/{name}/{time}", { of: at(id), signal }),
  timeline: (id, params, signal) => ask("GET /api/v1/runs/{name}/{time}/timeline", { of: at(id), params, signal }),
  operations: (id, params, signal) => ask("GET /api/v1/runs/{name}/{time}/operations", { of: at(id), params, signal }),
  log: (id, params, signal) => ask("GET /api/v1/runs/{name}/{time}/log", { of: at(id), params, signal }),
  nodeLog: (id, params, signal) => ask("GET /api/v1/runs/{name}/{time}/logs", { of: at(id), params, signal }),
  glossary: (signal) => ask("GET /api/v1/glossary", { signal }),
  ticket: (id, flavor, params) =>
    ask("GET /api/v1/runs/{name}/{time}/ticket", { of: at(id), params: { flavor, ...params } }),
};

/** The most points that a server returns for a timeline; with more operations, it samples them. */
export const POINTS_MAX = 20_000;

/** The routes of one run. */
export let api: RunSource = server;

/** Whether this page is a one-file report: there is no server to ask, and nothing but this run. */
export let alone = false;

/** Answers everything from `source` from now on: the page is a one-file report. */
export function standAlone(source: RunSource = api): void {
  api = source;
  alone = true;
}

/** Routes that change something, or that cover more than one run. */
export const service = {
  trend: (name: string, signal?: AbortSignal) => ask("GET /api/v1/trends", { params: { name }, signal }),
  findings: (run: string | null, signal?: AbortSignal) => ask("GET /api/v1/findings", { params: { run }, signal }),
  decide: (body: { cluster: string; signature: string; status: string; ticket: string }) =>
    ask("PUT /api/v1/findings", { body }),
  changes: (signal?: AbortSignal) => ask("GET /api/v1/changes", { signal }),
  timetables: (signal?: AbortSignal) => ask("GET /api/v1/timetables", { signal }),
  setTimetable: (name: string, body: { cron: string; toml?: string; paused?: boolean }) =>
    ask("PUT /api/v1/timetables/{name}", { of: [name], body }),
  removeTimetable: (name: string) => ask("DELETE /api/v1/timetables/{name}", { of: [name] }),
  compare: (a: string, b: string, signal?: AbortSignal) => ask("GET /api/v1/compare", { params: { a, b }, signal }),
  remove: (id: string, violation: boolean) =>
    ask("DELETE /api/v1/runs/{name}/{time}", { of: at(id), params: { violation: violation ? "yes" : null } }),
  pin: (id: string, pinned: boolean) =>
    ask(`${pinned ? "PUT" : "DELETE"} /api/v1/runs/{name}/{time}/pin`, { of: at(id) }),
  retention: (signal?: AbortSignal) => ask("GET /api/v1/retention", { signal }),
  prune: () => ask("POST /api/v1/retention"),
  planSchema: (signal?: AbortSignal) => ask("GET /api/v1/plans/schema", { signal }) as Promise<JsonObject>,
  examplePlans: (signal?: AbortSignal) => ask("GET /api/v1/plans/named", { signal }),
  validate: (toml: string, signal?: AbortSignal) => ask("POST /api/v1/plans/validate", { body: { toml }, signal }),
  planChoices: (signal?: AbortSignal) => ask("GET /api/v1/plans/choices", { signal }),
  doctor: (toml: string, signal?: AbortSignal) => ask("POST /api/v1/plans/doctor", { body: { toml }, signal }),
  campaigns: (params: Params, signal?: AbortSignal) => ask("GET /api/v1/campaigns", { params, signal }),
  campaign: (id: string, signal?: AbortSignal) => ask("GET /api/v1/campaigns/{id}", { of: [id], signal }),
  calibrations: (signal?: AbortSignal) => ask("GET /api/v1/calibrations", { signal }),
  calibration: (id: string, signal?: AbortSignal) => ask("GET /api/v1/calibrations/{id}", { of: [id], signal }),
  start: (toml: string, name: string) => ask("POST /api/v1/campaigns", { body: { toml, name } }),
  steer: (id: string, what: "pause" | "resume" | "cancel") => ask(`POST /api/v1/campaigns/{id}/${what}`, { of: [id] }),
  judge: (id: string) => ask("POST /api/v1/runs/{name}/{time}/report", { of: at(id) }),
  findingsSoFar: (id: string, signal?: AbortSignal) =>
    ask("GET /api/v1/runs/{name}/{time}/findings", { of: at(id), signal }),
  evidence: (id: string, what: Export, params: Params, signal: AbortSignal) =>
    file(`GET /api/v1/runs/{name}/{time}/${what}`, { of: at(id), params, signal }),
  fileTicket: (id: string, params: Params) => ask("POST /api/v1/runs/{name}/{time}/ticket", { of: at(id), params }),
  stop: (id: string) => ask("POST /api/v1/runs/{name}/{time}/stop", { of: at(id) }),
  replay: (id: string) => ask("POST /api/v1/runs/{name}/{time}/replay", { of: at(id) }),
  shrink: (id: string, finding: string) =>
    ask("POST /api/v1/runs/{name}/{time}/shrink", { of: at(id), params: { finding } }),
  share: (id: string, hours: number, include_private: boolean) =>
    ask("POST /api/v1/runs/{name}/{time}/share", { of: at(id), body: { hours, include_private } }),
  links: (id: string, signal?: AbortSignal) => ask("GET /api/v1/runs/{name}/{time}/share", { of: at(id), signal }),
  unshare: (id: string, link: string) =>
    ask("DELETE /api/v1/runs/{name}/{time}/share/{link}", { of: [...at(id), link] }),
  upload: (facts: UploadFacts, file: Blob) => ask("POST /api/v1/histories", { params: facts, body: file }),
  session: (signal?: AbortSignal) => ask("GET /api/v1/session", { signal }),
  login: (token: string) => ask("POST /api/v1/session", { body: { token } }),
  logout: () => ask("DELETE /api/v1/session"),
};

/** The files that the server makes of a run. */
export type Export = "evidence" | "report.html" | "records.csv";

/** What uploaded files do not say themselves. */
export type UploadFacts = Partial<
  Record<"name" | "consistency_model" | "config" | "assume" | "role" | "pattern" | "id" | "promise", string>
>;

export const eventsUrl = (id: string | null) => (id === null ? "/api/v1/events" : `/api/v1/runs/${runPath(id)}/events`);

// Every request of the dashboard is made here. The types are generated from the OpenAPI description,
// so the type checker rejects a route, a parameter or a member that is not documented.
import createClient from "openapi-fetch";
import type { paths } from "./openapi";

export type Report = Awaited<ReturnType<typeof getStatus>>;
export type Finding = Report["health"];
export type Stage = Report["stages"][number];
export type Operator = Report["operators"][number];
export type Call = NonNullable<Report["calls"]>[number];
export type Edge = Report["edges"][number];
export type History = Awaited<ReturnType<typeof getHistory>>;
export type Snapshot = Awaited<ReturnType<typeof getSnapshots>>["snapshots"][number];
export type Attempt = Awaited<ReturnType<typeof getAttempts>>["attempts"][number];
export type Sample = Awaited<ReturnType<typeof getSample>>;
export type Profile = Awaited<ReturnType<typeof getProfile>>;
export type Frame = Profile["other"];

/** An answer of the server that is not a success. */
export class HttpError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

export const messageOf = (error: unknown) => (error instanceof Error ? error.message : String(error));

const tokenKey = `weir-token:${location.pathname}`;
export const hasToken = () => sessionStorage.getItem(tokenKey) !== null;
export const setToken = (token: string) => sessionStorage.setItem(tokenKey, token);

/** Moves the token of a link from the fragment to the tab's storage, so that neither the address bar nor a copied link shows it. */
export function takeTokenFromLink() {
  const fragment = new URLSearchParams(location.hash.slice(1));
  const token = fragment.get("token");
  if (token === null) return;
  setToken(token);
  fragment.delete("token");
  const link = new URL(location.href);
  link.hash = String(fragment);
  history.replaceState(null, "", link);
}

/** A request fails after this time, in addition to the time for which it asks the server to wait. */
const timeout = 10_000;

// The routes are relative to the page, so that a proxy may serve the job under a path prefix.
const client = createClient<paths>({ baseUrl: new URL(".", location.href).href, cache: "no-store" });
client.use({
  onRequest({ request }) {
    const token = sessionStorage.getItem(tokenKey);
    if (token) request.headers.set("Authorization", `Bearer ${token}`);
  },
});

const within = (wait = 0) => ({ signal: AbortSignal.timeout(timeout + wait) });

async function answer<T>(request: Promise<{ data?: T; error?: unknown; response: Response }>): Promise<T> {
  const { data, error, response } = await request.catch((cause) => {
    // Each browser has its own words for a lost connection and for a timeout, and none of them names the job.
    const unanswered = cause instanceof TypeError || cause instanceof DOMException;
    throw unanswered ? new Error("The job does not answer.", { cause }) : cause;
  });
  if (response.ok && data !== undefined) return data;
  const listed = typeof error === "object" && error && "errors" in error && Array.isArray(error.errors) ? error.errors : [];
  throw new HttpError(response.status, listed.join("\n") || `HTTP ${response.status} ${response.statusText}`);
}

export const getStatus = () => answer(client.GET("/weir/status", within()));
export const getSnapshots = () => answer(client.GET("/weir/snapshots", within()));
export const getAttempts = () => answer(client.GET("/weir/attempts", within()));
export const getHistory = (since: number) => answer(client.GET("/weir/history", { params: { query: { since } }, ...within() }));
export const getSample = (edge: string, records: number, wait: number) =>
  answer(client.GET("/weir/sample", { params: { query: { edge, records, wait } }, ...within(wait) }));
/** Returns the text of the response, because parsing would round large numbers. */
export const getKeyState = (operator: string, query: { key: string; state: string; committed: boolean }, wait = 50_000) =>
  answer(
    client.GET("/weir/state/{operator}", {
      params: { path: { operator }, query: { ...query, wait } },
      parseAs: "text",
      ...within(wait),
    }),
  );
export interface RowsQuery {
  from?: string;
  prefix?: string;
  descending: boolean;
  cursor?: string;
  limit: number;
}
/** Returns the text of the response, like getKeyState. */
export const getRows = (operator: string, query: RowsQuery) =>
  answer(client.GET("/weir/state/{operator}/rows", { params: { path: { operator }, query }, parseAs: "text", ...within() }));
export const getProfile = (duration: number) =>
  answer(client.GET("/weir/profile", { params: { query: { duration } }, ...within(duration) }));

/** The result of an operation. A savepoint whose output is not committed has a location and a failure. */
export interface Outcome {
  location?: string;
  checkpointId?: number;
  "failure-cause"?: { "stack-trace": string };
}

/** The operation has begun, but the job does not report its result. */
export class UnknownOutcome extends Error {}

const maxFailedPolls = 5;

async function outcome(poll: () => Promise<{ status: { id: string }; operation?: Outcome | null }>): Promise<Outcome> {
  for (let failures = 0; ; ) {
    try {
      const { status, operation } = await poll();
      if (status.id === "COMPLETED" && operation) return operation;
      failures = 0;
    } catch (error) {
      if (++failures === maxFailedPolls) throw new UnknownOutcome(messageOf(error));
    }
    await new Promise((resolve) => setTimeout(resolve, 300));
  }
}

export async function takeCheckpoint(job: string) {
  const accepted = await answer(client.POST("/jobs/{job}/checkpoints", { params: { path: { job } }, body: {}, ...within() }));
  const params = { path: { job, trigger: accepted["request-id"] } };
  return outcome(() => answer(client.GET("/jobs/{job}/checkpoints/{trigger}", { params, ...within() })));
}

function savepointOutcome(job: string, trigger: string) {
  const params = { path: { job, trigger } };
  return outcome(() => answer(client.GET("/jobs/{job}/savepoints/{trigger}", { params, ...within() })));
}

export async function takeSavepoint(job: string, directory: string) {
  const body = { "target-directory": directory };
  const accepted = await answer(client.POST("/jobs/{job}/savepoints", { params: { path: { job } }, body, ...within() }));
  return savepointOutcome(job, accepted["request-id"]);
}

export async function stopJob(job: string, targetDirectory: string, drain: boolean) {
  const body = { targetDirectory, drain };
  const accepted = await answer(client.POST("/jobs/{job}/stop", { params: { path: { job } }, body, ...within() }));
  return savepointOutcome(job, accepted["request-id"]);
}

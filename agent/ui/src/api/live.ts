import { useEffect, useMemo } from "preact/hooks";
import { Signal, useSignal } from "../signal";
import { type Answer, ApiError, fetchAnswer, messageOf, token, withQuery, writes } from "./http";
import { connection, exchange, read } from "./socket";

export interface Live<T> {
  data?: T;
  error?: ApiError;
}

interface Mode {
  /** Milliseconds between reads, for routes without blocking queries. */
  poll?: number;
  /** A list that can be long: the socket only says when it changed, and it is fetched compressed. */
  bulk?: boolean;
}

const SHORTEST_PAUSE_MS = 200;
const RETRY_MS = 2000;
/** A long answer is read less often, which bounds the work of both the page and the server. */
const BYTES_PER_MS = 1000;

/** Counts the reads that were refused, which is how an expired token shows. */
export const refusals = new Signal(0);

/** Ends early when it is aborted, when this page writes, and when the connection comes back. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      for (const stop of stops) stop();
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    const stops = [writes.listen(end), connection.listen(end)];
    signal.addEventListener("abort", end);
  });
}

async function next(path: string, mode: Mode, index: string, signal: AbortSignal): Promise<Answer> {
  if (index && !mode.poll && connection.value === "open") {
    const answer = await exchange(withQuery(path, `index=${index}&wait=30s`), { signal, head: mode.bulk });
    if (!mode.bulk) return answer;
  }
  return mode.bulk ? fetchAnswer(path, signal) : read(path, signal);
}

/** The health route answers 429 for an unhealthy cluster, with the usual body. */
function unhealthy(error: unknown): Answer {
  if (error instanceof ApiError && error.status === 429 && error.message.startsWith("{"))
    return { body: error.message, index: "" };
  throw error;
}

async function follow(path: string, mode: Mode, state: Signal<Live<unknown>>, signal: AbortSignal) {
  let last: Answer = { body: "", index: "" };
  while (!signal.aborted) {
    let wait = RETRY_MS;
    try {
      const answer = await next(path, mode, last.index, signal).catch(unhealthy);
      if (answer.body !== last.body) state.set({ data: JSON.parse(answer.body) });
      if (answer.index !== last.index && connection.value === "open") wait = SHORTEST_PAUSE_MS;
      wait = Math.max(mode.poll ?? wait, answer.body.length / BYTES_PER_MS);
      last = answer;
    } catch (thrown) {
      if (signal.aborted) return;
      const error = thrown instanceof ApiError ? thrown : new ApiError(500, messageOf(thrown));
      const gone = error.status === 403 || error.status === 404;
      state.set({ data: gone ? undefined : state.value.data, error });
      if (error.status === 403) refusals.set(refusals.value + 1);
      if (error.status === 403 || error.status === 501) wait = 5 * RETRY_MS;
      last = { body: "", index: "" };
    }
    await pause(wait, signal);
  }
}

interface Watch {
  state: Signal<Live<unknown>>;
  users: number;
  abort?: AbortController;
}
const watches = new Map<string, Watch>();
token.listen(() => watches.clear());

/** The current answer of a GET route. Components that name the same path share one request. Null reads nothing. */
export function useLive<T>(path: string | null, { poll, bulk }: Mode = {}): Live<T> {
  const key = `${useSignal(token)} ${path}`;
  const watch = useMemo(() => {
    const found: Watch = watches.get(key) ?? { state: new Signal({}), users: 0 };
    if (path) watches.set(key, found);
    return found;
  }, [key, path]);
  useEffect(() => {
    if (!path) return;
    if (watch.users++ === 0) {
      watch.abort = new AbortController();
      void follow(path, { poll, bulk }, watch.state, watch.abort.signal);
    }
    return () => {
      if (--watch.users > 0) return;
      watch.abort?.abort();
      if (watches.get(key) === watch) watches.delete(key);
    };
  }, [watch, key, path, poll, bulk]);
  return useSignal(watch.state) as Live<T>;
}

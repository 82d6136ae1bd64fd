import { plainRefusal } from "../model/refusal";
import { Signal } from "../signal";
import { base, stored } from "../site";

export class ApiError extends Error {
  /** `status` is 0 when the agent did not answer. */
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}
export const messageOf = (error: unknown) => (error instanceof Error ? error.message : String(error));

export interface Answer {
  body: string;
  index: string;
}

const keptToken = stored("localStorage", "token");
export const token = new Signal(keptToken.read());
token.listen(() => keptToken.write(token.value));
addEventListener("storage", () => token.set(keptToken.read()));

/** Aborts the requests of a token when that is given up, so that their answers reach no other user. */
let ofToken = new AbortController();
let formerToken = token.value;
token.listen(() => {
  if (formerToken) {
    ofToken.abort();
    ofToken = new AbortController();
  }
  formerToken = token.value;
});
export const whileSignedIn = (signal?: AbortSignal) =>
  signal ? AbortSignal.any([signal, ofToken.signal]) : ofToken.signal;

const keptRegion = stored("sessionStorage", "region");
export const region = new URLSearchParams(location.search).get("region") ?? keptRegion.read();
keptRegion.write(region);

/** Whether the last plain request got any answer. */
export const reachable = new Signal(true);
/** Counts this page's writes. */
export const writes = new Signal(0);

/** A template tag that percent-encodes every value: api`/v1/job/${id}?namespace=${namespace}`. */
export function api(parts: TemplateStringsArray, ...values: (string | number | boolean)[]): string {
  return String.raw(parts, ...values.map(encodeURIComponent));
}

export const withQuery = (path: string, query: string) => `${path}${path.includes("?") ? "&" : "?"}${query}`;
export const inRegion = (path: string) => (region ? withQuery(path, api`region=${region}`) : path);
export const agentUrl = (path: string) => new URL(`..${path}`, base).href;
export const socketUrl = (path: string) => agentUrl(path).replace(/^http/, "ws");

/** What a write does only if its request names it. */
export interface Harm {
  ID: string;
  Text: string;
}
/** The harms that the user is being asked about. */
export const harmQuestion = new Signal<{ harms: Harm[]; answer: (agrees: boolean) => void } | undefined>(undefined);

/** Asks about the harms, and returns the path that names them. Throws if the user does not agree. */
export async function withConsent(path: string, harms: Harm[] = []): Promise<string> {
  if (harms.length === 0) return path;
  harmQuestion.value?.answer(false);
  const agrees = await new Promise<boolean>((answer) => harmQuestion.set({ harms, answer }));
  if (!agrees) throw new Error("You have not agreed to its harm.");
  return withQuery(path, harms.map((harm) => api`accept=${harm.ID}`).join("&"));
}

function harmsOf(error: unknown): Harm[] | undefined {
  if (!(error instanceof ApiError) || error.status !== 409 || !error.message.startsWith("{")) return undefined;
  return (JSON.parse(error.message) as { Harms?: Harm[] }).Harms;
}

export async function request(method: string, path: string, body?: unknown, abort?: AbortSignal): Promise<Response> {
  const signal = whileSignedIn(abort);
  let response: Response;
  try {
    response = await fetch(agentUrl(inRegion(path)), {
      method,
      signal,
      cache: "no-store",
      headers: {
        ...(token.value ? { "X-Nomad-Token": token.value } : {}),
        ...(method === "GET" ? {} : { Accept: "application/json" }),
      },
      body: body === undefined || body instanceof Blob ? body : JSON.stringify(body),
    });
  } catch {
    if (!signal.aborted) reachable.set(false);
    throw new ApiError(0, "The agent does not answer.");
  }
  reachable.set(response.status !== 502 && response.status !== 504);
  if (!response.ok) throw new ApiError(response.status, plainRefusal(await response.text()) || response.statusText);
  return response;
}

export async function fetchAnswer(path: string, signal?: AbortSignal): Promise<Answer> {
  const response = await request("GET", path, undefined, signal);
  return { body: await response.text(), index: response.headers.get("X-Nomad-Index") ?? "" };
}

/** A write that is refused for its harms is sent again if the user agrees to them. */
export async function put<T = unknown>(path: string, body?: unknown, method = "PUT"): Promise<T> {
  let text: string;
  try {
    text = await (await request(method, path, body)).text();
  } catch (error) {
    const harms = harmsOf(error);
    if (!harms?.length) throw error;
    return put(await withConsent(path, harms), body, method);
  }
  writes.set(writes.value + 1);
  return (text ? JSON.parse(text) : undefined) as T;
}
/** Makes a write fail if the object has changed since it was read at that index or revision. 0: it must not exist. */
export const ifStill = (path: string, read: number) => withQuery(path, `cas=${read}`);
export const remove = (path: string) => put(path, undefined, "DELETE");

/** Saves as a file of no particular type, so that the browser never renders a task's content. */
export function save(name: string, parts: BlobPart[]) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

// The one connection that carries all waiting reads and streams. multiplexer.h describes the protocol.
import { Signal } from "../signal";
import { type Answer, ApiError, fetchAnswer, inRegion, socketUrl, token, whileSignedIn } from "./http";

interface Message {
  ID?: number;
  Status?: number;
  Index?: string;
  Body: string;
  End: boolean;
}

const PING_MS = 15_000;
const LOST: Message = { Status: 0, Body: "The connection to the agent was lost.", End: true };

export const connection = new Signal<"connecting" | "open" | "lost">("connecting");
const waiting = new Map<number, (message: Message) => void>();
let socket: WebSocket;
let lastId = 0;

function connect(attempt: number) {
  const own = (socket = new WebSocket(socketUrl("/v1/multiplex")));
  let heard = false;
  const drop = () => {
    clearInterval(ping);
    own.onclose = own.onmessage = own.onopen = null;
    own.close();
    connection.set("lost");
    for (const deliver of [...waiting.values()]) deliver(LOST);
    setTimeout(connect, Math.min(500 * 2 ** attempt, 8000), attempt + 1);
  };
  // A connection that died without a word is noticed by its silence.
  const ping = setInterval(() => {
    if (!heard) return drop();
    heard = false;
    own.send("{}");
  }, PING_MS);
  own.onclose = drop;
  own.onopen = () => {
    heard = true;
    attempt = 0;
    connection.set("open");
  };
  own.onmessage = (event: MessageEvent<string>) => {
    heard = true;
    const message = JSON.parse(event.data) as Message;
    waiting.get(message.ID ?? 0)?.(message);
  };
}
connect(0);

async function isOpen(): Promise<boolean> {
  if (connection.value === "connecting") {
    await new Promise<void>((resolve) => {
      const stop = connection.listen(() => resolve(stop()));
    });
  }
  return connection.value === "open";
}

interface Options {
  signal?: AbortSignal;
  /** Asks for no body. */
  head?: boolean;
  /** Takes the body piece by piece. */
  piece?: (text: string) => void;
}

/** One GET over the socket. */
export async function exchange(path: string, { signal: abort, head = false, piece }: Options): Promise<Answer> {
  const signal = whileSignedIn(abort);
  if (!(await isOpen())) throw new ApiError(0, LOST.Body);
  signal.throwIfAborted();
  const id = ++lastId;
  const answer = { body: "", index: "" };
  return new Promise((resolve, reject) => {
    const end = (error?: ApiError) => {
      waiting.delete(id);
      signal.removeEventListener("abort", cancel);
      if (error) reject(error);
      else resolve(answer);
    };
    const cancel = () => {
      socket.send(JSON.stringify({ ID: id }));
      end(new ApiError(0, "Cancelled."));
    };
    signal.addEventListener("abort", cancel);
    waiting.set(id, ({ Status: status = 200, Index, Body, End }) => {
      if (status < 200 || status > 299) return end(new ApiError(status, Body || `The agent answered ${status}.`));
      answer.index ||= Index ?? "";
      if (!piece) answer.body += Body;
      else if (Body) piece(Body);
      if (End) end();
    });
    socket.send(JSON.stringify({ ID: id, Path: inRegion(path), Token: token.value, Head: head }));
  });
}

/** A read that is answered at once. It also works where a proxy passes no WebSockets. */
export async function read(path: string, signal?: AbortSignal): Promise<Answer> {
  return (await isOpen()) ? exchange(path, { signal }) : fetchAnswer(path, signal);
}

export async function get<T>(path: string, signal?: AbortSignal): Promise<T> {
  return JSON.parse((await read(path, signal)).body) as T;
}

/** Like get(), but what does not exist is undefined. */
export async function find<T>(path: string): Promise<T | undefined> {
  try {
    return await get<T>(path);
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return undefined;
    throw error;
  }
}

// What only the nodes know, read from several of them.
import { useEffect, useState } from "preact/hooks";
import { useSignal } from "../signal";
import { api, token } from "./http";
import { pause } from "./live";
import { get } from "./socket";
import type { Node } from "./types";

/** A page asks this many nodes at most. */
export const MOST_NODES_ASKED = 50;
const AT_ONCE = 4;

export const askedNodes = (nodes: Node[]) => nodes.filter((node) => node.Status === "ready").slice(0, MOST_NODES_ASKED);

/** The answers of `askedNodes(nodes)`, by their ids. Null stands for a node that has not answered. */
export function useFromNodes<T>(path: string, nodes: Node[], pollMs: number): Map<string, T | null> {
  const [answers, setAnswers] = useState(new Map<string, T | null>());
  const secret = useSignal(token);
  const ids = askedNodes(nodes)
    .map((node) => node.ID)
    .sort()
    .join();

  useEffect(() => {
    const abort = new AbortController();
    const wanted = ids.split(",").filter(Boolean);
    setAnswers((old) => new Map([...old].filter(([id]) => wanted.includes(id))));

    const follow = async (share: string[]) => {
      while (!abort.signal.aborted) {
        for (const id of share) {
          const answer = await get<T>(path + api`?node_id=${id}`, abort.signal).catch(() => null);
          if (abort.signal.aborted) return;
          setAnswers((old) => new Map(old).set(id, answer));
        }
        await pause(pollMs, abort.signal);
      }
    };
    for (let lane = 0; lane < AT_ONCE; lane++) void follow(wanted.filter((_, i) => i % AT_ONCE === lane));
    return () => abort.abort();
  }, [path, ids, pollMs, secret]);

  return answers;
}

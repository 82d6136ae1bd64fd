import { useEffect, useState } from "preact/hooks";
import { useSignal } from "../signal";
import { ApiError, messageOf, token } from "./http";
import { pause } from "./live";
import { exchange, read } from "./socket";

const KEPT_LINES = 10_000;

export interface LogLine {
  key: number;
  Time: string;
  JobID: string;
  AllocID: string;
  Task: string;
  Stream: string;
  NodeName: string;
  Text: string;
}

interface Frame {
  Lines: LogLine[];
  Unsearched: { NodeID: string; NodeName: string; Reason: string }[];
  Truncated: boolean;
}

export interface Found {
  lines: LogLine[];
  unsearched: Frame["Unsearched"];
  answered?: boolean;
  /** Older lines may match too. */
  truncated?: boolean;
  /** Lines came faster than they can be followed. */
  skipped?: boolean;
  error?: string;
}

const NOTHING: Found = { lines: [], unsearched: [] };

/** Takes one answer piece by piece, and shows all of it so far after each frame that has news. */
function frameReader(show: (found: Found) => void) {
  let found = NOTHING;
  let begun = "";
  let count = 0;

  return (piece: string) => {
    const texts = (begun + piece).split("\n");
    begun = texts.pop() ?? "";

    for (const text of texts) {
      const { Lines, Unsearched, Truncated } = JSON.parse(text) as Frame;
      if (found.answered && Lines.length + Unsearched.length + found.unsearched.length === 0) continue;

      found = {
        lines: [...found.lines, ...Lines.map((line) => ({ ...line, key: count++ }))].slice(-KEPT_LINES),
        unsearched: Unsearched,
        answered: true,
        truncated: found.truncated ?? Truncated,
        skipped: found.skipped || (found.answered && Truncated),
      };
      show(found);
    }
  };
}

/** Searches while `query` is not null, and again when `round` changes. After a lost connection it begins anew. */
export function useLogSearch(query: string | null, follow: boolean, round = 0): Found {
  const [found, show] = useState(NOTHING);
  const secret = useSignal(token);

  useEffect(() => {
    const abort = new AbortController();
    const { signal } = abort;
    const path = `/v1/logs/search?${query}&follow=${follow}`;

    async function search() {
      do {
        try {
          if (follow) await exchange(path, { signal, piece: frameReader(show) });
          else frameReader(show)((await read(path, signal)).body);
        } catch (error) {
          if (signal.aborted) return;
          show((before) => ({ ...before, error: messageOf(error) }));
          if (error instanceof ApiError && error.status === 400) return;
        }
        await pause(2000, signal);
      } while (follow && !signal.aborted);
    }

    show(NOTHING);
    if (query !== null) void search();
    return () => abort.abort();
  }, [query, follow, round, secret]);
  return found;
}

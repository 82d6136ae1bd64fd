import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { api, messageOf, request, save, token } from "../api/http";
import { pause } from "../api/live";
import { exchange } from "../api/socket";
import type { Allocation } from "../api/types";
import { distinct, fromBase64, matches, plural, shortId } from "../format";
import { useParameter } from "../router";
import { useSignal } from "../signal";
import { Action } from "./action";
import { Card, Choice, Empty, Notice, Search } from "./basics";

const MOST_STREAMS = 24;
const KEPT_LINES = 10_000;
const SHOWN_LINES = 1000;
const LONGEST_LINE = 4096;
const TAIL_BYTES = 256 << 10;
// eslint-disable-next-line no-control-regex
const ESCAPES = /\x1b\[[0-9;?]*[A-Za-z]|\r/g;

interface Line {
  key: number;
  alloc: string;
  text: string;
}

const logPath = (alloc: string, task: string, type: string) =>
  api`/v1/client/fs/logs/${alloc}?task=${task}&type=${type}`;

/** The latest lines of some allocations, in the order of their arrival: logs have no timestamps to merge by. */
class Tail {
  lines: Line[] = [];
  errors = new Map<string, string>();
  changed = true;
  private count = 0;

  /** Ends when the log does. After a lost connection its end is read anew. */
  async follow(alloc: string, path: string, signal: AbortSignal) {
    while (!signal.aborted) {
      try {
        return void (await exchange(path, { signal, piece: this.reader(alloc) }));
      } catch (error) {
        this.errors.set(alloc, messageOf(error));
        this.changed = true;
        await pause(2000, signal);
      }
    }
  }

  private reader(alloc: string) {
    const decoder = new TextDecoder();
    let open: Line | undefined; // the line whose end has not come yet
    return (frame: string) => {
      if (this.errors.delete(alloc)) this.lines = this.lines.filter((line) => line.alloc !== alloc);
      const data = fromBase64((JSON.parse(frame) as { Data?: string | null }).Data ?? "");
      for (const part of decoder.decode(data, { stream: true }).split(/(?<=\n)/)) {
        if (!part) continue;
        if (!open) this.lines.push((open = { key: this.count++, alloc, text: "" }));
        open.text = (open.text + part.replace("\n", "")).replace(ESCAPES, "").slice(0, LONGEST_LINE);
        if (part.endsWith("\n")) open = undefined;
      }
      this.lines.splice(0, this.lines.length - KEPT_LINES);
      this.changed = true;
    };
  }
}

function useTail(ids: string, task: string, type: string) {
  const [shown, show] = useState({ lines: [] as Line[], errors: [] as [string, string][] });
  const secret = useSignal(token);
  useEffect(() => {
    const tail = new Tail();
    const abort = new AbortController();
    const allocs = ids.split(",").filter(Boolean);
    const query = `&follow=true&origin=end&offset=${Math.floor(TAIL_BYTES / allocs.length)}`;
    for (const id of allocs) void tail.follow(id, logPath(id, task, type) + query, abort.signal);
    const timer = setInterval(() => {
      if (tail.changed) show({ lines: [...tail.lines], errors: [...tail.errors] });
      tail.changed = false;
    }, 200);
    return () => {
      abort.abort();
      clearInterval(timer);
    };
  }, [ids, task, type, secret]);
  return shown;
}

export function Logs({ allocs, allowed }: { allocs: Allocation[]; allowed: boolean }) {
  const tasks = distinct(allocs.flatMap((alloc) => Object.keys(alloc.TaskStates ?? {})));
  const [task] = useParameter("task", tasks[0]);
  const [type] = useParameter("type", "stdout");
  const [filter] = useParameter("filter");
  const started = allocs.filter((alloc) => alloc.TaskStates?.[task]?.Events?.some((event) => event.Type === "Started"));
  const ids = allowed ? started.map((alloc) => alloc.ID).sort() : [];
  const { lines, errors } = useTail(ids.slice(0, MOST_STREAMS).join(), task, type);
  const [held, hold] = useState<Line[]>();
  const view = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (!held) view.current?.scrollTo(0, view.current.scrollHeight);
  });
  if (!allowed)
    return (
      <Card>
        <Empty title="You may not read logs">Your token needs the capability read-logs.</Empty>
      </Card>
    );

  const matching = (held ?? lines).filter((line) => matches(filter, line.text));
  const download = async () => {
    const parts: BlobPart[] = [];
    for (const id of ids) {
      if (ids.length > 1) parts.push(`==> ${id} <==\n`);
      parts.push(await (await request("GET", `${logPath(id, task, type)}&plain=true&origin=start`)).blob());
    }
    save(`${task}.${type}.log`, parts);
  };
  // Scrolling up holds the view still; scrolling to the end follows again.
  const scrolled = ({ scrollHeight, scrollTop, clientHeight }: HTMLElement) =>
    hold(scrollHeight - scrollTop - clientHeight < 8 ? undefined : (held ?? lines));
  return (
    <Card>
      <div class="row tools">
        <Choice name="task" label="Task" options={tasks} />
        <Choice name="type" label="Stream" options={["stdout", "stderr"]} />
        <Search name="filter" label="Filter lines" />
        <label class="check">
          <input type="checkbox" checked={!held} onChange={() => hold(held ? undefined : lines)} /> Follow
        </label>
        <Action label="Download" run={download} />
      </div>
      {ids.length > MOST_STREAMS && (
        <Notice tone="idle">
          Following {MOST_STREAMS} of {ids.length} allocations. The download has all.
        </Notice>
      )}
      {errors.map(([id, error]) => (
        <Notice tone="warn">
          {shortId(id)}: {error}
        </Notice>
      ))}
      <div
        class="text logs"
        ref={view}
        tabIndex={0}
        role="log"
        aria-live="off"
        aria-label="Log"
        onScroll={(e) => scrolled(e.currentTarget)}
      >
        {matching.slice(-SHOWN_LINES).map((line) => (
          <div key={line.key}>
            {ids.length > 1 && <b class={`source-${ids.indexOf(line.alloc) % 4}`}>{shortId(line.alloc)} </b>}
            {line.text || " "}
          </div>
        ))}
        {matching.length === 0 && (
          <i>
            {ids.length === 0 ? "The task has not started." : filter ? "No line matches." : `Nothing on ${type} yet.`}
          </i>
        )}
      </div>
      <small>
        {plural(matching.length, filter ? "matching line" : "line")}
        {matching.length > SHOWN_LINES && `, of which the last ${SHOWN_LINES} are shown`}
      </small>
    </Card>
  );
}

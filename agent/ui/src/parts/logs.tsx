import { useEffect, useState } from "preact/hooks";
import { api, request, save } from "../api/http";
import { type LogLine, useLogSearch } from "../api/log_search";
import type { Allocation } from "../api/types";
import { distinct, matches, plural, shortId } from "../format";
import { useParameter } from "../router";
import { Action } from "./action";
import { Card, Choice, Search } from "./basics";
import { LastLines, LogLines, LogNotices, LogsDenied, SHOWN_LINES } from "./log_lines";

const STREAMS = ["stdout", "stderr"];

/** The files as the tasks wrote them, each under a heading if there are several. */
async function download(ids: string[], task: string, type: string) {
  const files: [string, Blob][] = [];
  for (const id of ids) {
    for (const stream of type ? [type] : STREAMS) {
      const path = api`/v1/client/fs/logs/${id}?task=${task}&type=${stream}&plain=true&origin=start`;
      const content = await (await request("GET", path)).blob();
      if (content.size > 0) files.push([`==> ${id} ${stream} <==\n`, content]);
    }
  }

  const name = [task, type, "log"].filter(Boolean).join(".");
  save(name, files.length > 1 ? files.flat() : files.map(([, content]) => content));
}

/** `allocs` are of one job. With several, the lines of the whole job are shown. */
export function Logs({ allocs, allowed }: { allocs: Allocation[]; allowed: boolean }) {
  const tasks = distinct(allocs.flatMap((alloc) => Object.keys(alloc.TaskStates ?? {})));
  const [task] = useParameter("task", tasks[0]);
  const [type] = useParameter("type");
  const [filter] = useParameter("filter");

  const started = allocs.filter((alloc) => alloc.TaskStates?.[task]?.Events?.some((event) => event.Type === "Started"));
  const ids = started.map((alloc) => alloc.ID).sort();
  const { Namespace = "", JobID = "", ID = "" } = allocs.at(0) ?? {};
  const scope = api`namespace=${Namespace}&job_id=${JobID}&alloc_id=${allocs.length > 1 ? "" : ID}`;
  const query = allowed && ID ? scope + api`&task=${task}&stream=${type}&limit=${2 * SHOWN_LINES}` : null;
  const found = useLogSearch(query, true);

  const [held, hold] = useState<LogLine[]>();
  useEffect(() => hold(undefined), [query]);
  if (!allowed) return <LogsDenied />;

  const matching = (held ?? found.lines).filter((line) => matches(filter, line.Text));
  const unsearched = found.unsearched.filter((node) => allocs.some((alloc) => alloc.NodeID === node.NodeID));
  const lost = unsearched.length > 0 || (found.answered && found.lines.length === 0);
  const nothing = ids.length === 0 ? "The task has not started." : filter ? "No line matches." : "No output.";
  return (
    <>
      {lost && <LastLines query={scope} />}
      <Card>
        <div class="row tools">
          <Choice name="task" label="Task" options={tasks} />
          <Choice name="type" label="Stream" all="Both streams" options={STREAMS} />
          <Search name="filter" label="Filter lines" />
          <label class="check">
            <input type="checkbox" checked={!held} onChange={() => hold(held ? undefined : found.lines)} /> Follow
          </label>
          <Action label="Download" run={() => download(ids, task, type)} />
          <a href={api`logs?job=${JobID}&namespace=${Namespace}`}>Search older lines</a>
        </div>
        <LogNotices found={{ ...found, unsearched }} />
        <LogLines
          lines={matching}
          origin={allocs.length > 1 ? (line) => shortId(line.AllocID) : undefined}
          empty={found.answered || !query ? nothing : "Loading…"}
          atEnd={!held}
          setAtEnd={(atEnd) => hold(atEnd ? undefined : (held ?? found.lines))}
        />
        <small>
          {plural(matching.length, filter ? "matching line" : "line")}
          {matching.length > SHOWN_LINES && `, of which the last ${SHOWN_LINES} are shown`}
        </small>
      </Card>
    </>
  );
}

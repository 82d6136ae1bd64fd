import { useEffect, useState } from "preact/hooks";
import { token } from "../api/http";
import { pause } from "../api/live";
import { exchange } from "../api/socket";
import type { Allocation, Deployment, Job, Node } from "../api/types";
import { milliseconds } from "../format";
import { hasCompleted, nodeStatus, type Tone, toneOf } from "../model/status";
import { allocationLink, jobLink, nodeLink } from "../router";
import { useSignal } from "../signal";
import { Ago, Empty } from "./basics";

interface StreamEvent {
  Key: string;
  Payload: {
    Job?: Job;
    Node?: Node;
    Allocation?: Allocation;
    Deployment?: Deployment & { JobID: string; Namespace: string; ModifyTime: number };
    Deleted?: boolean;
  };
}

interface Entry {
  subject: string;
  link: string;
  text: string;
  tone: Tone;
  time?: number | string;
  order?: number;
}

const KEPT = 12;
const DEPLOYMENT_WORDS: Record<string, string> = {
  running: "is deploying",
  successful: "is deployed",
  failed: "failed to deploy",
};
const TOPICS = "topic=Job&topic=Node&topic=Deployment";

function describe({
  Job: job,
  Node: node,
  Allocation: alloc,
  Deployment: deployment,
  Deleted,
}: StreamEvent["Payload"]): Entry | undefined {
  if (job) {
    const text = Deleted ? "was removed" : job.Stop ? "was stopped" : `version ${job.Version} was submitted`;
    return {
      subject: job.Name,
      link: jobLink(job.ID, job.Namespace),
      text,
      tone: "idle",
      time: Deleted ? undefined : job.SubmitTime,
    };
  }
  if (node) {
    const status = nodeStatus(node);
    return {
      subject: node.Name,
      link: nodeLink(node.ID),
      text: `is ${status}`,
      tone: toneOf(status),
      time: node.Events?.at(-1)?.Timestamp,
    };
  }
  if (deployment) {
    const { JobID, Namespace, JobVersion, Status, ModifyTime } = deployment;
    const text = `version ${JobVersion} ${DEPLOYMENT_WORDS[Status] ?? `is ${Status}`}`;
    return {
      subject: JobID,
      link: jobLink(JobID, Namespace),
      text,
      tone: Status === "running" ? "busy" : toneOf(Status),
      time: ModifyTime,
    };
  }
  if (alloc && alloc.ClientStatus !== "pending") {
    const status = hasCompleted(alloc) ? "completed" : alloc.ClientStatus;
    const text = `${status} on ${alloc.NodeName}`;
    return {
      subject: alloc.Name,
      link: allocationLink(alloc.ID),
      text,
      tone: toneOf(status),
      time: alloc.ModifyTime,
    };
  }
}

const newestFirst = (entries: [string, Entry][]) =>
  entries.reverse().sort(([, a], [, b]) => (b.order ?? 0) - (a.order ?? 0));

/** Starts with the events that the server still has, so the list is full when the page opens. */
function useEvents(topics: string): [string, Entry][] | undefined {
  const [shown, show] = useState<[string, Entry][]>();
  const secret = useSignal(token);
  useEffect(() => {
    const abort = new AbortController();
    const entries = new Map<string, Entry>(); // oldest first
    const lastTexts = new Map<string, string>(); // by object, which may return to an earlier state
    let index = 0;
    let drawn = -1;
    let latest: Entry["time"];
    const piece = (line: string) => {
      const batch = JSON.parse(line) as { Index?: number; Events?: StreamEvent[] };
      index = batch.Index ?? index;
      for (const event of batch.Events ?? []) {
        const entry = describe(event.Payload);
        if (entry && lastTexts.get(event.Key) !== entry.text) {
          const key = `${index} ${event.Key} ${entry.text}`;
          lastTexts.set(event.Key, entry.text);
          // An event without a time of its own happened after those before it.
          latest = milliseconds(entry.time) > milliseconds(latest) ? entry.time : latest;
          entries.set(key, { ...entry, order: milliseconds(entry.time ?? latest) });
        }
      }
      for (const key of [...entries.keys()].slice(0, -10 * KEPT)) entries.delete(key);
      for (const key of [...lastTexts.keys()].slice(0, -10 * KEPT)) lastTexts.delete(key);
    };
    void (async () => {
      while (!abort.signal.aborted) {
        // The page's banner reports a lost connection.
        await exchange(`/v1/event/stream?namespace=*&${topics}&index=${index + 1}`, {
          signal: abort.signal,
          piece,
        }).catch(() => undefined);
        await pause(3000, abort.signal);
      }
    })();
    const timer = setInterval(() => {
      if (drawn !== index) show(newestFirst([...entries]).slice(0, KEPT));
      drawn = index;
    }, 500);
    return () => {
      abort.abort();
      clearInterval(timer);
    };
  }, [secret, topics]);
  return shown;
}

export function RecentEvents({ ofAllocations }: { ofAllocations: boolean }) {
  const events = useEvents(ofAllocations ? `${TOPICS}&topic=Allocation` : TOPICS);
  if (!events) return <p class="empty loading">Loading…</p>;
  if (events.length === 0)
    return <Empty title="No recent events">Changes to jobs, nodes and allocations appear here.</Empty>;
  return (
    <ul class="feed">
      {events.map(([key, { subject, link, text, tone, time }]) => (
        <li key={key}>
          <i class={`dot ${tone}`} />
          <span>
            <a href={link}>{subject}</a> {text}
          </span>
          <small>
            <Ago time={time} />
          </small>
        </li>
      ))}
    </ul>
  );
}

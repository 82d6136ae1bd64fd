import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { useLive } from "../api/live";
import type { Found, LogLine } from "../api/log_search";
import { distinct, plural, shortId } from "../format";
import { Ago, Card, Empty, Notice, Text } from "./basics";

export const SHOWN_LINES = 1000;
const NAMED_NODES = 5;
const SHOWN_FAILURES = 5;

const CLOCK = new Intl.DateTimeFormat(undefined, {
  month: "short",
  day: "2-digit",
  hour: "2-digit",
  minute: "2-digit",
  second: "2-digit",
  fractionalSecondDigits: 3,
  hourCycle: "h23",
});

export const LogsDenied = () => (
  <Card>
    <Empty title="You may not read logs">Your token needs the capability read-logs.</Empty>
  </Card>
);

export const LogNotices = ({ found: { error, skipped, unsearched } }: { found: Found }) => (
  <>
    {error && <Notice tone="bad">{error}</Notice>}
    {skipped && <Notice tone="idle">Some lines were skipped: they came faster than they can be followed.</Notice>}
    {unsearched.slice(0, NAMED_NODES).map((node) => (
      <Notice key={node.NodeID} tone="warn">
        Lines of node {node.NodeName} may be missing: {node.Reason}.
      </Notice>
    ))}
    {unsearched.length > NAMED_NODES && (
      <Notice tone="warn">Lines of {plural(unsearched.length - NAMED_NODES, "more node")} may be missing.</Notice>
    )}
  </>
);

interface LinesProps {
  lines: LogLine[];
  /** What says where a line is from. */
  origin?: (line: LogLine) => ComponentChildren;
  empty: string;
  /** Whether the view keeps to its end. Scrolling up turns that off, and scrolling to the end on. */
  atEnd: boolean;
  setAtEnd: (atEnd: boolean) => void;
}

export function LogLines({ lines, origin, empty, atEnd, setAtEnd }: LinesProps) {
  const view = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (atEnd) view.current?.scrollTo(0, view.current.scrollHeight);
  });

  const allocs = distinct(lines.map((line) => line.AllocID));
  return (
    <div
      class="text logs"
      ref={view}
      tabIndex={0}
      role="log"
      aria-live="off"
      aria-label="Log"
      onScroll={({ currentTarget: box }) => setAtEnd(box.scrollHeight - box.scrollTop - box.clientHeight < 8)}
    >
      {lines.slice(-SHOWN_LINES).map((line) => (
        <div key={line.key} class={line.Stream}>
          <time dateTime={line.Time}>{CLOCK.format(new Date(line.Time))}</time> <em>{line.Stream}</em>{" "}
          {origin && <b class={`source-${allocs.indexOf(line.AllocID) % 4}`}>{origin(line)} </b>}
          <span>{line.Text}</span>
        </div>
      ))}
      {lines.length === 0 && <i>{empty}</i>}
    </div>
  );
}

type Failure = Record<"AllocID" | "JobID" | "Task" | "NodeName" | "Time" | "Reason" | "Stdout" | "Stderr", string>;

/** What the servers have kept of failed tasks, also when their node is gone. */
export function LastLines({ query }: { query: string }) {
  const { data } = useLive<Failure[]>(`/v1/logs/failures?${query}`, { poll: 10_000 });
  if (!data?.length) return null;

  return (
    <Card title="Last lines of failed tasks">
      {data.slice(0, SHOWN_FAILURES).map((failure) => {
        const name = `${failure.JobID}/${failure.Task} ${shortId(failure.AllocID)}`;
        return (
          <div key={name} class="last-lines">
            <p>
              <b>{name}</b> on {failure.NodeName}, <Ago time={failure.Time} />. {failure.Reason}
            </p>
            <Text label={`Last lines of ${name}`}>
              {[failure.Stdout, failure.Stderr].filter(Boolean).join("\n") || "The task printed nothing."}
            </Text>
          </div>
        );
      })}
    </Card>
  );
}

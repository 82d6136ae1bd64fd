import { useEffect, useState } from "preact/hooks";
import { api } from "../api/http";
import { useJobs, useNodes } from "../api/lists";
import { type LogLine, useLogSearch } from "../api/log_search";
import { useRights } from "../api/session";
import { distinct, plural, shortId } from "../format";
import { Card, Choice, Page } from "../parts/basics";
import { LastLines, LogLines, LogNotices, LogsDenied, SHOWN_LINES } from "../parts/log_lines";
import { allocationLink, useParameter } from "../router";

const PERIODS = { "": "Any time", "15m": "Last 15 minutes", "1h": "Last hour", "24h": "Last 24 hours" };

/** Matches the text literally and ignores case, as the filter on a job's page does. */
const patternOfText = (text: string) => "(?i)" + text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");

/** A choice in the address whose values differ from their texts. */
function Select({ name, label, options }: { name: string; label: string; options: Record<string, string> }) {
  const [value, set] = useParameter(name);
  return (
    <select aria-label={label} value={value} onChange={(e) => set(e.currentTarget.value)}>
      {distinct([...Object.keys(options), value]).map((option) => (
        <option key={option} value={option}>
          {options[option] ?? option}
        </option>
      ))}
    </select>
  );
}

function SearchForm({ again }: { again: () => void }) {
  const [pattern, setPattern] = useParameter("pattern");
  const [follow, setFollow] = useParameter("follow");
  const [regexp, setRegexp] = useParameter("regexp");
  const [typed, type] = useState(pattern);
  const jobs = useJobs().data?.filter((job) => !job.ParentID) ?? [];
  const nodes = Object.fromEntries(useNodes().data?.map((node) => [node.ID, node.Name]) ?? []);

  const submit = (event: Event) => {
    event.preventDefault();
    setPattern(typed);
    again();
  };
  return (
    <form role="search" onSubmit={submit}>
      <div class="row tools">
        <input
          type="search"
          aria-label="Pattern"
          placeholder={regexp ? "Regular expression" : "Text"}
          value={typed}
          onInput={(e) => type(e.currentTarget.value)}
        />
        <button class="primary">Search</button>
        <label class="check">
          <input type="checkbox" checked={!!regexp} onChange={() => setRegexp(regexp ? "" : "true")} /> Regular
          expression
        </label>
        <label class="check">
          <input type="checkbox" checked={!!follow} onChange={() => setFollow(follow ? "" : "true")} /> Follow
        </label>
      </div>
      <div class="row tools">
        <Choice
          name="namespace"
          label="Namespace"
          all="All namespaces"
          options={distinct(jobs.map((job) => job.Namespace))}
        />
        <Choice name="job" label="Job" all="All jobs" options={distinct(jobs.map((job) => job.ID))} />
        <Select name="node" label="Node" options={{ "": "All nodes", ...nodes }} />
        <Choice name="type" label="Stream" all="Both streams" options={["stdout", "stderr"]} />
        <Select name="since" label="Period" options={PERIODS} />
      </div>
    </form>
  );
}

function Results() {
  const [namespace] = useParameter("namespace");
  const [job] = useParameter("job");
  const [node] = useParameter("node");
  const [type] = useParameter("type");
  const [since] = useParameter("since");
  const [typed] = useParameter("pattern");
  const [regexp] = useParameter("regexp");
  const pattern = regexp || !typed ? typed : patternOfText(typed);
  const [follow] = useParameter("follow");
  const [round, setRound] = useState(0);

  const scope = api`namespace=${namespace || "*"}&job_id=${job}`;
  const query = scope + api`&node_id=${node}&stream=${type}&since=${since}&pattern=${pattern}&limit=${SHOWN_LINES}`;
  const found = useLogSearch(query, !!follow, round);

  const [held, hold] = useState<LogLine[]>();
  useEffect(() => hold(undefined), [query, follow, round]);
  const lines = (held ?? found.lines).slice(-SHOWN_LINES);
  return (
    <>
      <Card>
        <SearchForm again={() => setRound(round + 1)} />
        <LogNotices found={found} />
        <LogLines
          lines={lines}
          origin={(line) => (
            <a href={allocationLink(line.AllocID)} style={{ color: "inherit" }}>
              {line.NodeName} {line.JobID}/{line.Task} {shortId(line.AllocID)}
            </a>
          )}
          empty={found.answered || found.error ? "No line matches." : "Searching…"}
          atEnd={!held}
          setAtEnd={(atEnd) => hold(atEnd ? undefined : lines)}
        />
        <small>
          {plural(lines.length, "line")}
          {found.truncated && ", the newest that match. A narrower search finds older ones"}
        </small>
      </Card>
      <LastLines query={scope} />
    </>
  );
}

export default function LogSearch() {
  const rights = useRights();
  return (
    <Page title="Logs">{rights.anywhere("read-logs", "read-fs") ? <Results /> : rights.known && <LogsDenied />}</Page>
  );
}

// Who did what, and the conditions that began and ended.
import { useState } from "preact/hooks";
import { api } from "../api/http";
import { useNamespaces } from "../api/lists";
import { useLive } from "../api/live";
import type { Tone } from "../model/status";
import { Card, Choice, Empty, Loaded, Notice, Page } from "../parts/basics";
import { type Column, Table } from "../parts/table";
import { jobLink, nodeLink, setParameter, useParameter } from "../router";
import "./changes.css";

interface Change {
  Time: string;
  Kind: string;
  Actor?: string;
  Token?: string;
  Address?: string;
  Via?: string;
  Action: string;
  Namespace?: string;
  Object?: string;
  Detail?: string;
  Result: string;
  Count?: number;
  JobID?: string;
  NodeID?: string;
  Severity?: string;
  Server?: string;
}

interface Answer {
  Changes: Change[];
  Truncated: boolean;
  Gaps: string[];
}

const POLL_MS = 5000;
const KINDS = ["change", "shell", "secret", "refusal", "condition"];
const MOMENT = new Intl.DateTimeFormat(undefined, { dateStyle: "short", timeStyle: "medium" });

function toneOf({ Kind, Result, Severity }: Change): Tone {
  if (Kind === "refusal") return "bad";
  if (Kind !== "condition") return Result === "unknown" ? "warn" : "good";
  if (Result !== "began") return Result === "recovered" ? "good" : "idle";
  return Severity === "critical" ? "bad" : Severity === "warning" ? "warn" : "busy";
}

function Who({ Actor, Token, Address, Via, Kind }: Change) {
  return (
    <>
      <span>{Kind === "condition" ? "the cluster" : Actor}</span> {Token && <span class="id dim">{Token}</span>}
      <small>{Via ? `${Address ?? ""} through ${Via}` : Address}</small>
    </>
  );
}

function What({ Action, Object, Detail, Namespace, JobID, NodeID }: Change) {
  const link = JobID && Namespace ? jobLink(JobID, Namespace) : NodeID && nodeLink(NodeID);
  return (
    <>
      <span class="dim">{Action}</span> {link ? <a href={link}>{Object}</a> : Object}
      {Namespace && Namespace !== "default" && <span class="dim"> in {Namespace}</span>}
      <small>{Detail}</small>
    </>
  );
}

const COLUMNS: Column<Change>[] = [
  { name: "Time", cell: ({ Time }) => <time dateTime={Time}>{MOMENT.format(new Date(Time))}</time> },
  { name: "Who", cell: (change) => <Who {...change} /> },
  { name: "What", cell: (change) => <What {...change} /> },
  {
    name: "Result",
    cell: (change) => (
      <>
        <span class={`status ${toneOf(change)}`}>{change.Result}</span>
        {change.Count && <small>{change.Count.toLocaleString("en")} more in the minute before</small>}
      </>
    ),
  },
];

/** A text of the address that takes effect when the form is sent: each search reads the servers' files. */
function Filter({ name, label }: { name: string; label: string }) {
  const [value] = useParameter(name);
  const [typed, type] = useState(value);
  return (
    <input
      type="search"
      name={name}
      aria-label={label}
      placeholder={label}
      value={typed}
      onInput={(e) => type(e.currentTarget.value)}
    />
  );
}

/** The address has an RFC 3339 time, and the field shows it in the browser's zone. */
function Moment({ name, label }: { name: string; label: string }) {
  const [value, set] = useParameter(name);
  const at = new Date(value);
  const local = isNaN(+at) ? "" : new Date(+at - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
  return (
    <label>
      {label}{" "}
      <input
        type="datetime-local"
        value={local}
        onChange={({ currentTarget }) => set(currentTarget.value && new Date(currentTarget.value).toISOString())}
      />
    </label>
  );
}

function Filters() {
  const namespaces = useNamespaces().data?.map((space) => space.Name) ?? [];
  const submit = (event: Event) => {
    event.preventDefault();
    for (const field of (event.currentTarget as Element).querySelectorAll<HTMLInputElement>("[type=search]"))
      setParameter(field.name, field.value.trim());
  };
  return (
    <form role="search" onSubmit={submit}>
      <div class="row tools">
        <Filter name="actor" label="Token or address" />
        <Filter name="object" label="Object or action" />
        <button class="primary">Search</button>
      </div>
      <div class="row tools">
        <Choice name="kind" label="Kind" all="All kinds" options={KINDS} />
        <Choice name="namespace" label="Namespace" all="All namespaces" options={namespaces} />
        <Moment name="since" label="From" />
        <Moment name="until" label="To" />
      </div>
    </form>
  );
}

function Records({ Changes, Truncated, Gaps }: Answer) {
  const [until, setUntil] = useParameter("until");
  return (
    <>
      {Gaps.map((gap) => (
        <Notice key={gap} tone="warn">
          {gap}.
        </Notice>
      ))}
      <Table
        key={until}
        label="Changes"
        rows={Changes.toReversed()}
        columns={COLUMNS}
        rowKey={(change) => JSON.stringify(change)}
        empty={<Empty title="No record matches">The servers keep records for 90 days.</Empty>}
      />
      {Truncated && (
        <div class="row end">
          <button onClick={() => setUntil(Changes[0]?.Time ?? "")}>Show older records</button>
        </div>
      )}
    </>
  );
}

export default function ChangesPage() {
  const [namespace] = useParameter("namespace");
  const [actor] = useParameter("actor");
  const [object] = useParameter("object");
  const [kind] = useParameter("kind");
  const [since] = useParameter("since");
  const [until] = useParameter("until");

  const filters = api`actor=${actor}&object=${object}&kind=${kind}&since=${since}&until=${until}`;
  const live = useLive<Answer>(api`/v1/logs/changes?namespace=${namespace || "*"}&` + filters, { poll: POLL_MS });
  return (
    <Page title="Changes">
      <Card>
        <div class="changes">
          <Filters />
          <Loaded live={live} what="the records">
            {(answer) => <Records {...answer} />}
          </Loaded>
        </div>
      </Card>
    </Page>
  );
}

import { useMemo } from "preact/hooks";
import { useConditions } from "../api/conditions";
import { useJobs } from "../api/lists";
import { useRights } from "../api/session";
import type { JobStatus } from "../api/types";
import { distinct, groupBy, matches, plural, sum } from "../format";
import { restartJob, startJob, stopJob } from "../model/job_actions";
import { type JobHealth, toneOf, withHealth } from "../model/status";
import { Action, forEach } from "../parts/action";
import { Ago, Bar, Card, Choice, Empty, Loaded, Page, Search, Status } from "../parts/basics";
import { type Column, Table, useSelection } from "../parts/table";
import { go, jobLink, useParameter } from "../router";

type Row = JobStatus & JobHealth;
const keyOf = (job: JobStatus) => `${job.ID}@${job.Namespace}`;

const COLUMNS: Column<Row>[] = [
  {
    name: "Name",
    cell: (job) => (
      <a class="name" href={jobLink(job.ID, job.Namespace)}>
        {job.Name}
      </a>
    ),
    sort: (job) => job.Name,
  },
  { name: "Status", cell: (job) => <Status of={job.status} />, sort: (job) => job.status },
  {
    name: "Running",
    sort: (job) => job.running,
    cell: ({ running, wanted, status }) => (
      <span class="meter">
        <Bar total={wanted ?? running} parts={[[toneOf(status) === "idle" ? "good" : toneOf(status), running]]} />
        {wanted === undefined ? running : `${running}/${wanted}`}
      </span>
    ),
  },
  { name: "Type", cell: (job) => job.Type, sort: (job) => job.Type, wide: true },
  { name: "Namespace", cell: (job) => job.Namespace, sort: (job) => job.Namespace, wide: true },
  { name: "Submitted", cell: (job) => <Ago time={job.SubmitTime} />, sort: (job) => job.SubmitTime, wide: true },
];

function BulkActions({ jobs, done }: { jobs: Row[]; done: () => void }) {
  const rights = useRights();
  const count = plural(jobs.length, "job");
  const names =
    jobs
      .slice(0, 10)
      .map((job) => job.Name)
      .join(", ") + (jobs.length > 10 ? ", …" : "");
  const each = (some: Row[], act: (job: Row) => Promise<unknown>) => () =>
    forEach(some, (job) => job.Name, act).then(done);
  const stopped = jobs.filter((job) => job.Stop);
  return (
    <div class="row tools">
      <strong>{count} selected</strong>
      {stopped.length > 0 && (
        <Action
          label="Start"
          allowed={rights.anywhere("submit-job", "register-job")}
          run={each(stopped, startJob)}
          done={`Started ${plural(stopped.length, "job")}.`}
        />
      )}
      <Action
        label="Restart"
        allowed={rights.anywhere("alloc-lifecycle")}
        ask={`Restart ${count}?`}
        text={names}
        run={each(jobs, restartJob)}
        done={`Restarting ${count}.`}
      />
      <Action
        label="Stop"
        kind="danger"
        allowed={rights.anywhere("submit-job", "deregister-job")}
        ask={`Stop ${count}?`}
        text={names}
        run={each(jobs, (job) => stopJob(job))}
        done={`Stopped ${count}.`}
      />
    </div>
  );
}

/** A job counts its runs' allocations. A run that goes on although its parent is stopped or gone has a row of its own. */
function topRows(all: Row[]): Row[] {
  const parents = new Set(all.filter((job) => !job.Stop).map(keyOf));
  const parentOf = (job: Row) => `${job.ParentID}@${job.Namespace}`;
  const liveRuns = all.filter((job) => job.ParentID && job.Status !== "dead");
  const runsOf = groupBy(liveRuns, parentOf);

  const withRuns = (job: Row) => {
    const runs = job.Stop || job.wanted !== undefined ? undefined : runsOf.get(keyOf(job));
    return runs ? { ...job, running: job.running + sum(runs.map((run) => run.running)) } : job;
  };
  return [
    ...all.filter((job) => !job.ParentID).map(withRuns),
    ...liveRuns.filter((run) => !parents.has(parentOf(run))),
  ];
}

/** The jobs without a parent, or those that `parent` has launched. */
export function JobList({ parent }: { parent?: { ID: string; Namespace: string } }) {
  const live = useJobs();
  const conditions = useConditions().data?.Conditions;
  const all = useMemo(() => withHealth(live.data ?? [], conditions), [live.data, conditions]);
  const jobs = parent
    ? all.filter((job) => job.ParentID === parent.ID && job.Namespace === parent.Namespace)
    : topRows(all);
  const [search] = useParameter("search");
  const [status] = useParameter("status");
  const [type] = useParameter("type");
  const [namespace] = useParameter("namespace");
  const rows = jobs.filter(
    (job) =>
      matches(search, job.Name, job.ID) &&
      (!status || job.status === status) &&
      (!type || job.Type === type) &&
      (!namespace || namespace === "*" || job.Namespace === namespace),
  );
  const selection = useSelection();
  const selected = rows.filter((job) => selection.keys.has(keyOf(job)));
  const empty =
    jobs.length > 0 ? (
      <Empty title="No job matches">Change the search or the filters.</Empty>
    ) : parent ? (
      <Empty title="Nothing launched yet">The jobs that this one launches appear here.</Empty>
    ) : (
      <Empty title="No jobs yet">
        <a href="jobs/run">Run a job</a> from a file, or use <code>steppe job run</code>.
      </Empty>
    );
  return (
    <Card title={parent && "Launched jobs"}>
      <div class="row tools">
        <Search label="Search jobs" />
        <Choice name="status" label="Status" all="Any status" options={distinct(jobs.map((job) => job.status))} />
        {!parent && <Choice name="type" label="Type" all="Any type" options={distinct(jobs.map((job) => job.Type))} />}
        {!parent && (
          <Choice
            name="namespace"
            label="Namespace"
            all="Any namespace"
            options={distinct(jobs.map((job) => job.Namespace))}
          />
        )}
      </div>
      {selected.length > 0 && <BulkActions jobs={selected} done={() => selection.set(new Set())} />}
      <Loaded live={live} what="jobs">
        {() => (
          <Table
            label="List of jobs"
            rows={rows}
            columns={COLUMNS}
            rowKey={keyOf}
            order={parent ? "-Submitted" : "Name"}
            selection={selection}
            empty={empty}
          />
        )}
      </Loaded>
    </Card>
  );
}

export default function Jobs() {
  const allowed = useRights().anywhere("submit-job", "plan-job");
  return (
    <Page
      title="Jobs"
      actions={
        <>
          <Action label="Deploy an image" allowed={allowed} run={async () => go("deploy")} />
          <Action label="Run a job" kind="primary" allowed={allowed} run={async () => go("jobs/run")} />
        </>
      }
    >
      <JobList />
    </Page>
  );
}

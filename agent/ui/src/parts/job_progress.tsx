// What the servers are doing with a job beside deploying it.
import { remove } from "../api/http";
import { useJobs } from "../api/lists";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Allocation, Job } from "../api/types";
import { jobPath } from "../model/job_actions";
import { jobHealth } from "../model/status";
import { allocationLink, jobLink } from "../router";
import { Action } from "./action";
import { Ago, Bar, Card, Status } from "./basics";
import { Table } from "./table";

export function RestartProgress({ job }: { job: Job }) {
  const path = jobPath(job, "/rolling-restart");
  const restart = useLive<{ Status: string; Done: number; Total: number; JobModifyIndex: number } | null>(path).data;
  const allowed = useRights(job.Namespace).has("alloc-lifecycle");
  if (restart?.JobModifyIndex !== job.JobModifyIndex || !["running", "failed"].includes(restart.Status)) return null;

  const runs = restart.Status === "running";
  return (
    <Card
      title="Rolling restart"
      actions={<Action label={runs ? "Cancel" : "Dismiss"} allowed={allowed} run={() => remove(path)} />}
    >
      <div class="progress">
        <span>
          <Status of={runs ? "in progress" : "failed"} />
        </span>
        <Bar
          total={restart.Total}
          parts={[
            ["good", restart.Done],
            [runs ? "busy" : "bad", 1],
          ]}
        />
        <span class="dim">
          {restart.Done} of {restart.Total} restarted
        </span>
      </div>
    </Card>
  );
}

export function UpdateProgress({ allocs }: { allocs: Allocation[] }) {
  const rows = allocs
    .filter((alloc) => ["pending", "running", "unknown"].includes(alloc.ClientStatus))
    .flatMap((alloc) => {
      const events = Object.values(alloc.TaskStates ?? {}).flatMap((task) => task.Events ?? []);
      const event = events.find((one) => one.Type === "Preparing Update");
      return event ? [{ alloc, event }] : [];
    });
  if (rows.length === 0) return null;

  return (
    <Card title="Preparing the update">
      <Table
        label="Nodes that prepare the update"
        rows={rows}
        rowKey={(row) => row.alloc.ID}
        empty={null}
        columns={[
          { name: "Node", cell: (row) => <a href={allocationLink(row.alloc.ID)}>{row.alloc.NodeName}</a> },
          { name: "Progress", cell: (row) => row.event.DisplayMessage },
          { name: "Reported", cell: (row) => <Ago time={row.event.Time} />, wide: true },
        ]}
      />
    </Card>
  );
}

export function NextRun({ job }: { job: Job }) {
  return <Ago time={useLive<{ Next: string | null }>(jobPath(job, "/periodic/next"), { poll: 5000 }).data?.Next} />;
}

export function LastRun({ job }: { job: Job }) {
  const runs = useJobs().data?.filter((one) => one.ParentID === job.ID && one.Namespace === job.Namespace) ?? [];
  const [last] = runs.sort((a, b) => b.SubmitTime - a.SubmitTime);
  if (!last) return <span class="dim">none yet</span>;

  return (
    <>
      <a href={jobLink(last.ID, last.Namespace)}>
        <Ago time={last.SubmitTime} />
      </a>{" "}
      <Status of={jobHealth(last).status} />
    </>
  );
}

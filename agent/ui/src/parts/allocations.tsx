import { api } from "../api/http";
import { useLive } from "../api/live";
import { useUnhealthyAllocations } from "../api/services";
import type { Allocation } from "../api/types";
import { shortId, sum } from "../format";
import { allocationStatus, isLive } from "../model/status";
import { allocationLink, jobLink, nodeLink, useParameter } from "../router";
import { Ago, Card, Choice, Empty, Status } from "./basics";
import { type Column, Table } from "./table";

const restarts = (alloc: Allocation) => sum(Object.values(alloc.TaskStates ?? {}).map((task) => task.Restarts));

function Successor({ of }: { of: Allocation }) {
  const path = api`/v1/allocation/${of.NextAllocation}?namespace=${of.Namespace}`;
  const next = useLive<Allocation>(path, { poll: 600_000 }).data;
  if (!next || next.NodeID === of.NodeID) return null;
  return <a href={allocationLink(next.ID)}>moved to {next.NodeName}</a>;
}

/** `of` says whose they are, and so which column would be the same in every row. */
export function Allocations({ allocs, of }: { allocs: Allocation[]; of: "job" | "node" }) {
  const first = of === "job" ? allocs[0] : undefined;
  const unhealthy = useUnhealthyAllocations(first && { ID: first.JobID, Namespace: first.Namespace });
  const isWanted = (alloc: Allocation) => of === "job" && alloc.DesiredStatus === "run" && !alloc.NextAllocation;
  const current = allocs.filter((alloc) => isLive(alloc) || isWanted(alloc));
  const choices = current.length > 0 || allocs.length === 0 ? ["current", "all"] : ["all", "current"];
  const [show] = useParameter("show", choices[0]);
  const owner: Column<Allocation> =
    of === "job"
      ? { name: "Node", cell: (a) => <a href={nodeLink(a.NodeID)}>{a.NodeName}</a>, sort: (a) => a.NodeName }
      : { name: "Job", cell: (a) => <a href={jobLink(a.JobID, a.Namespace)}>{a.JobID}</a>, sort: (a) => a.JobID };
  return (
    <Card title="Allocations" actions={<Choice name="show" label="Allocations to show" options={choices} />}>
      <Table
        label="List of allocations"
        rows={show === "all" ? allocs : current}
        rowKey={(a) => a.ID}
        order="-Created"
        empty={<Empty title="No allocations">They appear here as soon as the scheduler places them.</Empty>}
        columns={[
          {
            name: "ID",
            cell: (a) => (
              <a class="id" href={allocationLink(a.ID)}>
                {shortId(a.ID)}
              </a>
            ),
          },
          {
            name: "Group",
            cell: (a) => a.TaskGroup + (/\[\d+\]$/.exec(a.Name)?.[0] ?? ""),
            sort: (a) => a.Name,
            wide: true,
          },
          {
            name: "Status",
            cell: (a) => (
              <>
                <Status of={allocationStatus(a, unhealthy)} /> {a.DeploymentStatus?.Canary && <Status of="canary" />}
                {of === "node" && a.NextAllocation && <Successor of={a} />}
              </>
            ),
            sort: (a) => allocationStatus(a, unhealthy),
          },
          owner,
          { name: "Version", cell: (a) => a.JobVersion ?? a.Job?.Version, wide: true },
          { name: "Restarts", cell: restarts, sort: restarts, wide: true },
          { name: "Created", cell: (a) => <Ago time={a.CreateTime} />, sort: (a) => a.CreateTime, wide: true },
        ]}
      />
    </Card>
  );
}

// A job's standby copies, as `steppe job home list` and `job home copy` have them.
import { put } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Job } from "../api/types";
import { jobPath } from "../model/job_actions";
import { Action } from "./action";
import { Ago, Card, Empty } from "./basics";
import { Table } from "./table";

interface Standby {
  Name: string;
  NodeName: string;
  CopiedAt: string;
  Error: string;
  Requests: number;
  ServedRequests: number;
  Failover: { Status: string; NodeName: string; Error: string } | null;
}

function stateOf({ Failover, Requests, ServedRequests, Error }: Standby): string {
  if (Failover?.Status === "running") return `Failing over to node ${Failover.NodeName}`;
  if (Failover?.Status === "failed") return `The failover failed: ${Failover.Error}`;
  return Requests > ServedRequests ? "Copying…" : Error;
}

export function JobStandby({ job }: { job: Job }) {
  const allowed = useRights(job.Namespace).has("submit-job");
  const homes = useLive<{ Homes: unknown[] }>(job.Type === "service" ? jobPath(job, "/homes") : null, { poll: 5000 });
  const path = jobPath(job, "/standby");
  const rows = useLive<{ Standbys: Standby[] }>(homes.data?.Homes.length ? path : null, { poll: 5000 }).data?.Standbys;
  if (!rows) return null;

  return (
    <Card title="Standby copies" actions={<Action label="Copy now" allowed={allowed} run={() => put(path, {})} />}>
      <Table
        label="List of standby copies"
        rows={rows}
        rowKey={(row) => row.Name}
        empty={<Empty title="No other node has a copy of this job's data" />}
        columns={[
          { name: "Instance", cell: (row) => row.Name },
          { name: "Node", cell: (row) => row.NodeName || "No copy" },
          { name: "Copied", cell: (row) => row.NodeName && <Ago time={row.CopiedAt} /> },
          { name: "State", cell: stateOf },
        ]}
      />
    </Card>
  );
}

import { useConditions } from "../api/conditions";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { List } from "../api/types";
import { plural } from "../format";
import { AgentLog } from "../parts/agent_log";
import { Ago, Card, Facts, Loaded, Page, Status } from "../parts/basics";
import { Conditions } from "../parts/conditions";
import { Table } from "../parts/table";

export const HEALTH_PATH = "/v1/operator/autopilot/health";
export interface ClusterHealth {
  Healthy: boolean;
  FailureTolerance: number;
  Servers: List<{
    ID: string;
    Name: string;
    Address: string;
    Version: string;
    Leader: boolean;
    Voter: boolean;
    Healthy: boolean;
    LastIndex: number;
    StableSince: string;
  }>;
}

interface Members {
  Members: List<{ Tags: { id?: string; steppe_version?: string } }>;
}

export default function Servers() {
  const live = useLive<ClusterHealth>(HEALTH_PATH, { poll: 3000 });
  const members = useLive<Members>("/v1/agent/members", { poll: 30000 }).data?.Members;
  const versionOf = (id: string) => members?.find((one) => one.Tags.id === id)?.Tags.steppe_version;
  const mayReadLog = useRights().has("agent:read");
  const conditions = useConditions().data?.Conditions.filter((one) => !one.JobID && !one.NodeID) ?? [];
  return (
    <Page title="Servers" status={live.data && (live.data.Healthy ? "healthy" : "unhealthy")}>
      <Conditions of={conditions} />
      <Card>
        <Loaded live={live} what="the servers' health">
          {(health) => (
            <>
              <Facts
                of={{
                  Voters: health.Servers?.filter((server) => server.Voter).length,
                  "Can lose": plural(health.FailureTolerance, "server"),
                }}
              />
              <Table
                label="List of servers"
                rows={health.Servers ?? []}
                rowKey={(s) => s.ID}
                order="Name"
                empty={null}
                columns={[
                  { name: "Name", cell: (s) => s.Name, sort: (s) => s.Name },
                  { name: "Status", cell: (s) => <Status of={s.Healthy ? "healthy" : "unhealthy"} /> },
                  { name: "Role", cell: (s) => (s.Leader ? "leader" : s.Voter ? "voter" : "non-voter") },
                  { name: "Address", cell: (s) => <span class="id">{s.Address}</span>, wide: true },
                  { name: "Steppe", cell: (s) => versionOf(s.ID), wide: true },
                  { name: "API version", cell: (s) => s.Version, wide: true },
                  { name: "Last index", cell: (s) => s.LastIndex, wide: true },
                  { name: "Last change", cell: (s) => <Ago time={s.StableSince} />, wide: true },
                ]}
              />
            </>
          )}
        </Loaded>
      </Card>
      {mayReadLog && <AgentLog />}
    </Page>
  );
}

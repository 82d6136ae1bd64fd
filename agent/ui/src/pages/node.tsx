import { useConditions } from "../api/conditions";
import { api } from "../api/http";
import { useLive } from "../api/live";
import type { Allocation, History, Machine, Node } from "../api/types";
import { bytes, megahertz, MIB, milliseconds, shortId, sum } from "../format";
import { isLive, nodeStatus } from "../model/status";
import { AgentLog } from "../parts/agent_log";
import { Allocations } from "../parts/allocations";
import { Ago, Bar, Card, Empty, Facts, Loaded, Notice, Page, Pairs, Status, Tabs } from "../parts/basics";
import { Conditions } from "../parts/conditions";
import { ContainerImages } from "../parts/container_images";
import { DeviceValues } from "../parts/nodes/device_values";
import { DrainActions } from "../parts/drain";
import { PowerSwitches } from "../parts/power";
import { NodeDrives } from "../parts/drives";
import { EdgeCard } from "../parts/edge";
import { NodeMoves } from "../parts/volume_transfer";
import { gpusOf, NodeGpus } from "../parts/gpus";
import { MachineDetails } from "../parts/machine";
import { NodeLoss } from "../parts/node_loss";
import { NodeMeta } from "../parts/nodes/node_meta";
import { Table } from "../parts/table";
import { Usage } from "../parts/usage";
import { allocationLink, nodeLink, type PageProps } from "../router";

function Reservations({ node, allocs }: { node: Node; allocs: Allocation[] }) {
  const given = allocs.filter(isLive).flatMap((alloc) => alloc.AllocatedResources ?? []);
  const tasks = given.flatMap((one) => Object.values(one.Tasks ?? {}));
  const { NodeResources: has, ReservedResources: kept } = node;
  const inMib = (value: number) => bytes(value * MIB);
  const line = (name: string, used: number, format: (value: number) => string, whole = 0, reserved = 0) => (
    <div class="progress">
      <span>{name}</span>
      <Bar total={whole - reserved} parts={[[used > 0.9 * (whole - reserved) ? "warn" : "good", used]]} />
      <span class="dim">
        {format(used)} of {format(whole - reserved)} allocated
      </span>
    </div>
  );
  return (
    <>
      {line("CPU", sum(tasks.map((task) => task.Cpu.CpuShares)), megahertz, has?.Cpu.CpuShares, kept?.Cpu?.CpuShares)}
      {line(
        "Memory",
        sum(tasks.map((task) => task.Memory.MemoryMB)),
        inMib,
        has?.Memory.MemoryMB,
        kept?.Memory?.MemoryMB,
      )}
      {line("Disk", sum(given.map((one) => one.Shared.DiskMB)), inMib, has?.Disk.DiskMB, kept?.Disk?.DiskMB)}
    </>
  );
}

function DrainProgress({ node }: { node: Node }) {
  const waits = useLive<{ Waits: { AllocID: string; Name: string; Reason: string }[] | null }>(
    api`/v1/node/${node.ID}/drain`,
    { poll: 2000 },
  ).data?.Waits;
  return (
    <Notice tone="busy">
      <strong>This node is draining.</strong>
      <NodeMoves nodeId={node.ID} />
      {waits?.slice(0, 10).map((wait) => (
        <div key={wait.AllocID}>
          <a href={allocationLink(wait.AllocID)}>{wait.Name}</a>: {wait.Reason}
        </div>
      ))}
    </Notice>
  );
}

function Summary({ node }: { node: Node }) {
  const allocs = useLive<Allocation[]>(api`/v1/node/${node.ID}/allocations`, { bulk: true }).data ?? [];
  const up = node.Status === "ready";
  const history = useLive<History>(up ? api`/v1/client/stats/history?node_id=${node.ID}` : null, { poll: 5000 }).data;
  // A drained node counts as a problem only after a while, but its condition has the button that removes it.
  const conditions = useConditions(api`node_id=${node.ID}&pending=${node.Status === "down"}`).data?.Conditions ?? [];
  const attributes = node.Attributes ?? {};
  return (
    <>
      <Conditions of={conditions} />
      {node.Drain && <DrainProgress node={node} />}
      <Card>
        <Facts
          of={{
            ID: <span class="id">{shortId(node.ID)}</span>,
            Datacenter: node.Datacenter,
            Pool: node.NodePool,
            Class: node.NodeClass,
            Address: attributes["unique.network.ip-address"],
            System: `${attributes["os.name"] ?? ""} ${attributes["os.version"] ?? ""}`.trim(),
            Agent: attributes["steppe.version"],
            "Ineligible because of": node.IneligibleFor?.join(", "),
          }}
        />
      </Card>
      {attributes["steppe.edge"] && <EdgeCard node={node} />}
      <Card title="Resources">
        {up && (
          <Usage
            history={history}
            week={api`/v1/client/stats/week?node_id=${node.ID}`}
            mhz={node.NodeResources?.Cpu.CpuShares ?? 0}
            memoryMib={node.NodeResources?.Memory.MemoryMB ?? 0}
          />
        )}
        <Reservations node={node} allocs={allocs} />
      </Card>
      {gpusOf(node).length > 0 && <NodeGpus node={node} />}
      {up && <NodeDrives node={node} />}
      <Allocations allocs={allocs} of="node" />
      <Card title="Events">
        <Table
          label="List of events"
          rows={node.Events?.toReversed().sort((a, b) => milliseconds(b.Timestamp) - milliseconds(a.Timestamp)) ?? []}
          rowKey={(e) => e.Timestamp + e.Message}
          empty={null}
          columns={[
            { name: "Time", cell: (e) => <Ago time={e.Timestamp} /> },
            { name: "Subsystem", cell: (e) => e.Subsystem, wide: true },
            { name: "Message", cell: (e) => e.Message },
          ]}
        />
      </Card>
    </>
  );
}

const Attributes = ({ node }: { node: Node }) => (
  <>
    <Card title="Drivers">
      <Table
        label="List of drivers"
        rows={Object.entries(node.Drivers ?? {})}
        rowKey={([name]) => name}
        empty={<Empty title="No drivers">This node can run no tasks.</Empty>}
        columns={[
          { name: "Name", cell: ([name]) => name },
          {
            name: "Status",
            cell: ([, driver]) => (
              <Status of={!driver.Detected ? "not detected" : driver.Healthy ? "healthy" : "unhealthy"} />
            ),
          },
          { name: "Description", cell: ([, driver]) => driver.HealthDescription },
        ]}
      />
    </Card>
    <NodeMeta node={node} />
    <DeviceValues name={node.Name} />
    <Card title="Attributes">
      <Pairs of={node.Attributes} />
    </Card>
  </>
);

export default function NodePage({ path: [id = "", tab = ""] }: PageProps) {
  const live = useLive<Node>(api`/v1/node/${id}`);
  const isMachine = useLive<Machine[]>("/v1/machines", { poll: 30_000 }).data?.some((machine) => machine.NodeID === id);
  return (
    <Page
      title={live.data?.Name ?? shortId(id)}
      above={[["Nodes", "clients"]]}
      status={live.data && nodeStatus(live.data)}
      actions={
        live.data && (
          <>
            <DrainActions nodes={[live.data]} />
            {(isMachine || live.data.Status !== "ready") && <PowerSwitches name={live.data.Name} />}
          </>
        )
      }
    >
      <Tabs
        at={nodeLink(id)}
        names={["Overview", "Attributes", "Images", "Log", "Risks", ...(isMachine ? ["Machine"] : [])]}
        current={tab}
      />
      <Loaded live={live} what="this node">
        {(node) =>
          tab === "attributes" ? (
            <Attributes node={node} />
          ) : tab === "log" ? (
            <AgentLog node={node.ID} />
          ) : tab === "risks" ? (
            <NodeLoss node={node} />
          ) : tab === "images" ? (
            <ContainerImages node={node} />
          ) : tab === "machine" ? (
            <MachineDetails node={node} />
          ) : (
            <Summary node={node} />
          )
        }
      </Loaded>
    </Page>
  );
}

import { useMemo, useState } from "preact/hooks";
import { useJobs, useNodeAllocs, useNodes } from "../api/lists";
import type { Node } from "../api/types";
import { distinct, groupBy, matches, plural } from "../format";
import { isLive, nodeStatus } from "../model/status";
import { Card, Choice, Empty, Loaded, Page, Search, Status, Tabs } from "../parts/basics";
import { DrainActions } from "../parts/drain";
import { behindOf, OfflineSince, useFleet, versionsOf } from "../parts/edge";
import { NodeLoad, RESOURCES, useHostStats } from "../parts/node_load";
import { PowerList } from "../parts/power";
import { Rigs } from "../parts/rigs";
import { Table, useSelection } from "../parts/table";
import { nodeLink, useParameter, type PageProps } from "../router";

const CAPACITY = {
  CPU: (node: Node) => node.NodeResources?.Cpu.CpuShares ?? 0,
  Memory: (node: Node) => node.NodeResources?.Memory.MemoryMB ?? 0,
  Disk: (node: Node) => node.NodeResources?.Disk.DiskMB ?? 0,
};

function NodeList({ nodes }: { nodes: Node[] }) {
  const jobs = useJobs().data;
  const placed = useMemo(
    () => groupBy(jobs?.flatMap((job) => job.Allocs?.filter(isLive) ?? []) ?? [], (alloc) => alloc.NodeID),
    [jobs],
  );
  const counted = useNodeAllocs();
  const count = (node: Node) => counted?.[node.ID] ?? placed.get(node.ID)?.length ?? 0;

  const fleet = useFleet();
  const versions = (node: Node) => versionsOf(fleet.get(node.ID));
  const behind = (node: Node) => behindOf(fleet.get(node.ID));
  const since = (node: Node) => fleet.get(node.ID)?.OfflineSince ?? "";
  const statusOf = (node: Node) => (since(node) ? "offline" : nodeStatus(node));
  const fleetColumns = [
    { name: "Versions", cell: versions, sort: versions, wide: true },
    { name: "Behind", cell: behind, sort: behind },
  ];

  const [search] = useParameter("search");
  const [status] = useParameter("status");
  const [datacenter] = useParameter("datacenter");
  const rows = nodes.filter(
    (node) =>
      matches(search, node.Name, node.ID, node.Address ?? "", node.NodeClass, node.NodePool, versions(node)) &&
      (!status || statusOf(node) === status) &&
      (!datacenter || node.Datacenter === datacenter),
  );
  const [shown, setShown] = useState("");
  const onPage = new Set(shown.split(","));
  const stats = useHostStats(rows.filter((node) => onPage.has(node.ID)));
  const selection = useSelection();
  const selected = rows.filter((node) => selection.keys.has(node.ID));
  return (
    <Card>
      <div class="row tools">
        <Search label="Search nodes" />
        <Choice name="status" label="Status" all="Any status" options={distinct(nodes.map(statusOf))} />
        <Choice
          name="datacenter"
          label="Datacenter"
          all="Any datacenter"
          options={distinct(nodes.map((node) => node.Datacenter))}
        />
      </div>
      {selected.length > 0 && (
        <div class="row tools">
          <strong>{plural(selected.length, "node")} selected</strong>
          <DrainActions nodes={selected} />
        </div>
      )}
      <Table
        label="List of nodes"
        rows={rows}
        rowKey={(n) => n.ID}
        order="Name"
        onShow={setShown}
        selection={selection}
        empty={
          nodes.length > 0 ? (
            <Empty title="No node matches">Change the search or the filters.</Empty>
          ) : (
            <Empty title="No nodes yet">
              <a href="clients/add">Add a machine</a> to run jobs.
            </Empty>
          )
        }
        columns={[
          {
            name: "Name",
            cell: (n) => (
              <a class="name" href={nodeLink(n.ID)}>
                {n.Name}
              </a>
            ),
            sort: (n) => n.Name,
          },
          {
            name: "Status",
            cell: (n) => (since(n) ? <OfflineSince time={since(n)} /> : <Status of={nodeStatus(n)} />),
            sort: (n) => statusOf(n) + since(n),
          },
          ...(fleet.size > 0 ? fleetColumns : []),
          { name: "Allocations", cell: count, sort: count, wide: true },
          ...RESOURCES.map((name) => ({
            name,
            cell: (n: Node) => <NodeLoad stats={stats.get(n.ID)} resource={name} />,
            sort: CAPACITY[name],
            wide: name !== "Memory",
          })),
          { name: "Datacenter", cell: (n) => n.Datacenter, sort: (n) => n.Datacenter, wide: true },
          { name: "Pool", cell: (n) => n.NodePool, sort: (n) => n.NodePool, wide: true },
          { name: "Address", cell: (n) => <span class="id">{n.Address}</span>, wide: true },
        ]}
      />
    </Card>
  );
}

export default function Nodes({ path: [tab = ""] }: PageProps) {
  return (
    <Page
      title="Nodes"
      actions={
        <a class="button primary" href="clients/add">
          Add a machine
        </a>
      }
    >
      <Tabs at="clients" names={["All nodes", "GPUs", "Power"]} current={tab} />
      <Loaded live={useNodes("?resources=true")} what="nodes">
        {(nodes) => (tab === "power" ? <PowerList /> : tab ? <Rigs /> : <NodeList nodes={nodes} />)}
      </Loaded>
    </Page>
  );
}

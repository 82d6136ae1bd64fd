import { useNodes } from "../api/lists";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { Card, Empty, Loaded, Page, Status } from "../parts/basics";
import { Table } from "../parts/table";
import { nodeLink } from "../router";

interface DynamicVolume {
  ID: string;
  Name: string;
  Namespace: string;
  NodeID: string;
  PluginID: string;
  CapacityBytes: number;
  State: string;
}

interface PluginCounts {
  ControllersHealthy: number;
  ControllersExpected: number;
  NodesHealthy: number;
  NodesExpected: number;
}

interface CsiVolume {
  ID: string;
  Namespace: string;
  PluginID: string;
  Capacity: number;
  Schedulable: boolean;
  CurrentReaders: number;
  CurrentWriters: number;
  Claims?: { Waiting: string }[];
}

const size = (bytes: number) => (bytes ? `${Math.round(bytes / 2 ** 20).toLocaleString("en")} MiB` : "not set");

function HostVolumes() {
  return (
    <Card title="Host volumes">
      <Loaded live={useNodes()} what="the nodes' volumes">
        {(nodes) => (
          <Table
            label="List of host volumes"
            rows={nodes.flatMap((node) =>
              Object.entries(node.HostVolumes ?? {}).map(([name, volume]) => ({ node, name, ...volume })),
            )}
            rowKey={(v) => `${v.node.ID} ${v.name}`}
            order="Name"
            empty={
              <Empty title="No host volumes">
                Run <code>steppe volume create</code>, or add a <code>host_volume</code> block to a client's
                configuration.
              </Empty>
            }
            columns={[
              { name: "Name", cell: (v) => v.name, sort: (v) => v.name },
              {
                name: "Node",
                cell: (v) => <a href={nodeLink(v.node.ID)}>{v.node.Name}</a>,
                sort: (v) => v.node.Name,
              },
              { name: "Path", cell: (v) => <span class="id">{v.Path}</span>, wide: true },
              { name: "Access", cell: (v) => (v.ReadOnly ? "read-only" : "read and write") },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function DynamicVolumes() {
  return (
    <Card title="Dynamic host volumes">
      <Loaded live={useLive<DynamicVolume[]>("/v1/volumes?type=host&namespace=*")} what="the dynamic host volumes">
        {(volumes) => (
          <Table
            label="List of dynamic host volumes"
            rows={volumes}
            rowKey={(v) => v.ID}
            order="Name"
            empty={<Empty title="No dynamic host volumes" />}
            columns={[
              { name: "Name", cell: (v) => v.Name, sort: (v) => v.Name },
              { name: "Namespace", cell: (v) => v.Namespace, sort: (v) => v.Namespace },
              { name: "Node", cell: (v) => <a href={nodeLink(v.NodeID)}>{v.NodeID.slice(0, 8)}</a> },
              { name: "Plugin", cell: (v) => v.PluginID || "registered" },
              { name: "Capacity", cell: (v) => size(v.CapacityBytes), sort: (v) => v.CapacityBytes },
              { name: "State", cell: (v) => <Status of={v.State} />, sort: (v) => v.State },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function CsiVolumes() {
  return (
    <Card title="CSI volumes">
      <Loaded live={useLive<CsiVolume[]>("/v1/volumes?type=csi&namespace=*")} what="the CSI volumes">
        {(volumes) => (
          <Table
            label="List of CSI volumes"
            rows={volumes}
            rowKey={(v) => `${v.Namespace} ${v.ID}`}
            order="Volume"
            empty={<Empty title="No CSI volumes" />}
            columns={[
              { name: "Volume", cell: (v) => v.ID, sort: (v) => v.ID },
              { name: "Namespace", cell: (v) => v.Namespace, sort: (v) => v.Namespace },
              { name: "Plugin", cell: (v) => v.PluginID, sort: (v) => v.PluginID },
              { name: "Capacity", cell: (v) => size(v.Capacity), sort: (v) => v.Capacity },
              { name: "State", cell: (v) => <Status of={v.Schedulable ? "ready" : "unavailable"} /> },
              {
                name: "Claims",
                cell: (v) =>
                  v.Claims?.find((claim) => claim.Waiting)?.Waiting ??
                  `${v.CurrentWriters} writing, ${v.CurrentReaders} reading`,
                wide: true,
              },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function CsiPlugins() {
  const plugins = useLive<(PluginCounts & { ID: string; Provider: string })[]>("/v1/plugins?type=csi");
  return (
    <Card title="CSI plugins">
      <Loaded live={plugins} what="the CSI plugins">
        {(rows) => (
          <Table
            label="List of CSI plugins"
            rows={rows}
            rowKey={(p) => p.ID}
            order="Plugin"
            empty={<Empty title="No CSI plugins" />}
            columns={[
              { name: "Plugin", cell: (p) => p.ID, sort: (p) => p.ID },
              { name: "Provider", cell: (p) => p.Provider },
              { name: "Healthy controllers", cell: (p) => `${p.ControllersHealthy} of ${p.ControllersExpected}` },
              { name: "Healthy nodes", cell: (p) => `${p.NodesHealthy} of ${p.NodesExpected}` },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

export default function Volumes() {
  const rights = useRights();
  return (
    <Page title="Volumes">
      <HostVolumes />
      {rights.anywhere("host-volume-read") && <DynamicVolumes />}
      {rights.anywhere("csi-list-volume", "csi-read-volume", "csi-mount-volume", "list-jobs") && <CsiVolumes />}
      {rights.has("plugin:list") && <CsiPlugins />}
    </Page>
  );
}

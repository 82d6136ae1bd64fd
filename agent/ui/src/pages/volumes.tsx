import { useNodes } from "../api/lists";
import { Card, Empty, Loaded, Page } from "../parts/basics";
import { Table } from "../parts/table";
import { nodeLink } from "../router";

export default function Volumes() {
  return (
    <Page title="Volumes">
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
                  Add a <code>host_volume</code> block to a client's configuration.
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
        <small>This version of Steppe has no CSI volumes and no dynamic host volumes.</small>
      </Card>
    </Page>
  );
}

// The volumes on nodes' own disks, each once: configured, created through the API, or named by a container.
import { api, put, remove } from "../api/http";
import { useNodes } from "../api/lists";
import { useLive } from "../api/live";
import { MOST_NODES_ASKED, useFromNodes } from "../api/node_reads";
import { useRights } from "../api/session";
import type { Node } from "../api/types";
import { bytes, matches, shortId } from "../format";
import { allocationLink, nodeLink, useParameter } from "../router";
import { Action, type Field, type Values } from "./action";
import { Card, Empty, Loaded, Search, Status } from "./basics";
import { type Column, Table } from "./table";
import { ExportVolume, MoveVolume } from "./volume_transfer";

interface Dynamic {
  ID: string;
  Name: string;
  Namespace: string;
  NodeID: string;
  PluginID: string;
  CapacityBytes: number;
  State: string;
}

interface Usage {
  Name: string;
  /** Only of a container's named volume. */
  Namespace: string;
  Path: string;
  UsedBytes: number;
  Partial: boolean;
  Error: string;
  Users: Record<string, string>;
}

interface Row {
  key: string;
  name: string;
  nodeId: string;
  nodeName: string;
  readOnly?: boolean;
  dynamic?: Dynamic;
  usage?: Usage;
}

function merge(nodes: Node[], dynamic: Dynamic[], usages: Map<string, { Volumes: Usage[] } | null>): Row[] {
  const names = new Map(nodes.map((node) => [node.ID, node.Name]));
  const rows = new Map<string, Row>();
  const add = (nodeId: string, name: string, facts: Partial<Row>) => {
    const key = `${nodeId}/${facts.usage?.Namespace ?? ""}/${name}`;
    rows.set(key, { key, name, nodeId, nodeName: names.get(nodeId) ?? shortId(nodeId), ...rows.get(key), ...facts });
  };

  for (const node of nodes)
    for (const [name, { ReadOnly }] of Object.entries(node.HostVolumes ?? {}))
      add(node.ID, name, { readOnly: ReadOnly });
  // A node offers a second namespace's volume of a name as NAMESPACE/NAME.
  for (const volume of dynamic) {
    const own = `${volume.Namespace}/${volume.Name}`;
    const first = nodes.find((node) => node.ID === volume.NodeID)?.HostVolumes?.[volume.Name];
    const isNamesake =
      rows.has(`${volume.NodeID}//${own}`) || (first?.Namespace ?? volume.Namespace) !== volume.Namespace;
    add(volume.NodeID, isNamesake ? own : volume.Name, { dynamic: volume, name: volume.Name });
  }
  for (const [id, answer] of usages) {
    for (const usage of answer?.Volumes ?? [])
      if (usage.Namespace || rows.has(`${id}//${usage.Name}`)) add(id, usage.Name, { usage });
  }
  return [...rows.values()];
}

function kindOf({ dynamic, usage, readOnly }: Row): string {
  if (dynamic) return `dynamic, in ${dynamic.Namespace}`;
  if (usage?.Namespace) return `container, in ${usage.Namespace}`;
  return readOnly ? "host, read-only" : "host";
}

function sizeOf({ usage, dynamic }: Row) {
  if (dynamic && dynamic.State !== "ready") return <Status of={dynamic.State} />;
  if (!usage || usage.Error)
    return (
      <span class="dim" title={usage?.Error}>
        –
      </span>
    );
  return `${usage.Partial ? "over " : ""}${bytes(usage.UsedBytes)}${dynamic?.CapacityBytes ? ` of ${bytes(dynamic.CapacityBytes)}` : ""}`;
}

function usersOf({ usage }: Row) {
  const users = Object.entries(usage?.Users ?? {});
  if (users.length === 0) return <span class="dim">–</span>;
  return users.map(([id, name]) => (
    <div key={id}>
      <a href={allocationLink(id)}>{name}</a>
    </div>
  ));
}

/** The name must be typed, because the data is gone for good. */
export function DeleteVolume({ name, path, allowed }: { name: string; path: string; allowed: boolean }) {
  const run = async ({ typed }: Values) => {
    if (typed !== name) throw new Error(`Type ${name} to delete it.`);
    await remove(path);
  };
  return (
    <Action
      label="Delete"
      kind="danger"
      allowed={allowed}
      ask={`Delete volume ${name}?`}
      text="Its data cannot be recovered."
      fields={[{ name: "typed", label: "Name of the volume", required: true }]}
      run={run}
      done="The volume was deleted."
    />
  );
}

function Removal({ row: { name, nodeId, dynamic, usage } }: { row: Row }) {
  const space = dynamic?.Namespace ?? usage?.Namespace;
  const rights = useRights(space || "default");
  if (!space) return null;

  if (dynamic)
    return (
      <DeleteVolume
        name={name}
        path={api`/v1/volume/host/${dynamic.ID}?namespace=${space}`}
        allowed={rights.has("host-volume-delete")}
      />
    );
  return (
    <DeleteVolume
      name={name}
      path={api`/v1/client/containers/volume/${name}?namespace=${space}&node_id=${nodeId}`}
      allowed={rights.has("host-volume-delete") || (rights.has("node:write") && rights.has("submit-job"))}
    />
  );
}

function Actions({ row }: { row: Row }) {
  const { name, nodeId, dynamic, usage } = row;
  const named = !!usage?.Namespace;
  const volume = { name, nodeId, space: dynamic?.Namespace ?? (usage?.Namespace || "default") };
  return (
    <div class="row">
      {!named && <ExportVolume volume={volume} />}
      {(named || dynamic) && <MoveVolume volume={volume} id={dynamic?.ID} />}
      <Removal row={row} />
    </div>
  );
}

function Creation({ nodes }: { nodes: Node[] }) {
  const places = new Map(
    nodes.filter((node) => node.Status === "ready").map((node) => [`${node.Name} (${shortId(node.ID)})`, node.ID]),
  );
  const fields: Field[] = [
    { name: "name", label: "Name", required: true, hint: "A job names it as the source of a volume block" },
    { name: "namespace", label: "Namespace", required: true, value: "default" },
    { name: "node", label: "Node", options: ["Any node", ...[...places.keys()].sort()] },
  ];
  const run = ({ name, namespace = "", node = "" }: Values) =>
    put(api`/v1/volume/host/create?namespace=${namespace}`, {
      Volume: { Name: name, Namespace: namespace, NodeID: places.get(node), PluginID: "mkdir" },
    });

  return (
    <Action
      label="Create"
      kind="primary"
      allowed={useRights().anywhere("host-volume-create")}
      ask="Create a host volume"
      fields={fields}
      run={run}
    />
  );
}

const COLUMNS: Column<Row>[] = [
  {
    name: "Name",
    cell: (v) => (
      <span class="name" title={v.usage?.Path}>
        {v.name}
      </span>
    ),
    sort: (v) => v.name,
  },
  { name: "Node", cell: (v) => <a href={nodeLink(v.nodeId)}>{v.nodeName}</a>, sort: (v) => v.nodeName },
  { name: "Kind", cell: kindOf, sort: kindOf, wide: true },
  { name: "Size", cell: sizeOf, sort: (v) => v.usage?.UsedBytes ?? -1 },
  { name: "Used by", cell: usersOf, wide: true },
  { name: "Actions", cell: (v) => <Actions row={v} /> },
];

export function NodeVolumes() {
  const live = useNodes();
  const nodes = live.data ?? [];
  const dynamic = useLive<Dynamic[]>(
    useRights().anywhere("host-volume-read") ? "/v1/volumes?type=host&namespace=*" : null,
  );
  const [search] = useParameter("search");

  const many = nodes.length > MOST_NODES_ASKED;
  const asked = nodes.filter((node) => !many || matches(search, node.Name, ...Object.keys(node.HostVolumes ?? {})));
  const usages = useFromNodes<{ Volumes: Usage[] }>("/v1/client/volumes/usage", asked, 10_000);
  const rows = merge(nodes, dynamic.data ?? [], usages).filter((row) => matches(search, row.name, row.nodeName));

  return (
    <Card title="On nodes" actions={<Creation nodes={nodes} />}>
      <div class="row tools">
        <Search label="Search volumes and nodes" />
      </div>
      <Loaded<unknown> live={dynamic.data ? dynamic : live} what="the nodes' volumes">
        {() => (
          <Table
            label="List of volumes"
            rows={rows}
            rowKey={(v) => v.key}
            order="Name"
            columns={COLUMNS}
            empty={
              <Empty title={search ? "No volume matches" : "No volumes"}>
                A volume keeps a task's data when the task is replaced.
              </Empty>
            }
          />
        )}
      </Loaded>
      {asked.length > MOST_NODES_ASKED && (
        <small>
          Sizes, users and containers' volumes are read from {MOST_NODES_ASKED} nodes. Search to choose them.
        </small>
      )}
    </Card>
  );
}

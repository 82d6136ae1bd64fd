// The volumes on nodes' own disks, each once: configured, created through the API, or named by a container.
import { type HeldData, type Holdings, useHoldings } from "../api/holdings";
import { api } from "../api/http";
import { useNodes } from "../api/lists";
import { useLive } from "../api/live";
import { MOST_NODES_ASKED, useFromNodes } from "../api/node_reads";
import { useRights } from "../api/session";
import type { Node } from "../api/types";
import { bytes, matches, shortId } from "../format";
import { allocationLink, jobLink, nodeLink, useParameter } from "../router";
import { Card, Empty, Loaded, Search, Status } from "./basics";
import {
  CreateVolume,
  DeleteVolume,
  type DynamicVolume,
  ForgetVolume,
  ResizeVolume,
  type Stake,
} from "./data/volume_actions";
import { type Column, Table } from "./table";
import { ExportVolume, ImportVolume, MoveVolume, type Volume } from "./volume_transfer";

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
  /** Undefined if it was removed, or the token may not read nodes. */
  node?: Node;
  isOrphan: boolean;
  dynamic?: DynamicVolume;
  usage?: Usage;
}

const IDLE_USER = { current: "not running", diverged: "may have newer data", old: "old copy" };

/** Without `nodes`, it is not known which were removed. */
function merge(
  nodes: Node[] | undefined,
  dynamic: DynamicVolume[],
  usages: Map<string, { Volumes: Usage[] } | null>,
): Row[] {
  const byId = new Map(nodes?.map((node) => [node.ID, node]));
  const rows = new Map<string, Row>();
  const add = (nodeId: string, name: string, facts: Partial<Row>) => {
    const key = `${nodeId}/${facts.usage?.Namespace ?? ""}/${name}`;
    const node = byId.get(nodeId);
    const place = { nodeId, node, nodeName: node?.Name ?? shortId(nodeId), isOrphan: !!nodes && !node };
    rows.set(key, { key, name, ...place, ...rows.get(key), ...facts });
  };

  for (const node of byId.values())
    for (const [name, { ReadOnly }] of Object.entries(node.HostVolumes ?? {}))
      add(node.ID, name, { readOnly: ReadOnly });
  // A node offers a second namespace's volume of a name as NAMESPACE/NAME.
  for (const volume of dynamic) {
    const own = `${volume.Namespace}/${volume.Name}`;
    const first = byId.get(volume.NodeID)?.HostVolumes?.[volume.Name];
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

function volumeOf({ name, nodeId, nodeName, dynamic, usage }: Row): Volume {
  const kind = usage?.Namespace ? "named volume" : "host volume";
  return { name, kind, nodeId, nodeName, space: dynamic?.Namespace ?? (usage?.Namespace || "default") };
}

/** A configured volume is in no namespace. */
function useHeld(row: Row): { held: HeldData[]; stake?: Stake } {
  const { name, kind, space } = volumeOf(row);
  const isOfAll = !row.dynamic && kind === "host volume";
  const pick = ({ Held = [] }: Holdings) =>
    Held.filter((one) => one.Kind === kind && one.Name === name && (isOfAll || one.Namespace === space));

  const { data } = useHoldings(row.node ? row.nodeId : null);
  const held = data ? pick(data) : [];
  return { held, stake: row.node && { nodeId: row.nodeId, shown: held.map((one) => one.Text), pick } };
}

function Users({ row }: { row: Row }) {
  const { held } = useHeld(row);
  const allocs = Object.entries(row.usage?.Users ?? {});
  const jobs = held.flatMap((one) => one.Jobs.map((id) => ({ id, ...one })));
  const idle = jobs.filter(({ id }) => !allocs.some(([, name]) => name.startsWith(`${id}.`)));
  if (allocs.length + idle.length === 0) return <span class="dim">–</span>;

  return (
    <div class="whole">
      {allocs.map(([id, name]) => (
        <div key={id}>
          <a href={allocationLink(id)}>{name}</a>
        </div>
      ))}
      {idle.map(({ id, Namespace, Role }) => (
        <div key={id}>
          <a href={jobLink(id, Namespace)}>{id}</a> <small>{IDLE_USER[Role]}</small>
        </div>
      ))}
    </div>
  );
}

function Removal({
  row: { name, nodeId, nodeName, node, isOrphan, dynamic, usage },
  stake,
}: {
  row: Row;
  stake?: Stake;
}) {
  const space = dynamic?.Namespace ?? usage?.Namespace;
  const rights = useRights(space || "default");
  if (!space) return null;

  if (dynamic && (isOrphan || node?.Status === "down"))
    return (
      <ForgetVolume volume={dynamic} why={isOrphan ? "Its node was removed." : "Its node is down."} stake={stake} />
    );
  if (dynamic)
    return (
      <DeleteVolume
        name={name}
        node={nodeName}
        path={api`/v1/volume/host/${dynamic.ID}?namespace=${space}`}
        allowed={rights.has("host-volume-delete")}
        stake={stake}
      />
    );
  return (
    <DeleteVolume
      name={name}
      node={nodeName}
      path={api`/v1/client/containers/volume/${name}?namespace=${space}&node_id=${nodeId}`}
      allowed={rights.has("host-volume-delete") || (rights.has("node:write") && rights.has("submit-job"))}
      stake={stake}
    />
  );
}

function Actions({ row }: { row: Row }) {
  const { dynamic, readOnly, isOrphan, node } = row;
  const volume = volumeOf(row);
  const { held, stake } = useHeld(row);
  const isMoved = dynamic?.State === "moved";
  const stale =
    held.find((one) => one.Role !== "current")?.Text ?? (isMoved ? "The volume has moved to another node." : undefined);
  const isReachable = !isOrphan && node?.Status !== "down";
  return (
    <div class="row">
      {isReachable && <ExportVolume volume={volume} stale={stale} />}
      {isReachable && !readOnly && !isMoved && <ImportVolume volume={volume} stake={held[0]?.Text} />}
      {!isOrphan && (volume.kind === "named volume" || dynamic) && <MoveVolume volume={volume} id={dynamic?.ID} />}
      {isReachable && !isMoved && !!dynamic?.CapacityBytes && <ResizeVolume volume={dynamic} />}
      <Removal row={row} stake={stake} />
    </div>
  );
}

function Place({ row }: { row: Row }) {
  if (row.isOrphan) return <span class="dim whole">removed node {row.nodeName}</span>;
  return (
    <a class="whole" href={nodeLink(row.nodeId)}>
      {row.nodeName}
    </a>
  );
}

const COLUMNS: Column<Row>[] = [
  {
    name: "Name",
    cell: (v) => (
      <span class="name whole" title={v.usage?.Path}>
        {v.name}
      </span>
    ),
    sort: (v) => v.name,
  },
  { name: "Node", cell: (v) => <Place row={v} />, sort: (v) => v.nodeName },
  { name: "Kind", cell: kindOf, sort: kindOf, wide: true },
  { name: "Size", cell: sizeOf, sort: (v) => v.usage?.UsedBytes ?? -1 },
  { name: "Used by", cell: (v) => <Users row={v} /> },
  { name: "Actions", cell: (v) => <Actions row={v} /> },
];

export function NodeVolumes() {
  const live = useNodes();
  const nodes = live.data ?? [];
  const dynamic = useLive<DynamicVolume[]>(
    useRights().anywhere("host-volume-read") ? "/v1/volumes?type=host&namespace=*" : null,
  );
  const [search] = useParameter("search");

  const many = nodes.length > MOST_NODES_ASKED;
  const asked = nodes.filter((node) => !many || matches(search, node.Name, ...Object.keys(node.HostVolumes ?? {})));
  const usages = useFromNodes<{ Volumes: Usage[] }>("/v1/client/volumes/usage", asked, 10_000);
  const rows = merge(live.data, dynamic.data ?? [], usages).filter((row) => matches(search, row.name, row.nodeName));

  return (
    <Card title="On nodes" actions={<CreateVolume nodes={nodes} />}>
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

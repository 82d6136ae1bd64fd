// Creates, resizes and deletes a volume.
import { type HeldData, type Holdings, holdingsPath } from "../../api/holdings";
import { api, put, remove } from "../../api/http";
import { useRights } from "../../api/session";
import { get } from "../../api/socket";
import type { Node } from "../../api/types";
import { shortId } from "../../format";
import { Action, type Field, type Values } from "../action";
import { Sentences } from "./planned_action";

export interface DynamicVolume {
  ID: string;
  Name: string;
  Namespace: string;
  NodeID: string;
  CapacityBytes: number;
  State: string;
}

/** The servers' sentences on what is lost with a volume. */
export interface Stake {
  nodeId: string;
  shown: string[];
  pick: (holdings: Holdings) => HeldData[];
}

const GIB = 2 ** 30;

async function checkUnchanged({ nodeId, shown, pick }: Stake) {
  const now = pick(await get<Holdings>(holdingsPath(nodeId))).map((one) => one.Text);
  if (now.join() !== shown.join())
    throw new Error(["Nothing was deleted, since this dialog is out of date. Open it again.", ...now].join("\n"));
}

interface Deletion {
  name: string;
  node?: string;
  path: string;
  allowed: boolean;
  stake?: Stake;
}

/** The name must be typed, because the data is gone for good. */
export function DeleteVolume({ name, node, path, allowed, stake }: Deletion) {
  const run = async ({ typed }: Values) => {
    if (typed !== name) throw new Error(`Type ${name} to delete it.`);
    if (stake) await checkUnchanged(stake);
    await remove(path);
  };
  return (
    <Action
      label="Delete"
      kind="danger"
      allowed={allowed}
      ask={`Delete volume ${name}${node ? ` on ${node}` : ""}?`}
      text={
        <>
          <Sentences of={stake?.shown ?? []} tone="bad" />
          Its files are deleted for good.
        </>
      }
      fields={[{ name: "typed", label: "Name of the volume", required: true }]}
      run={run}
      done="The volume was deleted."
    />
  );
}

/** For a volume whose node cannot delete it. */
export function ForgetVolume({ volume, why, stake }: { volume: DynamicVolume; why: string; stake?: Stake }) {
  const run = async () => {
    if (stake) await checkUnchanged(stake);
    await remove(api`/v1/volume/host/${volume.ID}?namespace=${volume.Namespace}&force=true`);
  };
  return (
    <Action
      label="Forget"
      kind="danger"
      allowed={useRights(volume.Namespace).has("host-volume-delete")}
      ask={`Forget volume ${volume.Name}?`}
      text={
        <>
          <Sentences of={stake?.shown ?? []} tone="bad" />
          {why} The cluster forgets the volume, and its files stay on that disk.
        </>
      }
      run={run}
      done="The volume was forgotten."
    />
  );
}

export function ResizeVolume({ volume }: { volume: DynamicVolume }) {
  const run = async ({ size }: Values) => {
    const path = api`/v1/volume/host/${volume.ID}?namespace=${volume.Namespace}`;
    const stored = await get<{ RequestedCapacityMaxBytes: number }>(path);
    const least = Number(size) * GIB;
    const most = stored.RequestedCapacityMaxBytes && Math.max(least, stored.RequestedCapacityMaxBytes);
    await put(api`/v1/volume/host/create?namespace=${volume.Namespace}`, {
      Volume: { ...stored, RequestedCapacityMinBytes: least, RequestedCapacityMaxBytes: most },
    });
  };
  return (
    <Action
      label="Resize"
      allowed={useRights(volume.Namespace).has("host-volume-create")}
      ask={`Enlarge volume ${volume.Name}?`}
      fields={[
        {
          name: "size",
          label: "Size in GiB",
          type: "number",
          required: true,
          value: Math.floor(volume.CapacityBytes / GIB) + 1,
        },
      ]}
      run={run}
      done="The volume was resized."
    />
  );
}

export function CreateVolume({ nodes }: { nodes: Node[] }) {
  const places = new Map(
    nodes.filter((node) => node.Status === "ready").map((node) => [`${node.Name} (${shortId(node.ID)})`, node.ID]),
  );
  const fields: Field[] = [
    { name: "name", label: "Name", required: true, hint: "A job names it as the source of a volume block" },
    { name: "namespace", label: "Namespace", required: true, value: "default" },
    { name: "node", label: "Node", options: ["Any node", ...[...places.keys()].sort()] },
  ];
  const run = async ({ name = "", namespace = "", node = "" }: Values) => {
    // The API makes one on each node, as a system job needs. Any other job could start on the empty one.
    const existing = places.has(node)
      ? []
      : await get<DynamicVolume[]>(api`/v1/volumes?type=host&namespace=${namespace}`);
    if (existing.some((one) => one.Name === name))
      throw new Error(
        `The volume ${name} exists already. For an empty one of that name on another node, choose the node.`,
      );

    await put(api`/v1/volume/host/create?namespace=${namespace}`, {
      Volume: { Name: name, Namespace: namespace, NodeID: places.get(node), PluginID: "mkdir" },
    });
  };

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

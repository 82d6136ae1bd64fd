import { api, put } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { find } from "../api/socket";
import { bytes } from "../format";
import { Action, type Field, type Values } from "../parts/action";
import { Card, Empty, Loaded, Page, Status } from "../parts/basics";
import { DeleteVolume } from "../parts/data/volume_actions";
import { NodeVolumes } from "../parts/node_volumes";
import { Table } from "../parts/table";
import { allocationLink } from "../router";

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

const csiPath = (id: string, namespace: string, verb = "") =>
  api`/v1/volume/csi/${id}` + verb + api`?namespace=${namespace}`;

const CSI_FIELDS: Field[] = [
  { name: "name", label: "Name", required: true },
  { name: "namespace", label: "Namespace", required: true, value: "default" },
  { name: "plugin", label: "Plugin", required: true },
  { name: "size", label: "Size in GiB", type: "number", required: true, value: 1 },
  { name: "access", label: "Access", options: ["single-node-writer", "multi-node-multi-writer"] },
];

async function createCsiVolume({ name = "", namespace = "", plugin, size, access }: Values) {
  if (await find(csiPath(name, namespace))) throw new Error(`The volume ${name} exists already.`);
  const volume = {
    ID: name,
    Name: name,
    Namespace: namespace,
    PluginID: plugin,
    RequestedCapacityMin: Number(size) * 2 ** 30,
    RequestedCapabilities: [{ AccessMode: access, AttachmentMode: "file-system" }],
  };
  await put(csiPath(name, namespace, "/create"), { Volumes: [volume] });
}

function CsiUsers({ volume }: { volume: CsiVolume }) {
  const claims = volume.CurrentReaders + volume.CurrentWriters;
  const path = claims > 0 ? csiPath(volume.ID, volume.Namespace) : null;
  const users = useLive<{ Allocations: { ID: string; Name: string }[] }>(path, { poll: 10_000 }).data?.Allocations;
  return (
    <>
      {users?.map(({ ID, Name }) => (
        <div key={ID}>
          <a href={allocationLink(ID)}>{Name}</a>
        </div>
      ))}
      <small>
        {volume.Claims?.find((claim) => claim.Waiting)?.Waiting ??
          `${volume.CurrentWriters} writing, ${volume.CurrentReaders} reading`}
      </small>
    </>
  );
}

function CsiVolumes() {
  const allowed = useRights().anywhere("csi-write-volume");
  const create = (
    <Action
      label="Create"
      allowed={allowed}
      ask="Create a CSI volume"
      text="For parameters or secrets, use steppe volume create."
      fields={CSI_FIELDS}
      run={createCsiVolume}
    />
  );
  return (
    <Card title="CSI volumes" actions={create}>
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
              { name: "Namespace", cell: (v) => v.Namespace, sort: (v) => v.Namespace, wide: true },
              { name: "Plugin", cell: (v) => v.PluginID, sort: (v) => v.PluginID, wide: true },
              {
                name: "Capacity",
                cell: (v) => (v.Capacity ? bytes(v.Capacity) : "not set"),
                sort: (v) => v.Capacity,
                wide: true,
              },
              { name: "State", cell: (v) => <Status of={v.Schedulable ? "ready" : "unavailable"} /> },
              { name: "Used by", cell: (v) => <CsiUsers volume={v} />, wide: true },
              {
                name: "Actions",
                cell: (v) => (
                  <DeleteVolume name={v.ID} path={csiPath(v.ID, v.Namespace, "/delete")} allowed={allowed} />
                ),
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
              { name: "Provider", cell: (p) => p.Provider, wide: true },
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
      <NodeVolumes />
      {rights.anywhere("csi-list-volume", "csi-read-volume", "csi-mount-volume", "list-jobs") && <CsiVolumes />}
      {rights.has("plugin:list") && <CsiPlugins />}
    </Page>
  );
}

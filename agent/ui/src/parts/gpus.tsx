import { useEffect, useState } from "preact/hooks";
import { api } from "../api/http";
import { pause } from "../api/live";
import { get } from "../api/socket";
import type { List, Node, Table as Keyed } from "../api/types";
import { nodeLink, useParameter } from "../router";
import { Card, Choice, Empty } from "./basics";
import { Table } from "./table";

interface HostStats {
  DeviceStats: List<{ InstanceStats: Keyed<{ Stats: { Attributes: Record<string, { FloatNumeratorVal: number }> } }> }>;
}

/** `cool` and `hot` are the ends of the heat map's scale. */
const SENSORS = {
  Temperature: { stat: "Temperature", unit: "°C", cool: 40, hot: 90 },
  Power: { stat: "Power usage", unit: "W", cool: 0, hot: 350 },
  Fan: { stat: "Fan speed", unit: "rpm", cool: 0, hot: 3500 },
  "Fan duty": { stat: "Fan duty", unit: "%", cool: 0, hot: 100 },
  Load: { stat: "GPU utilization", unit: "%", cool: 0, hot: 100 },
};
type Sensor = keyof typeof SENSORS;
const NAMES = Object.keys(SENSORS) as Sensor[];

export const gpusOf = (node: Node) =>
  (node.NodeResources?.Devices ?? [])
    .filter((group) => group.Type === "gpu")
    .flatMap((group) =>
      (group.Instances ?? [])
        .filter(({ ID }) => !ID.includes("::")) // the further shares of a card
        .map(({ ID, Locality, HealthDescription }) => ({
          id: ID,
          address: Locality?.PciBusID ?? ID,
          model: `${group.Vendor} ${group.Name}`,
          health: HealthDescription || "healthy",
        })),
    );

/** Asks four nodes at a time, over and over. A node that does not answer has no readings. */
function useSensors(nodes: Node[]) {
  const [stats, setStats] = useState(new Map<string, HostStats | undefined>());
  const ids = nodes
    .filter((node) => node.Status === "ready")
    .map((node) => node.ID)
    .join();
  useEffect(() => {
    const abort = new AbortController();
    void (async () => {
      while (!abort.signal.aborted) {
        const round = new Map<string, HostStats | undefined>();
        const queue = ids.split(",").filter(Boolean);
        const work = async () => {
          for (let id; (id = queue.pop());) {
            const signal = AbortSignal.any([abort.signal, AbortSignal.timeout(5000)]);
            round.set(id, await get<HostStats>(api`/v1/client/stats?node_id=${id}`, signal).catch(() => undefined));
          }
        };
        await Promise.all([work(), work(), work(), work()]);
        if (!abort.signal.aborted) setStats(round);
        await pause(5000, abort.signal);
      }
    })();
    return () => abort.abort();
  }, [ids]);
  return (node: Node, gpu: string, sensor: Sensor): number | undefined => {
    const own = stats
      .get(node.ID)
      ?.DeviceStats?.map((group) => group.InstanceStats?.[gpu])
      .find(Boolean);
    return own?.Stats.Attributes[SENSORS[sensor].stat]?.FloatNumeratorVal;
  };
}

const shown = (value: number | undefined, sensor: Sensor) =>
  value === undefined ? "–" : `${Math.round(value)} ${SENSORS[sensor].unit}`;
const NO_SENSOR = "A dash means that the card's driver reports no such sensor.";

export function NodeGpus({ node }: { node: Node }) {
  const reading = useSensors([node]);
  const gpus = gpusOf(node);
  return (
    <Card title="GPUs">
      <Table
        label="List of GPUs"
        rows={gpus}
        rowKey={(gpu) => gpu.id}
        empty={null}
        columns={[
          { name: "Address", cell: (gpu) => <span class="id">{gpu.address}</span> },
          { name: "Model", cell: (gpu) => gpu.model, wide: true },
          { name: "Health", cell: (gpu) => gpu.health },
          ...NAMES.map((name) => ({
            name,
            cell: (gpu: { id: string }) => shown(reading(node, gpu.id, name), name),
            wide: name !== "Temperature",
          })),
        ]}
      />
      <small>{NO_SENSOR}</small>
    </Card>
  );
}

export function HeatMap({ nodes }: { nodes: Node[] }) {
  const rigs = nodes
    .filter((node) => gpusOf(node).length > 0)
    .sort((a, b) => a.Name.localeCompare(b.Name, "en", { numeric: true }));
  const reading = useSensors(rigs);
  const [chosen] = useParameter("sensor");
  const sensor = NAMES.find((name) => name === chosen) ?? "Temperature";
  if (rigs.length === 0)
    return (
      <Card>
        <Empty title="No node has a GPU">
          A node lists its PCI graphics cards and accelerators when its agent starts.
        </Empty>
      </Card>
    );
  const { cool, hot } = SENSORS[sensor];
  const cell = (node: Node, { id, model }: { id: string; model: string }) => {
    const value = reading(node, id, sensor);
    const heat = Math.min(1, Math.max(0, ((value ?? 0) - cool) / (hot - cool)));
    const style = value === undefined ? {} : { background: `hsl(${150 * (1 - heat)} 70% 72%)`, color: "#14201a" };
    return (
      <span key={id} style={style} title={`${model} at ${id}`}>
        {shown(value, sensor)}
      </span>
    );
  };
  return (
    <Card title="Heat map" actions={<Choice name="sensor" label="Sensor" options={NAMES} />}>
      {rigs.map((node) => (
        <div class="rig" key={node.ID}>
          <a href={nodeLink(node.ID)}>{node.Name}</a>
          <div>{gpusOf(node).map((gpu) => cell(node, gpu))}</div>
        </div>
      ))}
      <small>{NO_SENSOR}</small>
    </Card>
  );
}

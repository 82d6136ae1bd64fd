import { api } from "../api/http";
import { useLive } from "../api/live";
import type { List, Node, Table as Keyed } from "../api/types";
import { Card } from "./basics";
import { Table } from "./table";

interface HostStats {
  DeviceStats: List<{ InstanceStats: Keyed<{ Stats: { Attributes: Record<string, { FloatNumeratorVal: number }> } }> }>;
}

const SENSORS = {
  Temperature: { stat: "Temperature", unit: "°C" },
  Power: { stat: "Power usage", unit: "W" },
  Fan: { stat: "Fan speed", unit: "rpm" },
  "Fan duty": { stat: "Fan duty", unit: "%" },
  Load: { stat: "GPU utilization", unit: "%" },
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
          model: group.Name.toLowerCase().startsWith(group.Vendor) ? group.Name : `${group.Vendor} ${group.Name}`,
          health: HealthDescription || "healthy",
        })),
    );

function useSensors(node: Node) {
  const path = node.Status === "ready" ? api`/v1/client/stats?node_id=${node.ID}` : null;
  const { data, error } = useLive<HostStats>(path, { poll: 5000 });
  return (gpu: string, sensor: Sensor): number | undefined => {
    const own = (error ? undefined : data)?.DeviceStats?.map((group) => group.InstanceStats?.[gpu]).find(Boolean);
    return own?.Stats.Attributes[SENSORS[sensor].stat]?.FloatNumeratorVal;
  };
}

const shown = (value: number | undefined, sensor: Sensor) =>
  value === undefined ? "–" : `${Math.round(value)} ${SENSORS[sensor].unit}`;
export const NO_SENSOR = "A dash means that the GPU's driver reports no such sensor.";

export function NodeGpus({ node }: { node: Node }) {
  const reading = useSensors(node);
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
            cell: (gpu: { id: string }) => shown(reading(gpu.id, name), name),
            wide: name !== "Temperature",
          })),
        ]}
      />
      <small>{NO_SENSOR}</small>
    </Card>
  );
}

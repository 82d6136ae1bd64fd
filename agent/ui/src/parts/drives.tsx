// The wear and temperature of a node's drives.
import { api } from "../api/http";
import { useLive } from "../api/live";
import type { Node } from "../api/types";
import { Card } from "./basics";
import { Table } from "./table";

interface Drive {
  Name: string;
  Model: string;
  Serial: string;
  Health: string;
  WearPercent?: number;
  TemperatureCelsius?: number;
}

const reading = (value: number | undefined, unit: string) => (value === undefined ? "–" : `${value}${unit}`);

/** Shows nothing for a node whose drives do not report their health, as in most virtual machines. */
export function NodeDrives({ node }: { node: Node }) {
  const drives = useLive<{ Drives?: Drive[] }>(api`/v1/client/stats?node_id=${node.ID}`, { poll: 30000 }).data?.Drives;
  if (!drives?.length) return null;

  return (
    <Card title="Drives">
      <Table
        label="List of drives"
        rows={drives}
        rowKey={(drive) => drive.Name}
        empty={null}
        columns={[
          { name: "Name", cell: (drive) => drive.Name },
          { name: "Model", cell: (drive) => drive.Model, wide: true },
          { name: "Serial number", cell: (drive) => <span class="id">{drive.Serial}</span>, wide: true },
          { name: "Health", cell: (drive) => drive.Health },
          { name: "Wear", cell: (drive) => reading(drive.WearPercent, "%") },
          { name: "Temperature", cell: (drive) => reading(drive.TemperatureCelsius, " °C") },
        ]}
      />
    </Card>
  );
}

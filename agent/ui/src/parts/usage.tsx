import type { History } from "../api/types";
import { bytes, megahertz, MIB } from "../format";
import type { ChartProps } from "./chart";
import { lazy } from "./lazy";

const Chart = lazy<ChartProps>(() => import("./chart"));

export function Usage({ history, mhz, memoryMib }: { history?: History; mhz: number; memoryMib: number }) {
  if (!history || history.Time.length < 2) return <p class="dim">Charts appear when the node has taken two samples.</p>;
  return (
    <div class="columns">
      <Chart title="CPU" time={history.Time} values={history.CPU} limit={mhz} format={megahertz} />
      <Chart title="Memory" time={history.Time} values={history.Memory} limit={memoryMib * MIB} format={bytes} />
    </div>
  );
}

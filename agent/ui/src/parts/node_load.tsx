// How much of their CPU, memory and disk the nodes use now.
import { askedNodes, useFromNodes } from "../api/node_reads";
import type { List, Node } from "../api/types";
import { bytes, plural, sum } from "../format";
import { Bar, Card } from "./basics";

interface HostStats {
  CPU: List<{ Idle: number }>;
  Memory: { Used: number; Total: number } | null;
  AllocDirStats: { Used: number; Available: number } | null;
}

export const RESOURCES = ["CPU", "Memory", "Disk"] as const;
type Resource = (typeof RESOURCES)[number];

export const useHostStats = (nodes: Node[]) => useFromNodes<HostStats>("/v1/client/stats", nodes, 5000);

/** What is used, and the whole: in cores or bytes. */
function share({ CPU, Memory, AllocDirStats: disk }: HostStats, resource: Resource): [number, number] {
  if (resource === "CPU") return [sum(CPU?.map((core) => 1 - core.Idle / 100) ?? []), CPU?.length ?? 0];
  if (resource === "Memory") return [Memory?.Used ?? 0, Memory?.Total ?? 0];
  return disk ? [disk.Used, disk.Used + disk.Available] : [0, 0];
}

function Share({ stats, resource }: { stats: HostStats[]; resource: Resource }) {
  const shares = stats.map((one) => share(one, resource));
  const used = sum(shares.map(([part]) => part));
  const whole = sum(shares.map(([, all]) => all));
  if (!whole) return <span class="dim">–</span>;

  return (
    <span class="load">
      <span>
        {Math.round((100 * used) / whole)}%{" "}
        <span class="dim">of {resource === "CPU" ? plural(whole, "core") : bytes(whole)}</span>
      </span>
      <Bar total={whole} parts={[[used > 0.9 * whole ? "warn" : "good", used]]} />
    </span>
  );
}

export const NodeLoad = ({ stats, resource }: { stats?: HostStats | null; resource: Resource }) => (
  <Share stats={stats ? [stats] : []} resource={resource} />
);

export function ClusterLoad({ nodes }: { nodes: Node[] }) {
  const answers = useHostStats(nodes);
  const stats = [...answers.values()].filter((one) => one !== null);
  const ready = nodes.filter((node) => node.Status === "ready").length;
  if (ready === 0) return null;

  return (
    <Card title="In use">
      <div class="loads">
        {RESOURCES.map((resource) => (
          <div key={resource}>
            <strong>{resource}</strong>
            <Share stats={stats} resource={resource} />
          </div>
        ))}
      </div>
      {answers.size === askedNodes(nodes).length && stats.length < ready && (
        <small>
          Measured on {stats.length} of {plural(ready, "ready node")}.
        </small>
      )}
    </Card>
  );
}

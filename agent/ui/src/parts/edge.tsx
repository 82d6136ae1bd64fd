// Shows edge nodes: who is away, who is behind, and what their links carry.
import { useMemo } from "preact/hooks";
import { api } from "../api/http";
import { useLive } from "../api/live";
import type { Node } from "../api/types";
import { bytes, duration, milliseconds } from "../format";
import { nodeLink } from "../router";
import { Ago, Card, Facts, Notice } from "./basics";

export interface EdgeNode {
  ID: string;
  OfflineSince?: string;
  AgentVersion: string;
  OSVersion: string;
  OSLatest: string;
  Jobs: { ID: string; Version: number; Latest: number; Target: number; State: string; Runs: boolean }[];
}

interface Link {
  Way: string;
  Connections: number;
  LastError: string;
  Since: string;
  BytesSent: number;
  BytesReceived: number;
  Interface: string;
  InterfaceBytesSent: number;
  InterfaceBytesReceived: number;
  ClockOffset: number;
  ClockWrong: boolean;
}

export function useFleet(): Map<string, EdgeNode> {
  const nodes = useLive<EdgeNode[]>("/v1/nodes/edge", { poll: 5000 }).data;
  return useMemo(() => new Map(nodes?.map((node) => [node.ID, node])), [nodes]);
}

export function versionsOf(node?: EdgeNode): string {
  if (!node) return "";

  const system = node.OSVersion ? `OS ${node.OSVersion}` : `agent ${node.AgentVersion}`;
  return [system, ...node.Jobs.filter((job) => job.Runs).map((job) => `${job.ID} v${job.Version}`)].join(", ");
}

export function behindOf(node?: EdgeNode): string {
  if (!node) return "";

  const jobs = node.Jobs.flatMap((job) => {
    const wanted = `${job.ID} v${job.State === "left-behind" ? job.Latest : job.Target}`;
    if (["failing", "not-running", "left-behind"].includes(job.State))
      return `${wanted} (${job.State.replace("-", " ")})`;
    return job.Version === job.Target ? [] : wanted;
  });
  return (node.OSLatest ? [`OS ${node.OSLatest}`, ...jobs] : jobs).join(", ");
}

export const OfflineSince = ({ time }: { time: string }) => (
  <span class="dim">
    offline since {new Date(milliseconds(time)).toLocaleString([], { dateStyle: "medium", timeStyle: "short" })}
  </span>
);

const traffic = (received: number, sent: number) => `${bytes(received)} received, ${bytes(sent)} sent`;

export function EdgeCard({ node }: { node: Node }) {
  const edge = useFleet().get(node.ID);
  const path = node.Status === "ready" ? api`/v1/client/link?node_id=${node.ID}` : null;
  const link = useLive<Link>(path, { poll: 60_000 }).data;
  return (
    <Card
      title="Edge node"
      actions={
        <a class="button" href={`${nodeLink(node.ID)}/attributes`}>
          Metadata and values
        </a>
      }
    >
      {link?.ClockWrong && (
        <Notice tone="warn">
          Its clock is {duration(Math.abs(link.ClockOffset) / 1e9)} {link.ClockOffset > 0 ? "ahead of" : "behind"} the
          servers.
        </Notice>
      )}
      <Facts
        of={{
          Link: edge?.OfflineSince ? <OfflineSince time={edge.OfflineSince} /> : link?.Way,
          Versions: versionsOf(edge),
          Behind: behindOf(edge),
          "Traffic with the servers": link && traffic(link.BytesReceived, link.BytesSent),
          "Counting began": link && <Ago time={link.Since} />,
          Connections: link?.Connections,
          "All traffic since boot":
            link?.Interface && `${link.Interface}: ${traffic(link.InterfaceBytesReceived, link.InterfaceBytesSent)}`,
          "Last error": link?.LastError,
        }}
      />
    </Card>
  );
}

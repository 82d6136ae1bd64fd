// What the cluster gives up when a node is drained or removed.
import { api } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";

interface Home {
  Namespace: string;
  JobID: string;
  Name: string;
  Copies: { NodeID: string; Status: string; Data: { Kind: string; Name: string }[] | null }[];
}

function dataOn(id: string, home: Home): string[] {
  const copy = home.Copies.find((one) => one.NodeID === id && one.Status === "home");
  const owner = `${home.JobID && ` of ${home.Name}`} in ${home.Namespace}`;
  return copy?.Data?.map((data) => `${data.Kind} ${data.Name}`.trim() + owner) ?? [];
}

export function NodeHoldings({ id }: { id: string }) {
  const seesAll = useRights().has("management");
  const homes = useLive<{ Homes: Home[] }>(api`/v1/node/${id}/homes`, { poll: 5000 });
  const node = useLive<{ HostVolumes: Record<string, unknown> | null }>(api`/v1/node/${id}`).data;
  if (homes.error && homes.error.status !== 404) return <>Its data cannot be listed: {homes.error.message}</>;
  if (!homes.data && !homes.error) return <>Looking for its data…</>;

  const held = homes.data?.Homes.flatMap((home) => dataOn(id, home)) ?? [];
  const volumes = Object.keys(node?.HostVolumes ?? {});
  const lines = held.length
    ? [
        "It holds this data:",
        ...held.map((one) => `• ${one}`),
        "The data stays on its disk. A job that waits for its data stays down until you start it on its standby copy, restore it or accept the loss, as Health offers. Any other starts elsewhere without it.",
      ]
    : ["No job has its data on this node."];
  if (volumes.length > 0) lines.push(`Its host volumes: ${volumes.join(", ")}.`);
  if (!seesAll) lines.push("Jobs that your token may not read are left out.");
  return <span class="lines">{lines.join("\n")}</span>;
}

/** The warnings of `steppe node drain`. */
export function DrainWarnings({ id, name }: { id: string; name: string }) {
  const homes = useLive<{ DataWarnings?: string[]; DowntimeWarnings?: string[] }>(api`/v1/node/${id}/homes`, {
    poll: 5000,
  });
  const warnings = [...(homes.data?.DataWarnings ?? []), ...(homes.data?.DowntimeWarnings ?? [])];
  let lines = warnings.length ? [`On ${name}:`, ...warnings.map((one) => `• ${one}`)] : [];
  if (homes.error && homes.error.status !== 404)
    lines = [`The data on ${name} cannot be listed: ${homes.error.message}`];
  else if (!homes.data && !homes.error) lines = [`Looking for the data on ${name}…`];
  return lines.length ? <span class="lines">{`\n\n${lines.join("\n")}`}</span> : null;
}

// What the cluster gives up when a node is drained or removed.
import { useRef } from "preact/hooks";
import { useHoldings } from "../api/holdings";
import { api, type Harm, put, withQuery } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { go } from "../router";
import { Action } from "./action";
import { Sentences } from "./data/planned_action";

/** `shown` gets the harms that the user sees. */
function NodeHoldings({ id, shown }: { id: string; shown: { current: Harm[] | undefined } }) {
  const seesAll = useRights().has("management");
  const { data, error } = useHoldings(id);
  const node = useLive<{ HostVolumes: Record<string, unknown> | null }>(api`/v1/node/${id}`).data;
  shown.current = data || error ? (data?.RemovalHarms ?? []) : undefined;
  if (error && error.status !== 404) return <>Its data cannot be listed: {error.message}</>;
  if (!data && !error) return <>Looking for its data…</>;

  const held = data?.Held ?? [];
  const textsOf = (...roles: string[]) => held.filter((one) => roles.includes(one.Role)).map((one) => one.Text);
  const volumes = Object.keys(node?.HostVolumes ?? {});
  const notes = [
    ...textsOf("current", "old"),
    held.length > 0
      ? "The files stay on the node's disk, out of the cluster's reach."
      : "No job has its data on this node.",
    ...(volumes.length > 0 ? [`The node's host volumes: ${volumes.join(", ")}.`] : []),
    ...(seesAll ? [] : ["Jobs that your token may not read are left out."]),
  ];
  return (
    <>
      <Sentences of={[...(data?.RemovalHarms ?? []).map((harm) => harm.Text), ...textsOf("diverged")]} tone="bad" />
      <Sentences of={notes} />
    </>
  );
}

interface Removal {
  id: string;
  name: string;
  allowed: boolean;
  method: string;
  path: string;
}

/** Agrees to the harms that its dialog shows. The servers ask again about any other. */
export function RemoveNode({ id, name, allowed, method, path }: Removal) {
  const shown = useRef<Harm[] | undefined>(undefined);
  const run = async () => {
    if (!shown.current) throw new Error("Wait until its data is listed.");
    await put(
      shown.current.reduce((named, harm) => withQuery(named, api`accept=${harm.ID}`), path),
      undefined,
      method,
    );
    go("clients");
  };
  return (
    <Action
      label="Remove"
      kind="danger"
      allowed={allowed}
      ask={`Remove ${name} for good?`}
      text={<NodeHoldings id={id} shown={shown} />}
      run={run}
      done="The node was removed."
    />
  );
}

// Reboots a machine, powers it off, or wipes it.
import { api, put } from "../api/http";
import { useRights } from "../api/session";
import type { Node } from "../api/types";
import { Action, type Values } from "./action";

/** A wipe leaves the volumes on further disks and on shares as they are. */
function erasedVolumes(node: Node): string[] {
  const volumes = Object.entries(node.HostVolumes ?? {});
  const mounts = volumes.filter(([name]) => `storage.mount.${name}` in (node.Attributes ?? {}));
  return volumes
    .filter(([, { Path }]) => !mounts.some(([, mount]) => `${Path}/`.startsWith(`${mount.Path}/`)))
    .map(([name]) => name);
}

function Wipe({ node, pending }: { node: Node; pending: boolean }) {
  const path = api`/v1/node/${node.ID}/machine/wipe`;
  const allowed = useRights().has("management");
  if (pending)
    return (
      <Action
        label="Cancel wipe"
        allowed={allowed}
        run={() => put(path, { Cancel: true })}
        done="The wipe was cancelled."
      />
    );

  const volumes = erasedVolumes(node);
  const run = async ({ typed, keep }: Values) => {
    if (typed !== node.Name) throw new Error(`Type ${node.Name} to wipe it.`);
    await put(path, { KeepConfig: keep === "on" });
  };
  return (
    <Action
      label="Wipe"
      kind="danger"
      allowed={allowed}
      ask={`Wipe ${node.Name}?`}
      text={
        <>
          Its next boot erases its identity and all data of its jobs, including containers' volumes.
          {volumes.length > 0 && ` These host volumes are lost: ${volumes.join(", ")}.`}
        </>
      }
      fields={[
        { name: "typed", label: "Name of the machine", required: true },
        { name: "keep", label: "Keep its configuration", type: "checkbox" },
      ]}
      run={run}
      done="The machine is wiped at its next boot."
    />
  );
}

export function MachinePower({ node, wipePending }: { node: Node; wipePending: boolean }) {
  const path = api`/v1/node/${node.ID}/machine`;
  const allowed = useRights().has("agent:write");
  const fields = [{ name: "reason", label: "Reason" }];
  return (
    <>
      <Action
        label="Reboot"
        kind="danger"
        allowed={allowed}
        ask={`Reboot ${node.Name}?`}
        text={wipePending ? "This reboot wipes it." : "Its tasks stop until it is back. Drain it first to move them."}
        fields={fields}
        run={({ reason }) => put(`${path}/reboot`, { Reason: reason })}
        done="The machine reboots."
      />
      <Action
        label="Power off"
        kind="danger"
        allowed={allowed}
        ask={`Power off ${node.Name}?`}
        text="Power on needs wake-on-LAN, a controller or a job that works for it. Drain it first to move its tasks."
        fields={fields}
        run={({ reason }) => put(`${path}/poweroff`, { Reason: reason })}
        done="The machine powers off."
      />
      <Wipe node={node} pending={wipePending} />
    </>
  );
}

// A node's metadata, with the changes that wait for it while it is away.
import { api, put } from "../../api/http";
import { useLive } from "../../api/live";
import { useRights } from "../../api/session";
import { get } from "../../api/socket";
import type { Node } from "../../api/types";
import { Action, type Values } from "../action";
import { Card, Empty, Status } from "../basics";
import { Table } from "../table";

interface Meta {
  Meta: Record<string, string>;
  /** Null removes the key. */
  Queued?: Record<string, string | null>;
}

const metaPath = (node: Node) => api`/v1/client/metadata?node_id=${node.ID}`;
const wanted = (meta: Meta) => new Map(Object.entries<string | null>({ ...meta.Meta, ...meta.Queued }));

/** The route fails for an absent node for which no change waits. */
const readMeta = (node: Node) =>
  get<Meta>(metaPath(node)).catch(async () => ({ Meta: (await get<Node>(api`/v1/node/${node.ID}`)).Meta ?? {} }));

/** Metadata has no index, so the key is read again and compared with the value that the user has seen. */
async function change(node: Node, key: string, seen: string | null, value: string | null) {
  if ((wanted(await readMeta(node)).get(key) ?? null) !== seen)
    throw new Error(
      `The key ${seen === null ? "exists already" : "has changed since it was read"}. Nothing was written.`,
    );
  await put(metaPath(node), { Meta: { [key]: value } }, "POST");
}

export function NodeMeta({ node }: { node: Node }) {
  const allowed = useRights().has("node:write");
  // Asking the node itself would cost an edge node's traffic. The servers answer for one that is away.
  const away = useLive<Meta>(node.Status === "ready" ? null : metaPath(node), { poll: 10_000 }).data;
  const rows = [...wanted({ Meta: node.Meta ?? {}, Queued: away?.Queued })].sort(([a], [b]) => a.localeCompare(b));
  const done = node.Status === "ready" ? "The metadata was changed." : "The node gets the change when it returns.";
  const text = "Tasks whose templates read the key may restart.";

  const add = ({ key = "", value = "" }: Values) => change(node, key.trim(), null, value);
  const actions = (key: string, seen: string) => (
    <>
      <Action
        label="Edit"
        allowed={allowed}
        ask={`Edit ${key} of ${node.Name}`}
        text={text}
        fields={[{ name: "value", label: "Value", value: seen }]}
        run={({ value = "" }) => change(node, key, seen, value)}
        done={done}
      />{" "}
      <Action
        label="Remove"
        kind="danger"
        allowed={allowed}
        ask={`Remove ${key} from ${node.Name}?`}
        text={text}
        run={() => change(node, key, seen, null)}
        done={done}
      />
    </>
  );
  const valueOf = (key: string, value: string | null) => (
    <>
      {value ?? "removed"} {away?.Queued && Object.hasOwn(away.Queued, key) && <Status of="waiting" />}
    </>
  );
  return (
    <Card
      title="Metadata"
      actions={
        <Action
          label="Add"
          allowed={allowed}
          ask={`Add metadata to ${node.Name}`}
          text={text}
          fields={[
            { name: "key", label: "Key", required: true },
            { name: "value", label: "Value" },
          ]}
          run={add}
          done={done}
        />
      }
    >
      <Table
        label="List of metadata"
        rows={rows}
        rowKey={([key]) => key}
        empty={<Empty title="No metadata" />}
        columns={[
          {
            name: "Key",
            cell: ([key]) =>
              key.split(/(?<=[._])/).map((part) => (
                <>
                  {part}
                  <wbr />
                </>
              )),
          },
          { name: "Value", cell: ([key, value]) => <span class="anywhere">{valueOf(key, value)}</span> },
          { name: "Actions", cell: ([key, value]) => value !== null && actions(key, value) },
        ]}
      />
    </Card>
  );
}

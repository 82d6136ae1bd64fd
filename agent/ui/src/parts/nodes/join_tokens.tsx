// Creates, lists and revokes join tokens.
import { useEffect, useRef } from "preact/hooks";
import { api, put, remove } from "../../api/http";
import { useLive } from "../../api/live";
import { get } from "../../api/socket";
import { commaList } from "../../format";
import { lifetimeOf } from "../../model/duration";
import { Action, type Field, type Values } from "../action";
import { Card, Empty, Loaded, Status } from "../basics";
import type { Consequence } from "../consequences";
import { forgetJoinToken, type NewJoinToken, showJoinToken, useNewJoinTokens } from "./new_join_tokens";
import { Table } from "../table";

interface JoinToken {
  ID: string;
  Role: string;
  Edge?: boolean;
  NodePool: string;
  Description: string;
  Expires?: string;
  Uses: number;
  MaxUses: number;
}

/** One from its stick, and one from the disk that it is installed on. The token that the stick keeps is then spent. */
const JOINS_OF_A_MACHINE = 2;

const expires = ({ life }: Values) => life !== "never";
const isEdge = ({ role }: Values) => role === "edge";

/** Only a third server makes a cluster safer at once. */
const fieldsFor = (servers?: number): Field[] => [
  {
    name: "role",
    label: "Role",
    options: servers === 2 ? ["server", "client", "edge"] : ["client", "edge", "server"],
    hint: "All run jobs. An edge node is a client whose absence is normal. Servers hold all the cluster's secrets, and it needs three to survive the loss of one.",
  },
  { name: "pool", label: "Node pool", hint: "Empty: each machine chooses its own." },
  {
    name: "addresses",
    label: "Addresses of the servers",
    hint: "As the devices reach them, such as cluster.example.org:4646. Empty: those that the servers announce.",
    when: isEdge,
  },
  {
    name: "life",
    label: "Expires after",
    type: "duration",
    words: ["never"],
    hint: "Such as 8h or 30d; by default 1h for a server and 24h for others. For diskless machines, type “never”.",
  },
  {
    name: "machines",
    label: "Machines",
    type: "number",
    value: 1,
    required: true,
    when: expires,
    hint: "Each may join twice: from its stick, and then from its disk.",
  },
  { name: "description", label: "Description" },
];

async function riskOfSecondServer(): Promise<Consequence[]> {
  if ((await get<string[]>("/v1/status/peers")).length !== 1) return [];
  const text =
    "Two servers are worse than one: the cluster has no leader while either is off. Add two machines as servers, or none.";
  return [{ tone: "warn", text, when: ({ role }) => role === "server" }];
}

async function create(values: Values, Region: string) {
  const { role, pool = "", addresses, life, machines, description } = values;
  if (expires(values) && !(Number(machines) >= 1)) throw new Error("A token is for one machine or more.");

  const made = await put<Omit<NewJoinToken, "Region">>("/v1/cluster/tokens", {
    Role: isEdge(values) ? "client" : role,
    Edge: isEdge(values),
    NodePool: pool.trim(),
    Addresses: commaList(addresses),
    TTL: expires(values) ? lifetimeOf(life) : "never",
    MaxUses: expires(values) ? JOINS_OF_A_MACHINE * Number(machines) : 0,
    Description: description,
  });
  showJoinToken({ ...made, Region });
  scrollTo(0, 0);
}

export function CreateJoinToken({ region, allowed }: { region: string; allowed: boolean }) {
  const peers = useLive<string[]>("/v1/status/peers", { poll: 5000 });
  if (!peers.data && !peers.error) return null;
  return (
    <Action
      label="Create a join token"
      kind="primary"
      allowed={allowed}
      ask="Create a join token"
      fields={fieldsFor(peers.data?.length)}
      forecast={riskOfSecondServer}
      run={(values) => create(values, region)}
    />
  );
}

/** Takes a new token off the screen when it leaves the list, whoever has revoked it. */
function useForgetRevoked(tokens?: JoinToken[]) {
  const listed = useRef<string[]>([]);
  useEffect(() => {
    if (!tokens) return;
    const ids = new Set(tokens.map((one) => one.ID));
    for (const id of listed.current) if (!ids.has(id)) forgetJoinToken(id);
    listed.current = [...ids];
  }, [tokens]);
}

const expiry = ({ Expires }: JoinToken) =>
  !Expires ? "never" : new Date(Expires) < new Date() ? "expired" : new Date(Expires).toLocaleString();

export function JoinTokens() {
  const live = useLive<JoinToken[]>("/v1/cluster/tokens");
  const unsaved = useNewJoinTokens();
  useForgetRevoked(live.data);

  const nameOf = ({ ID, Description }: JoinToken) => (
    <>
      <span class="id">{ID}</span> {unsaved.some((one) => one.ID === ID) && <Status of="shown above" />}
      <div>{Description}</div>
    </>
  );
  const revoke = ({ ID }: JoinToken) => (
    <Action
      label="Revoke"
      kind="danger"
      ask={`Revoke ${ID}?`}
      text="Machines that have joined stay. Diskless ones cannot join with it at their next start."
      run={() => remove(api`/v1/cluster/token/${ID}`).then(() => forgetJoinToken(ID))}
    />
  );
  return (
    <Card title="Join tokens">
      <Loaded live={live} what="join tokens">
        {(tokens) => (
          <Table
            label="List of join tokens"
            rows={tokens}
            rowKey={(t) => t.ID}
            empty={<Empty title="No join tokens" />}
            columns={[
              { name: "Token", cell: nameOf },
              { name: "Role", cell: (t) => (t.Edge ? "edge" : t.Role) },
              { name: "Pool", cell: (t) => t.NodePool || "any", wide: true },
              { name: "Joins", cell: (t) => (t.MaxUses ? `${t.Uses} of ${t.MaxUses}` : "unlimited"), wide: true },
              { name: "Expires", cell: expiry, wide: true },
              { name: "Actions", cell: revoke },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

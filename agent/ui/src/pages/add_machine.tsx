// Join tokens, in the three forms that a new machine or host takes them.
import { useState } from "preact/hooks";
import { api, put, remove } from "../api/http";
import { useNodes } from "../api/lists";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { lifetimeOf } from "../model/lifetime";
import { Action, type Values } from "../parts/action";
import { Card, Empty, Loaded, Page, Text } from "../parts/basics";
import { Table } from "../parts/table";
import { Waiting } from "./rollouts";

interface Cluster {
  Authority: { Certificate: string } | null;
  Region: string;
}
interface JoinToken {
  ID: string;
  Role: string;
  Description: string;
  Expires?: string;
}

const ENOUGH_SERVERS = 3;
/** One from its stick, and one from the disk that it is installed on. The token that the stick keeps is then spent. */
const JOINS_OF_A_MACHINE = 2;

const expires = ({ life = "" }: Values) => life.trim() !== "never";

async function download(name: string, text: string) {
  const href = URL.createObjectURL(new Blob([text], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

const machineFile = (token: string, region: string) => `version = 1

identity {
  # hostname = "rig-7"
  region = ${JSON.stringify(region)}
}

join {
  token = "${token}"
}

# network {
#   wifi "Name of the network" {
#     passphrase = "its passphrase"
#   }
# }
`;

function NewToken({ region, allowed }: { region: string; allowed: boolean }) {
  const [token, setToken] = useState("");
  const peers = useLive<string[]>("/v1/status/peers", { poll: 5000 });
  const needsServers = (peers.data?.length ?? ENOUGH_SERVERS) < ENOUGH_SERVERS;
  const create = (peers.data ?? peers.error) && (
    <Action
      label="Create a join token"
      kind="primary"
      allowed={allowed}
      ask="Create a join token"
      fields={[
        {
          name: "role",
          label: "Role",
          options: needsServers ? ["server", "client"] : ["client", "server"],
          hint: "Both run jobs. A cluster needs three servers to survive the loss of one; they hold all its secrets.",
        },
        {
          name: "life",
          label: "Expires after",
          hint: "Such as 8h or 30d; by default 1h for a server and 24h for a client. Diskless machines need never.",
        },
        { name: "machines", label: "Machines", type: "number", value: 1, required: true, when: expires },
        { name: "description", label: "Description" },
      ]}
      run={async (values) => {
        const { role, life = "", machines, description } = values;
        if (expires(values) && !(Number(machines) >= 1)) throw new Error("A token is for one machine or more.");
        const request = {
          Role: role,
          TTL: expires(values) ? life.trim() && lifetimeOf(life) : "never",
          MaxUses: expires(values) ? JOINS_OF_A_MACHINE * Number(machines) : 0,
          Description: description,
        };
        setToken((await put<{ Token: string }>("/v1/cluster/tokens", request)).Token);
      }}
    />
  );

  return (
    <Card title="New machine" actions={create}>
      {!token ? (
        <p>Write Steppe's image to a USB stick or an SD card. The machine then needs only a join token.</p>
      ) : (
        <>
          <Text label="Join token">{token}</Text>
          <ul>
            <li>With a screen: boot from the stick, open the address that it shows, and paste the token.</li>
            <li>
              Without one: save <code>steppe.hcl</code> on the drive STEPPE (STEPPE-ESP for a Raspberry Pi), then boot.
            </li>
            <li>
              On a Linux host: <code>sudo steppe cluster join TOKEN</code>
            </li>
          </ul>
          <p>
            <Action label="Copy" run={() => navigator.clipboard.writeText(token)} done="The token was copied." />{" "}
            <Action label="Download steppe.hcl" run={() => download("steppe.hcl", machineFile(token, region))} />
          </p>
        </>
      )}
    </Card>
  );
}

function Tokens() {
  const expiry = ({ Expires }: JoinToken) =>
    !Expires ? "never" : new Date(Expires) < new Date() ? "expired" : new Date(Expires).toLocaleString();
  return (
    <Card title="Join tokens">
      <Loaded live={useLive<JoinToken[]>("/v1/cluster/tokens")} what="join tokens">
        {(tokens) => (
          <Table
            label="List of join tokens"
            rows={tokens}
            rowKey={(t) => t.ID}
            empty={<Empty title="No join tokens" />}
            columns={[
              { name: "ID", cell: (t) => <span class="id">{t.ID}</span> },
              { name: "Role", cell: (t) => t.Role },
              { name: "Expires", cell: expiry, wide: true },
              { name: "Description", cell: (t) => t.Description, wide: true },
              {
                name: "Actions",
                cell: (t) => (
                  <Action
                    label="Revoke"
                    kind="danger"
                    ask={`Revoke ${t.ID}?`}
                    text="Machines that have joined stay. Diskless ones cannot join with it at their next start."
                    run={() => remove(api`/v1/cluster/token/${t.ID}`)}
                  />
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function Replaceable({ allowed }: { allowed: boolean }) {
  const down = useNodes().data?.filter((node) => node.Status === "down") ?? [];
  if (!down.length) return null;
  return (
    <Card title="Nodes that are down">
      <Table
        label="List of nodes that are down"
        rows={down}
        rowKey={(node) => node.ID}
        empty={null}
        columns={[
          { name: "Name", cell: (node) => node.Name },
          {
            name: "Actions",
            cell: (node) => (
              <Action
                label="Replace"
                allowed={allowed}
                ask={`Replace ${node.Name}?`}
                text="For 24 hours, the first new machine with this name takes the node's place."
                run={() => put(api`/v1/node/${node.ID}/replace`)}
                done={`Now set up the new machine as ${node.Name}.`}
              />
            ),
          },
        ]}
      />
    </Card>
  );
}

export default function AddMachine() {
  const allowed = useRights().has("management");
  const cluster = useLive<Cluster>("/v1/cluster/ca");
  const root = cluster.data?.Authority?.Certificate;
  return (
    <Page
      title="Add a machine"
      actions={root && <Action label="Download the root certificate" run={() => download("steppe-ca.crt", root)} />}
    >
      <Loaded live={cluster} what="the cluster's authority">
        {({ Region }) =>
          root ? (
            <NewToken region={Region} allowed={allowed} />
          ) : (
            <Empty title="This cluster issues no join tokens">
              It was configured by hand. <code>steppe cluster adopt</code> turns them on.
            </Empty>
          )
        }
      </Loaded>
      {root && allowed && <Tokens />}
      <Replaceable allowed={allowed} />
      <Waiting allowed={allowed} />
    </Page>
  );
}

import { save } from "../api/http";
import { useNodes } from "../api/lists";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { Action } from "../parts/action";
import { Card, Empty, Loaded, Page } from "../parts/basics";
import { CreateJoinToken, JoinTokens } from "../parts/nodes/join_tokens";
import { ReplaceDeadNode } from "../parts/nodes/replace_dead_node";
import { Table } from "../parts/table";
import { Waiting } from "./rollouts";

interface Cluster {
  Authority: { Certificate: string } | null;
  Region: string;
}

function Replaceable() {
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
          { name: "Actions", cell: (node) => <ReplaceDeadNode node={node} /> },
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
      actions={root && <Action label="Download the root certificate" run={async () => save("steppe-ca.crt", [root])} />}
    >
      <Loaded live={cluster} what="the cluster's authority">
        {({ Region }) =>
          root ? (
            <Card title="New machine" actions={<CreateJoinToken region={Region} allowed={allowed} />}>
              <p>Write Steppe's image to a USB stick or an SD card. The machine then needs only a join token.</p>
            </Card>
          ) : (
            <Empty title="This cluster issues no join tokens">
              It was configured by hand. <code>steppe cluster adopt</code> turns them on.
            </Empty>
          )
        }
      </Loaded>
      {root && allowed && <JoinTokens />}
      <Replaceable />
      <Waiting allowed={allowed} />
    </Page>
  );
}

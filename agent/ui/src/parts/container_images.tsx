import { api, put } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { ContainerImage, Node } from "../api/types";
import { bytes, plural } from "../format";
import { Action } from "./action";
import { Ago, Card, Digest, Empty, Loaded } from "./basics";
import { Table } from "./table";

type Stored = ContainerImage & { Namespace: string; DownloadBytes: number; Tasks: number; LastUsed: string | null };

export function ContainerImages({ node }: { node: Node }) {
  const path = (verb: string) => `/v1/client/containers/images${verb}` + api`?node_id=${node.ID}`;
  const live = useLive<{ Images: Stored[] }>(path(""), { poll: 5000 });
  const allowed = useRights().has("node:write");
  const actions = (
    <>
      <Action
        label="Pull"
        allowed={allowed}
        ask={`Pull an image to ${node.Name}`}
        fields={[{ name: "Image", label: "Image", required: true, hint: "Such as nginx:alpine" }]}
        run={(values) => put(path("/pull"), values)}
        done="The image was pulled."
      />
      <Action
        label="Prune"
        kind="danger"
        allowed={allowed}
        ask="Remove the images that no task uses?"
        text="They are pulled again when a job needs them."
        run={() => put(path("/prune"), {})}
        done="Unused images were removed."
      />
    </>
  );

  return (
    <Card title="Container images" actions={actions}>
      <Loaded live={live} what="this node's images">
        {({ Images }) => (
          <Table
            label="List of images"
            rows={Images}
            rowKey={(i) => `${i.Name} ${i.Namespace} ${i.ID}`}
            order="Name"
            empty={<Empty title="No images">The node pulls an image when a task needs it.</Empty>}
            columns={[
              { name: "Name", cell: (i) => i.Name.split("@")[0], sort: (i) => i.Name },
              { name: "Digest", cell: (i) => <Digest of={i.Digest || i.ID} />, wide: true },
              { name: "Download", cell: (i) => bytes(i.DownloadBytes), sort: (i) => i.DownloadBytes },
              { name: "Used", cell: (i) => (i.Tasks ? `by ${plural(i.Tasks, "task")}` : <Ago time={i.LastUsed} />) },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

// The images and artifacts that the cluster holds.
import { api, ApiError, remove } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { bytes, matches } from "../format";
import { Action } from "../parts/action";
import { ArtifactUpload } from "../parts/artifact_upload";
import { Ago, Card, Empty, Loaded, Page, Search, Status } from "../parts/basics";
import { Table } from "../parts/table";
import { useParameter } from "../router";

interface Item {
  Namespace: string;
  Kind: "image" | "artifact" | "pull";
  Name: string;
  Size: number;
  StoredAt: string;
  Jobs: string[];
  Missing: boolean;
}

const shortName = (item: Item) => item.Name.replace(/(sha256:[0-9a-f]{12})[0-9a-f]{52}/, "$1…");

async function removeItem({ Namespace, Name }: Item, force: boolean) {
  try {
    await remove(api`/v1/content?namespace=${Namespace}&name=${Name}&force=${force}`);
  } catch (error) {
    if (force || !(error instanceof ApiError) || error.status !== 409) throw error;
    throw new Error("A version of a job needs it. Purge that job first, or tick the box.", { cause: error });
  }
}

function Remove({ item }: { item: Item }) {
  const label = "Remove it even if a job needs it. That job's tasks may then fail to start.";
  return (
    <Action
      label="Remove"
      kind="danger"
      allowed={useRights(item.Namespace).has("submit-job")}
      ask={`Remove ${shortName(item)}?`}
      text={item.Jobs.length > 0 ? `It is needed by ${item.Jobs.join(", ")}.` : "It cannot be recovered."}
      fields={[{ name: "force", label, type: "checkbox" }]}
      run={({ force }) => removeItem(item, !!force)}
    />
  );
}

function ItemTable({ items, search }: { items: Item[]; search: string }) {
  const name = (item: Item) => (
    <>
      <span title={item.Name}>{shortName(item)}</span> {item.Missing && <Status of="missing" />}
    </>
  );
  return (
    <Table
      label="List of content"
      rows={items.filter((item) => matches(search, item.Name, item.Namespace, ...item.Jobs))}
      rowKey={(item) => `${item.Namespace}/${item.Name}`}
      order="Name"
      empty={
        <Empty title={search ? "Nothing matches" : "No content"}>
          <code>steppe container image push</code> stores an image, and <code>steppe job run</code> the files that a job
          names.
        </Empty>
      }
      columns={[
        { name: "Name", cell: name, sort: (item) => item.Name },
        { name: "Kind", cell: (item) => item.Kind, sort: (item) => item.Kind, wide: true },
        { name: "Namespace", cell: (item) => item.Namespace, sort: (item) => item.Namespace, wide: true },
        { name: "Size", cell: (item) => bytes(item.Size), sort: (item) => item.Size },
        { name: "Stored", cell: (item) => <Ago time={item.StoredAt} />, sort: (item) => item.StoredAt, wide: true },
        { name: "Jobs", cell: (item) => item.Jobs.join(", "), wide: true },
        { name: "Actions", cell: (item) => <Remove item={item} /> },
      ]}
    />
  );
}

export default function Content() {
  const live = useLive<Item[]>("/v1/content?namespace=*");
  const [search] = useParameter("search");
  return (
    <Page title="Content">
      <Card>
        <div class="row tools">
          <Search label="Search names and jobs" />
        </div>
        <Loaded live={live} what="content">
          {(items) => <ItemTable items={items} search={search} />}
        </Loaded>
      </Card>
      <Card title="Upload a program or an archive">
        <ArtifactUpload />
      </Card>
    </Page>
  );
}

import { useLive } from "../api/live";
import type { Variable } from "../api/types";
import { matches } from "../format";
import { Ago, Card, Empty, Loaded, Page, Search } from "../parts/basics";
import { Table } from "../parts/table";
import { useParameter, variableLink } from "../router";

export default function Variables() {
  const live = useLive<Variable[]>("/v1/vars?namespace=*");
  const [search] = useParameter("search");
  return (
    <Page
      title="Variables"
      actions={
        <a class="button primary" href="variables/new">
          Create
        </a>
      }
    >
      <Card>
        <div class="row tools">
          <Search label="Search paths" />
        </div>
        <Loaded live={live} what="variables">
          {(rows) => (
            <Table
              label="List of variables"
              rows={rows.filter((v) => matches(search, v.Path, v.Namespace))}
              rowKey={variableLink}
              order="Path"
              empty={
                <Empty title={search ? "No variable matches" : "No variables"}>
                  A job can read the one at <code>nomad/jobs/JOB</code> in its templates.
                </Empty>
              }
              columns={[
                {
                  name: "Path",
                  cell: (v) => (
                    <a class="name" href={variableLink(v)}>
                      {v.Path}
                    </a>
                  ),
                  sort: (v) => v.Path,
                },
                { name: "Namespace", cell: (v) => v.Namespace, sort: (v) => v.Namespace },
                {
                  name: "Changed",
                  cell: (v) => <Ago time={v.ModifyTime} />,
                  sort: (v) => v.ModifyTime ?? 0,
                  wide: true,
                },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

import { api, put, remove } from "../api/http";
import { useNamespaces } from "../api/lists";
import { useRights } from "../api/session";
import { find } from "../api/socket";
import { Action, type Values } from "../parts/action";
import { Card, Empty, Loaded, Page } from "../parts/basics";
import { Table } from "../parts/table";

const pathOf = (name: string) => api`/v1/namespace/${name}`;

async function create({ name = "", description }: Values) {
  if (await find(pathOf(name))) throw new Error(`The namespace ${name} exists already.`);
  await put(pathOf(name), { Name: name, Description: description });
}

export default function Namespaces() {
  const allowed = useRights().has("management");
  const add = (
    <Action
      label="Create"
      kind="primary"
      allowed={allowed}
      ask="Create a namespace"
      run={create}
      fields={[
        { name: "name", label: "Name", required: true },
        { name: "description", label: "Description" },
      ]}
    />
  );
  return (
    <Page title="Namespaces" actions={add}>
      <Card>
        <Loaded live={useNamespaces()} what="namespaces">
          {(rows) => (
            <Table
              label="List of namespaces"
              rows={rows}
              rowKey={(n) => n.Name}
              empty={<Empty title="No namespaces">Your token has rights in none.</Empty>}
              columns={[
                {
                  name: "Name",
                  cell: (n) => (
                    <a class="name" href={api`jobs?namespace=${n.Name}`}>
                      {n.Name}
                    </a>
                  ),
                },
                { name: "Description", cell: (n) => n.Description },
                { name: "Quota", cell: (n) => n.Quota, wide: true },
                {
                  name: "Actions",
                  cell: (n) =>
                    n.Name !== "default" && (
                      <Action
                        label="Delete"
                        kind="danger"
                        allowed={allowed}
                        ask={`Delete namespace ${n.Name}?`}
                        text="It must have no running jobs and no variables."
                        run={() => remove(pathOf(n.Name))}
                      />
                    ),
                },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

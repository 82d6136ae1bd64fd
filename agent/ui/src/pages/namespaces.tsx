import { api, ifStill, put, remove } from "../api/http";
import { type Namespace, useNamespaces } from "../api/lists";
import { useRights } from "../api/session";
import { get } from "../api/socket";
import type { Tone } from "../model/status";
import { Action, type Values } from "../parts/action";
import { Card, Empty, Loaded, Page } from "../parts/basics";
import { type Consequence, someOf } from "../parts/consequences";
import { Table } from "../parts/table";

const pathOf = (name: string) => api`/v1/namespace/${name}`;

const create = ({ name = "", description }: Values) =>
  put(ifStill(pathOf(name), 0), { Name: name, Description: description });

async function jobsErasedWith(name: string): Promise<Consequence[]> {
  const jobs = await get<{ ID: string; Status: string }[]>(api`/v1/jobs?namespace=${name}`);
  const list = (tone: Tone, start: string, some: typeof jobs): Consequence[] =>
    some.length > 0 ? [{ tone, text: `${start}: ${someOf(some.map((job) => job.ID))}.` }] : [];
  const stopped = jobs.filter((job) => job.Status === "dead");
  const others = jobs.filter((job) => job.Status !== "dead");
  return [
    ...list("warn", "Stop these jobs first", others),
    ...list("bad", "These stopped jobs are erased for good, with all their versions", stopped),
  ];
}

function Actions({ of, allowed }: { of: Namespace; allowed: boolean }) {
  const path = pathOf(of.Name);
  return (
    <>
      <Action
        label="Edit"
        allowed={allowed}
        ask={`Edit ${of.Name}`}
        fields={[{ name: "description", label: "Description", value: of.Description }]}
        run={({ description }) => put(ifStill(path, of.ModifyIndex), { ...of, Description: description })}
      />{" "}
      {of.Name !== "default" && (
        <Action
          label="Delete"
          kind="danger"
          allowed={allowed}
          ask={`Delete namespace ${of.Name}?`}
          text="Its stopped jobs and its content are erased with it. It must have no running jobs, variables or volumes."
          forecast={() => jobsErasedWith(of.Name)}
          run={() => remove(path)}
        />
      )}
    </>
  );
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
                { name: "Actions", cell: (n) => <Actions of={n} allowed={allowed} /> },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

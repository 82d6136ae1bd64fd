import { api, ifStill, put, remove } from "../api/http";
import { useLive } from "../api/live";
import type { List } from "../api/types";
import { commaList } from "../format";
import { Action, type Field, type Values } from "./action";
import { Card, Empty, Loaded } from "./basics";
import { Table } from "./table";

export interface Role {
  ID: string;
  Name: string;
  Description: string;
  ModifyIndex: number;
  Policies: List<{ Name: string }>;
}

/** Offers the names of a list of the API, such as that of policies. It has no options until that has loaded. */
export function useChoices(name: "policies" | "roles", label: string): Field {
  const options = useLive<{ Name: string }[]>(`/v1/acl/${name}`).data?.map((one) => one.Name);
  return { name, label, type: "choices", options, hint: options?.length ? undefined : "There are none yet." };
}

const fields = (policies: Field, role?: Role): Field[] => [
  { name: "name", label: "Name", required: true, value: role?.Name },
  { name: "description", label: "Description", value: role?.Description },
  { ...policies, value: role?.Policies?.map((policy) => policy.Name).join(",") },
];

const roleOf = ({ name, description, policies }: Values) => ({
  Name: name,
  Description: description,
  Policies: commaList(policies).map((Name) => ({ Name })),
});

export function Roles({ allowed }: { allowed: boolean }) {
  const policies = useChoices("policies", "Policies");
  const create = (
    <Action
      label="Create"
      kind="primary"
      allowed={allowed && !!policies.options}
      ask="Create a role"
      fields={fields(policies)}
      run={(values) => put("/v1/acl/role", roleOf(values))}
    />
  );
  const actions = (role: Role) => (
    <>
      <Action
        label="Edit"
        allowed={allowed}
        ask={`Edit ${role.Name}`}
        fields={fields(policies, role)}
        run={(values) =>
          put(ifStill(api`/v1/acl/role/${role.ID}`, role.ModifyIndex), { ID: role.ID, ...roleOf(values) })
        }
      />{" "}
      <Action
        label="Delete"
        kind="danger"
        allowed={allowed}
        ask={`Delete role ${role.Name}?`}
        text="Tokens that have it lose its rights at once."
        run={() => remove(api`/v1/acl/role/${role.ID}`)}
      />
    </>
  );

  return (
    <Card title="Roles" actions={create}>
      <Loaded live={useLive<List<Role>>("/v1/acl/roles")} what="roles">
        {(rows) => (
          <Table
            label="List of roles"
            rows={rows ?? []}
            rowKey={(r) => r.ID}
            order="Name"
            empty={<Empty title="No roles">A role gives one name to several policies.</Empty>}
            columns={[
              { name: "Name", cell: (r) => r.Name, sort: (r) => r.Name },
              {
                name: "Policies",
                cell: (r) => (
                  <span class="row">
                    {r.Policies?.map(({ Name }) => (
                      <a href={api`administration/policies/${Name}`}>{Name}</a>
                    ))}
                  </span>
                ),
              },
              { name: "Description", cell: (r) => r.Description, wide: true },
              { name: "Actions", cell: actions },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

import { api, ifStill, put, remove } from "../api/http";
import { useLive } from "../api/live";
import { session, useRights } from "../api/session";
import { get } from "../api/socket";
import type { List, Token } from "../api/types";
import { commaList, shortId } from "../format";
import { lifetimeOf } from "../model/duration";
import { Action, type Field, type Values } from "../parts/action";
import { Ago, Card, Empty, Loaded, Page, Tabs, Text } from "../parts/basics";
import { type Consequence, someOf } from "../parts/consequences";
import { showUntilSaved } from "../parts/new_secrets";
import { type Role, Roles, useChoices } from "../parts/roles";
import { Table } from "../parts/table";
import { go, type PageProps } from "../router";
import { useSignal } from "../signal";
import { acls } from "../site";

interface Policy {
  Name: string;
  Description: string;
  Rules: string;
  ModifyIndex: number;
}

const policyPath = (name: string) => api`/v1/acl/policy/${name}`;
const policyFields = (policy?: Policy): Field[] => [
  { name: "description", label: "Description", value: policy?.Description },
  {
    name: "rules",
    label: "Rules",
    type: "lines",
    required: true,
    value: policy?.Rules ?? 'namespace "default" {\n  policy = "read"\n}\n',
  },
];

const createPolicy = ({ name = "", description, rules }: Values) =>
  put(ifStill(policyPath(name), 0), { Name: name, Description: description, Rules: rules });

function Policies({ allowed }: { allowed: boolean }) {
  const add = (
    <Action
      label="Create"
      kind="primary"
      allowed={allowed}
      ask="Create a policy"
      fields={[{ name: "name", label: "Name", required: true }, ...policyFields()]}
      run={createPolicy}
    />
  );
  return (
    <Card title="Policies" actions={add}>
      <Loaded live={useLive<Policy[]>("/v1/acl/policies")} what="policies">
        {(rows) => (
          <Table
            label="List of policies"
            rows={rows}
            rowKey={(p) => p.Name}
            empty={<Empty title="No policies">Create one, and then a token that has it.</Empty>}
            columns={[
              {
                name: "Name",
                cell: (p) => (
                  <a class="name" href={api`administration/policies/${p.Name}`}>
                    {p.Name}
                  </a>
                ),
              },
              { name: "Description", cell: (p) => p.Description },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

async function holdersOf(policy: string): Promise<Consequence[]> {
  const tokens = await get<Token[]>("/v1/acl/tokens");
  const roles = (await get<List<Role>>("/v1/acl/roles")) ?? [];
  const names = [
    ...roles.filter((role) => role.Policies?.some(({ Name }) => Name === policy)).map(({ Name }) => `role ${Name}`),
    ...tokens.filter((one) => one.Policies?.includes(policy)).map((one) => one.Name || shortId(one.AccessorID)),
  ];
  return names.length > 0 ? [{ tone: "warn", text: `These have it: ${someOf(names)}.` }] : [];
}

function OnePolicy({ name, allowed }: { name: string; allowed: boolean }) {
  const path = policyPath(name);
  return (
    <Loaded live={useLive<Policy>(path)} what="this policy">
      {(policy) => (
        <Card
          title={name}
          actions={
            <>
              <Action
                label="Edit"
                allowed={allowed}
                ask={`Edit ${name}`}
                fields={policyFields(policy)}
                run={({ description, rules }) =>
                  put(ifStill(path, policy.ModifyIndex), { ...policy, Description: description, Rules: rules })
                }
              />
              <Action
                label="Delete"
                kind="danger"
                allowed={allowed}
                ask={`Delete policy ${name}?`}
                text="Tokens that have it lose its rights at once."
                forecast={() => holdersOf(name)}
                run={() => remove(path).then(() => go("administration/policies"))}
              />
            </>
          }
        >
          {policy.Description && <p>{policy.Description}</p>}
          <Text label="Rules">{policy.Rules}</Text>
        </Card>
      )}
    </Loaded>
  );
}

const isClient = ({ type }: Values) => type !== "management";
const tokenFields = (policies: Field, roles: Field): Field[] => [
  { name: "name", label: "Name", required: true },
  { name: "type", label: "Type", options: ["client", "management"] },
  { ...policies, when: isClient },
  { ...roles, when: isClient },
  {
    name: "ttl",
    label: "Expires after",
    type: "duration",
    words: ["never"],
    hint: "Such as 30m or 8h; empty for never. By default the servers allow up to 24h.",
  },
];

async function createToken({ name, type, policies, roles, ttl }: Values) {
  const made = await put<Token>("/v1/acl/token", {
    Name: name,
    Type: type,
    Policies: commaList(policies),
    Roles: commaList(roles).map((Name) => ({ Name })),
    ExpirationTTL: lifetimeOf(ttl) || undefined,
  });
  showUntilSaved({
    title: `Save the secret of the token “${made.Name}”`,
    text: "It is not shown here again.",
    fileName: "steppe-token.txt",
    secret: made.SecretID,
  });
}

function Tokens({ allowed }: { allowed: boolean }) {
  const policyChoices = useChoices("policies", "Policies");
  const roleChoices = useChoices("roles", "Roles");
  const { self } = useSignal(session);
  const isOwn = (t: Token) => t.AccessorID === self?.AccessorID;
  const policyText = (name: string) => (policyChoices.options?.includes(name) === false ? `${name} (deleted)` : name);
  const grants = (t: Token) =>
    t.Type === "management"
      ? "everything"
      : [...(t.Policies ?? []).map(policyText), ...(t.Roles ?? []).map((role) => `role ${role.Name}`)].join(", ");
  return (
    <Card
      title="Tokens"
      actions={
        <Action
          label="Create"
          kind="primary"
          allowed={allowed && !!policyChoices.options && !!roleChoices.options}
          ask="Create a token"
          fields={tokenFields(policyChoices, roleChoices)}
          run={createToken}
        />
      }
    >
      <Loaded live={useLive<Token[]>("/v1/acl/tokens")} what="tokens">
        {(rows) => (
          <Table
            label="List of tokens"
            rows={rows}
            rowKey={(t) => t.AccessorID}
            order="Name"
            empty={null}
            columns={[
              { name: "Name", cell: (t) => (isOwn(t) ? `${t.Name} (yours)` : t.Name), sort: (t) => t.Name },
              { name: "Allows", cell: grants },
              { name: "Accessor", cell: (t) => <span class="id">{shortId(t.AccessorID)}</span>, wide: true },
              { name: "Created", cell: (t) => <Ago time={t.CreateTime} />, sort: (t) => t.CreateTime, wide: true },
              {
                name: "Expires",
                cell: (t) => (t.ExpirationTime ? <Ago time={t.ExpirationTime} /> : "never"),
                wide: true,
              },
              {
                name: "Actions",
                cell: (t) => (
                  <Action
                    label="Revoke"
                    kind="danger"
                    allowed={allowed}
                    ask={`Revoke ${t.Name || shortId(t.AccessorID)}?`}
                    text={
                      isOwn(t)
                        ? "You are signed in with this token, and are signed out at once."
                        : "Whoever uses it loses access at once."
                    }
                    run={() => remove(api`/v1/acl/token/${t.AccessorID}`)}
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

export default function Access({ path: [tab, name] }: PageProps) {
  const allowed = useRights().has("management");
  if (!acls) {
    return (
      <Page title="Access">
        <Card>
          <Empty title="ACLs are off">
            Anyone who reaches this agent can do everything. Set <code>acl {"{ enabled = true }"}</code> on every agent,
            then run <code>steppe acl bootstrap</code>.
          </Empty>
        </Card>
      </Page>
    );
  }
  return (
    <Page title="Access">
      <Tabs
        at="administration"
        names={["Tokens", "Policies", "Roles"]}
        current={tab === "policies" || tab === "roles" ? tab : ""}
      />
      {tab === "roles" ? (
        <Roles allowed={allowed} />
      ) : tab !== "policies" ? (
        <Tokens allowed={allowed} />
      ) : name ? (
        <OnePolicy name={name} allowed={allowed} />
      ) : (
        <Policies allowed={allowed} />
      )}
    </Page>
  );
}

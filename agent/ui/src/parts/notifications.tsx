import { api, put, remove } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { commaList, duration } from "../format";
import { Action, type Field, type Values } from "./action";
import { Ago, Card, Empty, Loaded, Status } from "./basics";
import { Table } from "./table";

interface Target {
  Name: string;
  Type: string;
  Host: string;
  Severity: string;
  Kinds: string[];
  Namespaces: string[];
  Jobs: string[];
  Interval: number;
  LastSuccess: string | null;
  LastError: string;
}

const targetPath = (name: string) => api`/v1/notification/${name}`;
const sendsConditions = ({ type }: Values) => type !== "heartbeat";

const FIELDS: Field[] = [
  { name: "name", label: "Name", required: true },
  {
    name: "type",
    label: "Type",
    options: ["ntfy", "slack", "discord", "telegram", "alertmanager", "webhook", "heartbeat"],
  },
  { name: "url", label: "URL", required: true, hint: "It is stored encrypted, and not shown again" },
  { name: "chat", label: "Chat ID", required: true, when: ({ type }) => type === "telegram" },
  { name: "interval", label: "Interval", value: "1m", when: (values) => !sendsConditions(values) },
  { name: "authorization", label: "Authorization header", hint: "If the receiver needs one, such as Bearer TOKEN" },
  { name: "severity", label: "Lowest severity", options: ["warning", "critical", "info"], when: sendsConditions },
  { name: "namespaces", label: "Only these namespaces", hint: "Separated by commas", when: sendsConditions },
  {
    name: "template",
    label: "Template of the body",
    type: "lines",
    hint: "Empty for JSON",
    when: ({ type }) => type === "webhook",
  },
];

function describe({ Interval, Severity, Kinds, Namespaces, Jobs }: Target): string {
  if (Interval) return `every ${duration(Interval / 1e9)}`;
  return [Severity === "critical" ? Severity : `${Severity} and worse`, ...Kinds, ...Namespaces, ...Jobs].join(", ");
}

export function Notifications() {
  const live = useLive<Target[]>("/v1/notifications", { poll: 3000 });
  const rights = useRights();

  const add = async ({
    name = "",
    type,
    url,
    chat,
    interval,
    authorization,
    severity,
    namespaces,
    template,
  }: Values) => {
    if (live.data?.some((one) => one.Name === name)) throw new Error(`The target ${name} exists already.`);
    await put(targetPath(name), {
      Target: {
        Type: type,
        ChatID: chat,
        Interval: interval || undefined,
        Severity: severity,
        Namespaces: commaList(namespaces),
      },
      Secrets: {
        URL: url?.trim(),
        Headers: authorization ? { Authorization: authorization } : {},
        BodyTemplate: template,
      },
    });
  };

  const actions = ({ Name }: Target) => (
    <>
      <Action
        label="Test"
        allowed={rights.has("operator:write")}
        run={() => put(`${targetPath(Name)}/test`)}
        done="The test message was delivered."
      />{" "}
      <Action
        label="Delete"
        kind="danger"
        allowed={rights.has("management")}
        ask={`Delete target ${Name}?`}
        run={() => remove(targetPath(Name))}
      />
    </>
  );

  return (
    <Card
      title="Targets"
      actions={
        <Action
          label="Add"
          kind="primary"
          allowed={rights.has("management")}
          ask="Add a target"
          fields={FIELDS}
          run={add}
        />
      }
    >
      <Loaded live={live} what="notification targets">
        {(rows) => (
          <Table
            label="List of targets"
            rows={rows}
            rowKey={(t) => t.Name}
            empty={
              <Empty title="Nobody is told about problems">
                Add a target to get a message when one begins or ends.
              </Empty>
            }
            columns={[
              { name: "Name", cell: (t) => t.Name },
              { name: "Receiver", cell: (t) => `${t.Type} at ${t.Host}`, wide: true },
              { name: "Sends", cell: describe, wide: true },
              {
                name: "Last delivery",
                cell: (t) =>
                  t.LastError ? (
                    <div class="result">
                      <Status of="failing" />
                      <small>{t.LastError}</small>
                    </div>
                  ) : (
                    <Ago time={t.LastSuccess} />
                  ),
              },
              { name: "Actions", cell: actions },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

import { api, put, remove } from "../api/http";
import { useNamespaces } from "../api/lists";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { commaList, duration } from "../format";
import { intervalOf, intervalText } from "../model/duration";
import { Action, type Field, type Values } from "./action";
import { Ago, Card, Empty, Loaded, Status } from "./basics";
import "./data/data.css";
import { Table } from "./table";

interface Target {
  Name: string;
  Type: string;
  Host: string;
  ChatID: string;
  Severity: string;
  Kinds: string[];
  Namespaces: string[];
  Jobs: string[];
  Interval: number;
  LastSuccess: string | null;
  LastError: string;
  ModifyIndex: number;
}

const targetPath = (name: string) => api`/v1/notification/${name}`;

const TYPES = ["ntfy", "slack", "discord", "telegram", "alertmanager", "webhook", "heartbeat"];
const SEVERITIES = ["warning", "critical", "info"];

/** The servers keep the secrets that an edit leaves empty. */
function fieldsFor(spaces: string[], before?: Target): Field[] {
  const typeOf = ({ type }: Values) => before?.Type ?? type;
  const sendsConditions = (values: Values) => typeOf(values) !== "heartbeat";
  const kept = before && "Leave it empty to keep it.";
  const ofNew: Field[] = [
    { name: "name", label: "Name", required: true },
    { name: "type", label: "Type", options: TYPES },
  ];
  return [
    ...(before ? [] : ofNew),
    { name: "url", label: "URL", required: !before, hint: kept ?? "It is stored encrypted, and not shown again" },
    {
      name: "chat",
      label: "Chat ID",
      required: true,
      value: before?.ChatID,
      hint: "The URL above is https://api.telegram.org/botTOKEN, with your bot's token.",
      when: (values) => typeOf(values) === "telegram",
    },
    {
      name: "interval",
      label: "Interval",
      required: true,
      value: intervalText(before?.Interval ?? 60e9),
      when: (values) => !sendsConditions(values),
    },
    {
      name: "authorization",
      label: "Authorization header",
      hint: before
        ? "Leave it empty to keep the headers while the host stays."
        : "If the receiver needs one, such as Bearer TOKEN",
    },
    {
      name: "severity",
      label: "Lowest severity",
      options: [...new Set([before?.Severity ?? "warning", ...SEVERITIES])],
      when: sendsConditions,
    },
    {
      name: "namespaces",
      label: "Only these namespaces",
      type: "choices",
      options: spaces,
      value: before?.Namespaces.join(),
      hint: "Choose none for all problems, also those of nodes.",
      when: sendsConditions,
    },
    {
      name: "template",
      label: "Template of the body",
      type: "lines",
      hint: kept ?? "Empty for JSON",
      when: (values) => typeOf(values) === "webhook",
    },
  ];
}

/** Fails if the target has changed since `before` was read, or exists without one. */
async function store(values: Values, before?: Target) {
  const { name = "", type, url, chat, interval, authorization, severity, namespaces, template } = values;
  if (!before && !/^[\w-]{1,64}$/.test(name))
    throw new Error("A name has 1 to 64 letters, digits, dashes and underscores.");

  await put(`${targetPath(before?.Name ?? name)}?cas=${before?.ModifyIndex ?? 0}`, {
    Target: {
      Type: before?.Type ?? type,
      ChatID: chat,
      Interval: interval && intervalOf(interval),
      Severity: severity,
      Namespaces: commaList(namespaces),
      Kinds: before?.Kinds,
      Jobs: before?.Jobs,
    },
    Secrets: {
      URL: url?.trim(),
      Headers: authorization ? { Authorization: authorization } : {},
      BodyTemplate: template || undefined,
    },
  });
}

function describe({ Interval, Severity, Kinds, Namespaces, Jobs }: Target): string {
  if (Interval) return `every ${duration(Interval / 1e9)}`;
  return [Severity === "critical" ? Severity : `${Severity} and worse`, ...Kinds, ...Namespaces, ...Jobs].join(", ");
}

export function Notifications() {
  const live = useLive<Target[]>("/v1/notifications", { poll: 3000 });
  const rights = useRights();
  const spaces = useNamespaces().data?.map((space) => space.Name) ?? [];

  const actions = (target: Target) => (
    <>
      <Action
        label="Test"
        allowed={rights.has("operator:write")}
        run={() => put(`${targetPath(target.Name)}/test`)}
        done="The test message was delivered."
      />{" "}
      <Action
        label="Edit"
        allowed={rights.has("management")}
        ask={`Edit target ${target.Name}`}
        fields={fieldsFor(spaces, target)}
        run={(values) => store(values, target)}
      />{" "}
      <Action
        label="Delete"
        kind="danger"
        allowed={rights.has("management")}
        ask={`Delete target ${target.Name}?`}
        run={() => remove(targetPath(target.Name))}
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
          fields={fieldsFor(spaces)}
          run={store}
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
              { name: "Name", cell: (t) => <span class="whole">{t.Name}</span> },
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

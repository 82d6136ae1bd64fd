import { api, ifStill, put, remove } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { Action, type Field } from "./action";
import { Card, Loaded, Status } from "./basics";
import { Table } from "./table";

interface Intention {
  SourceName: string;
  DestinationName: string;
  Action: string;
  Description: string;
}

const PATH = "/v1/connect/intentions";

const settings = (before?: Intention): Field[] => [
  { name: "Action", label: "Action", options: before?.Action === "deny" ? ["deny", "allow"] : ["allow", "deny"] },
  { name: "Description", label: "Description", value: before?.Description },
];

/** All intentions, or those that concern `service`. */
export function Intentions({ service }: { service?: string }) {
  const live = useLive<{ Intentions: Intention[]; DefaultAction: string; Index: number }>(PATH);
  const allowed = useRights().has("operator:write");
  const concerns = (one: Intention) =>
    !service || [one.SourceName, one.DestinationName].some((name) => name === service || name === "*");
  const fields: Field[] = [
    { name: "SourceName", label: "Source", required: true, hint: "A service, or * for all" },
    { name: "DestinationName", label: "Destination", required: true, value: service },
    ...settings(),
  ];

  const actions = (one: Intention, read: number) => {
    const { SourceName: from, DestinationName: to } = one;
    return (
      <>
        <Action
          label="Edit"
          allowed={allowed}
          ask={`Edit the intention from ${from} to ${to}`}
          fields={settings(one)}
          run={(values) => put(ifStill(PATH, read), { ...one, ...values })}
        />{" "}
        <Action
          label="Delete"
          kind="danger"
          allowed={allowed}
          ask={`Delete the intention from ${from} to ${to}?`}
          run={() => remove(ifStill(PATH + api`?source=${from}&destination=${to}`, read))}
        />
      </>
    );
  };

  return (
    <Card
      title="Intentions"
      actions={
        <Action
          label="Create"
          kind="primary"
          allowed={allowed}
          ask="Create an intention"
          fields={fields}
          run={(values) => put(ifStill(PATH, 0), values)}
        />
      }
    >
      <Loaded live={live} what="intentions">
        {({ Intentions: all, DefaultAction, Index }) => (
          <>
            <Table
              label="List of intentions"
              rows={all.filter(concerns)}
              rowKey={(i) => `${i.SourceName} ${i.DestinationName}`}
              empty={null}
              columns={[
                { name: "Connection", cell: (i) => `${i.SourceName} → ${i.DestinationName}` },
                { name: "Action", cell: (i) => <Status of={i.Action} /> },
                { name: "Description", cell: (i) => i.Description, wide: true },
                { name: "Actions", cell: (i) => actions(i, Index) },
              ]}
            />
            <small>
              Connections through Connect that no intention matches are{" "}
              {DefaultAction === "allow" ? "allowed" : "denied"}.
            </small>
          </>
        )}
      </Loaded>
    </Card>
  );
}

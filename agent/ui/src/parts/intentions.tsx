import { api, put, remove } from "../api/http";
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

/** All intentions, or those that concern `service`. */
export function Intentions({ service }: { service?: string }) {
  const live = useLive<{ Intentions: Intention[]; DefaultAction: string }>(PATH);
  const allowed = useRights().has("operator:write");
  const concerns = (one: Intention) =>
    !service || [one.SourceName, one.DestinationName].some((name) => name === service || name === "*");
  const fields: Field[] = [
    { name: "SourceName", label: "Source", required: true, hint: "A service, or * for all" },
    { name: "DestinationName", label: "Destination", required: true, value: service },
    { name: "Action", label: "Action", options: ["allow", "deny"] },
    { name: "Description", label: "Description" },
  ];

  const removal = ({ SourceName: from, DestinationName: to }: Intention) => (
    <Action
      label="Delete"
      kind="danger"
      allowed={allowed}
      ask={`Delete the intention from ${from} to ${to}?`}
      run={() => remove(PATH + api`?source=${from}&destination=${to}`)}
    />
  );

  return (
    <Card
      title="Intentions"
      actions={
        <Action
          label="Create"
          kind="primary"
          allowed={allowed}
          ask="Create or replace an intention"
          fields={fields}
          run={(values) => put(PATH, values)}
        />
      }
    >
      <Loaded live={live} what="intentions">
        {({ Intentions: all, DefaultAction }) => (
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
                { name: "Actions", cell: removal },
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

// Switches machines on, and off and on again.
import { api, put } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { Action } from "./action";
import { Card, Empty, Loaded, Status } from "./basics";
import { Table } from "./table";

interface Switchable {
  Name: string;
  Status: string;
  Method: string;
}

export function PowerSwitches({ name }: { name: string }) {
  const path = api`/v1/power/${name}`;
  const allowed = useRights().has("management");
  return (
    <>
      <Action
        label="Power on"
        allowed={allowed}
        run={() => put(`${path}/on`)}
        done={`${name} was asked to power on.`}
      />
      <Action
        label="Power cycle"
        kind="danger"
        allowed={allowed}
        ask={`Cycle the power of ${name}?`}
        text="A controller or a job cuts the power at once. Without one, the machine powers off in order, and its clock switches it on again."
        run={() => put(`${path}/cycle`)}
        done={`The power of ${name} is being cycled.`}
      />
    </>
  );
}

/** Also lists machines that have been off for so long that they have no node. */
export function PowerList() {
  const live = useLive<Switchable[]>("/v1/power");
  return (
    <Card>
      <Loaded live={live} what="machines">
        {(machines) => (
          <Table
            label="Power"
            rows={machines}
            rowKey={(machine) => machine.Name}
            empty={<Empty title="No machines" />}
            columns={[
              { name: "Name", cell: (machine) => machine.Name },
              { name: "Status", cell: (machine) => <Status of={machine.Status} /> },
              { name: "Switched by", cell: (machine) => machine.Method },
              {
                name: "Actions",
                cell: (machine) => (
                  <div class="row">
                    <PowerSwitches name={machine.Name} />
                  </div>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

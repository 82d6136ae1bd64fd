import { nodeLink } from "../router";
import { Empty, Status } from "./basics";
import { Table } from "./table";

export interface ProfileMachine {
  NodeID: string;
  Name: string;
  State: string;
  Reason: string;
  Overridden: string[];
}

const noteOf = ({ Reason, Overridden }: ProfileMachine) =>
  [Reason, Overridden.length > 0 && `its own configuration overrides ${Overridden.join(", ")}`]
    .filter(Boolean)
    .join("; ");

interface Props {
  machines: ProfileMachine[];
  column: string;
  /** Why the profile selects no machine, now or later. */
  inactive?: string;
}

export function ProfileMachines({ machines, column, inactive }: Props) {
  return (
    <Table
      label="List of machines"
      rows={machines}
      rowKey={(m) => m.NodeID}
      empty={
        inactive ? (
          <Empty title="No machine has this profile">{inactive}</Empty>
        ) : (
          <Empty title="No machine is selected">A machine that matches later gets the profile by itself.</Empty>
        )
      }
      columns={[
        { name: "Name", cell: (m) => <a href={`${nodeLink(m.NodeID)}/machine`}>{m.Name}</a>, sort: (m) => m.Name },
        { name: column, cell: (m) => <Status of={m.State} />, sort: (m) => m.State },
        { name: "Details", cell: noteOf },
      ]}
    />
  );
}

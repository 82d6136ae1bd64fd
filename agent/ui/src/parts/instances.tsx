import type { Instance } from "../api/services";
import { shortId } from "../format";
import { toneOf } from "../model/status";
import { allocationLink, jobLink, serviceLink } from "../router";
import { Address, hostAndPort } from "./addresses";
import { Empty, Status } from "./basics";
import { Table } from "./table";

const LONGEST_OUTPUT = 120;

function InstanceAddress({ instance: { Address: host, Port, Checks } }: { instance: Instance }) {
  const secure = Checks?.some((check) => check.Output.includes(` https://${hostAndPort(host, Port)}`));
  return <Address host={host} port={Port} secure={secure} />;
}

function Health({ instance }: { instance: Instance }) {
  if (!instance.Checks) return <Status of="no checks" />;
  return (
    <>
      {instance.Checks.map(({ Name, Type, Status: status, Output }) => (
        <div class={`result ${toneOf(status)}`}>
          <Status of={status} /> {Name && !Name.startsWith("service: ") ? Name : `${Type} check`}
          {Output.length > LONGEST_OUTPUT ? (
            <details>
              <summary>{Output.split(" Output: ")[0]?.slice(0, LONGEST_OUTPUT)}</summary>
              {Output}
            </details>
          ) : (
            <small>{Output}</small>
          )}
        </div>
      ))}
    </>
  );
}

/** `of` says whose they are, and so what would be the same in every row. */
export function Instances({ instances, of }: { instances: Instance[]; of: "job" | "service" }) {
  const owner = (one: Instance) =>
    of === "job" ? (
      <a class="name" href={serviceLink(one.ServiceName, one.Namespace)}>
        {one.ServiceName}
      </a>
    ) : (
      one.JobID && (
        <a class="name" href={jobLink(one.JobID, one.Namespace)}>
          {one.JobID}
        </a>
      )
    );
  return (
    <Table
      label="List of instances"
      rows={instances}
      rowKey={(one) => one.ID}
      order="Checks"
      empty={<Empty title="No instances">They are listed while their tasks run.</Empty>}
      columns={[
        {
          name: "Instance",
          cell: (one) => (
            <>
              <div>{owner(one)}</div>
              <InstanceAddress instance={one} />
            </>
          ),
        },
        {
          name: "Allocation",
          wide: true,
          cell: (one) =>
            one.AllocID && (
              <a class="id" href={allocationLink(one.AllocID)}>
                {shortId(one.AllocID)}
              </a>
            ),
        },
        { name: "Checks", cell: (one) => <Health instance={one} />, sort: (one) => one.Status },
      ]}
    />
  );
}

// A node that runs Steppe's own operating system.
import { api } from "../api/http";
import { useLive } from "../api/live";
import type { List, Node } from "../api/types";
import { bytes, duration, matches } from "../format";
import { useParameter } from "../router";
import { Card, Empty, Facts, Loaded, Search, Status, Text } from "./basics";
import { MachineConfig } from "./machine_config";
import { MachinePower } from "./machine_power";
import { Table } from "./table";

interface Info {
  Version: string;
  Arch: string;
  Kernel: string;
  Trial: boolean;
  TrialLeftSeconds: number;
  UptimeSeconds: number;
  LastEnd: string;
  Reset: string;
  Configuration: string;
}
interface Slots {
  Slots: {
    File: string;
    Version: string;
    State: string;
    Running: boolean;
    Next: boolean;
    Size: number;
    Note: string;
  }[];
}
interface Disks {
  Disks: {
    Name: string;
    Model: string;
    Size: number;
    Partitions: List<{ Name: string; Label: string; Size: number; MountedOn: string }>;
  }[];
}
interface Services {
  Services: { Name: string; State: string; Crashes: number; Status: string; LastEnd: string }[];
}

export function MachineDetails({ node }: { node: Node }) {
  const path = api`/v1/node/${node.ID}/machine`;
  const info = useLive<Info>(`${path}/info`, { poll: 5000 });
  const slots = useLive<Slots>(`${path}/slots`, { poll: 15_000 });
  const disks = useLive<Disks>(`${path}/disks`, { poll: 30_000 });
  const services = useLive<Services>(`${path}/services`, { poll: 5000 });
  const log = useLive<{ Lines: string[] }>(`${path}/logs?lines=500`, { poll: 5000 });
  const [filter] = useParameter("filter");
  if (info.error?.status === 403) {
    return (
      <Card>
        <Empty title="This machine does not accept the request">{info.error.message}</Empty>
      </Card>
    );
  }
  return (
    <>
      <Card title="Image" actions={info.data && <MachinePower node={node} wipePending={!!info.data.Reset} />}>
        <Loaded live={info} what="this machine">
          {(it) => (
            <Facts
              of={{
                Version: it.Version,
                Architecture: it.Arch,
                Kernel: it.Kernel,
                Uptime: duration(it.UptimeSeconds),
                Trial: it.Trial && `${duration(it.TrialLeftSeconds)} left`,
                "Last shutdown": it.LastEnd,
                "Next boot": it.Reset && `a wipe makes ${it.Reset}`,
              }}
            />
          )}
        </Loaded>
      </Card>
      {info.data && <MachineConfig key={node.ID} node={node} trial={info.data.Configuration} />}
      <Card title="Slots">
        <Loaded live={slots} what="the slots">
          {({ Slots }) => (
            <Table
              label="List of slots"
              rows={Slots}
              rowKey={(s) => s.File}
              empty={<Empty title="No slots">This machine was not started from a disk.</Empty>}
              columns={[
                { name: "Version", cell: (s) => s.Version },
                { name: "State", cell: (s) => <Status of={s.State} /> },
                {
                  name: "Use",
                  cell: (s) => [s.Running && "running", s.Next && "next boot", s.Note].filter(Boolean).join(", "),
                },
                { name: "Size", cell: (s) => bytes(s.Size), wide: true },
              ]}
            />
          )}
        </Loaded>
      </Card>
      <div class="columns">
        <Card title="Disks">
          <Loaded live={disks} what="the disks">
            {({ Disks }) => (
              <Table
                label="List of disks"
                rowKey={(d) => d.Name}
                empty={<Empty title="No disks">This machine runs from memory.</Empty>}
                rows={Disks.flatMap((disk) => [
                  { Name: disk.Name, Size: disk.Size, Label: disk.Model, MountedOn: "" },
                  ...(disk.Partitions ?? []),
                ])}
                columns={[
                  { name: "Name", cell: (d) => d.Name },
                  { name: "Size", cell: (d) => bytes(d.Size) },
                  { name: "Label", cell: (d) => d.Label, wide: true },
                  { name: "Mounted on", cell: (d) => d.MountedOn },
                ]}
              />
            )}
          </Loaded>
        </Card>
        <Card title="Services">
          <Loaded live={services} what="the services">
            {({ Services }) => (
              <Table
                label="List of services"
                rows={Services}
                rowKey={(s) => s.Name}
                empty={null}
                columns={[
                  { name: "Name", cell: (s) => s.Name },
                  { name: "State", cell: (s) => <Status of={s.State} /> },
                  { name: "Crashes", cell: (s) => s.Crashes },
                  { name: "Status", cell: (s) => s.Status || s.LastEnd, wide: true },
                ]}
              />
            )}
          </Loaded>
        </Card>
      </div>
      <Card title="Service logs" actions={<Search name="filter" label="Filter lines" />}>
        <Loaded live={log} what="the logs">
          {({ Lines }) => (
            <Text label="Lines of the service logs">{Lines.filter((line) => matches(filter, line)).join("\n")}</Text>
          )}
        </Loaded>
      </Card>
    </>
  );
}

// Shows which version of a job each device runs, and lets the owner hold or release it.
import { put } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Job, List } from "../api/types";
import { groupBy } from "../format";
import { jobPath } from "../model/job_actions";
import { Action } from "./action";
import { Card, Notice, Status } from "./basics";
import { Table } from "./table";

interface Device {
  NodeID: string;
  NodeName: string;
  Online: boolean;
  Version: number | null;
  Target: number;
  State: string;
  Reason: string;
  Rule: string;
  Groups?: { Name: string; Version: number; Started: boolean }[];
}

interface Rule {
  Selector: Record<"Nodes" | "NodePools" | "NodeClasses" | "Datacenters" | "Hardware", List<string>> & {
    Meta: Record<string, string> | null;
  };
  Version: number | null;
  Hold: boolean;
}

interface Devices {
  JudgedAlone: boolean;
  Rules: Rule[];
  Stopped: { Version: number; Reason: string }[];
  Devices: Device[];
}

// Those that need attention come first.
const STATES = ["failing", "not-running", "left-behind", "locked", "updating", "waiting", "paused", "current"];

// Names each group while a device runs several versions.
function runningVersions(device: Device): string {
  const started = (device.Groups ?? []).filter((group) => group.Started);
  if (started.every((group) => group.Version === device.Version)) return String(device.Version ?? "none");
  return started.map((group) => `${group.Name}=${group.Version}`).join(", ");
}

function selectorText({ Selector: selector }: Rule, devices: Device[]): string {
  const nameOf = (id: string) => devices.find((device) => device.NodeID === id)?.NodeName ?? id;
  const parts = [
    ...(selector.Nodes ?? []).map(nameOf),
    ...(selector.NodePools ?? []).map((pool) => `pool ${pool}`),
    ...(selector.NodeClasses ?? []).map((name) => `class ${name}`),
    ...(selector.Datacenters ?? []).map((name) => `datacenter ${name}`),
    ...(selector.Hardware ?? []).map((name) => `hardware ${name}`),
    ...Object.entries(selector.Meta ?? {}).map(([key, value]) => `${key}=${value}`),
  ];
  return parts.join(", ") || "All other devices";
}

function DeviceAction({ job, device }: { job: Job; device: Device }) {
  const allowed = useRights(job.Namespace).has("submit-job");
  const change = (rule: object) => () =>
    put(jobPath(job, "/release"), { Selector: { Nodes: [device.NodeID] }, ...rule });
  if (job.Type !== "system") return null;
  if (device.State === "left-behind") {
    const ask = `Let ${device.NodeName} try version ${job.Version}?`;
    return <Action label="Try again" allowed={allowed} ask={ask} run={change({})} />;
  }
  if (device.Rule === "held" || device.Version === null) return null;
  const ask = `Hold ${device.NodeName} on version ${device.Version}?`;
  return <Action label="Hold" allowed={allowed} ask={ask} run={change({ Hold: true, Version: device.Version })} />;
}

function Rules({ job, of }: { job: Job; of: Devices }) {
  const allowed = useRights(job.Namespace).has("submit-job");
  const remove = (rule: Rule) => (
    <Action
      label="Remove"
      allowed={allowed}
      ask="Remove this rule?"
      text="Its devices get the version of the next rule that selects them, or else the job's newest."
      run={() => put(jobPath(job, "/release"), { Selector: rule.Selector, Remove: true })}
    />
  );
  return (
    <Table
      label="List of rules"
      rows={of.Rules}
      rowKey={(rule) => JSON.stringify(rule.Selector)}
      empty={null}
      columns={[
        { name: "Devices", cell: (rule) => selectorText(rule, of.Devices) },
        { name: "Rule", cell: (rule) => (rule.Hold ? "held" : "released") },
        { name: "Version", cell: (rule) => rule.Version ?? "newest" },
        { name: "Actions", cell: remove },
      ]}
    />
  );
}

export function JobDevices({ job }: { job: Job }) {
  const path = ["system", "service"].includes(job.Type) && !job.Stop ? jobPath(job, "/devices") : null;
  const devices = useLive<Devices>(path, { poll: 5000 }).data;
  if (!devices?.JudgedAlone) return null;

  const rows = [...devices.Devices].sort((a, b) => STATES.indexOf(a.State) - STATES.indexOf(b.State));
  const running = devices.Devices.filter((device) => device.Version !== null);
  const counts = [...groupBy(running, (device) => String(device.Version))];
  return (
    <Card title="Devices">
      <p>{counts.map(([version, some]) => `${some.length} on version ${version}`).join(", ")}</p>
      {devices.Stopped.map((one) => (
        <Notice tone="warn" key={one.Version}>
          Version {one.Version} was stopped. {one.Reason}
        </Notice>
      ))}
      <Table
        label="List of devices"
        rows={rows}
        rowKey={(device) => device.NodeID}
        empty={null}
        columns={[
          { name: "Node", cell: (device) => device.NodeName + (device.Online ? "" : " (offline)") },
          { name: "Version", cell: runningVersions },
          { name: "Target", cell: (device) => device.Target + (device.Rule && ` (${device.Rule})`) },
          { name: "State", cell: (device) => <Status of={device.State.replace("-", " ")} /> },
          { name: "Reason", cell: (device) => device.Reason, wide: true },
          { name: "Actions", cell: (device) => <DeviceAction job={job} device={device} /> },
        ]}
      />
      <Rules job={job} of={devices} />
    </Card>
  );
}

// Shows which version of a job each device runs, and lets the owner hold or release it.
import { put } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { get } from "../api/socket";
import type { Job, List } from "../api/types";
import { groupBy } from "../format";
import { jobPath } from "../model/job_actions";
import { Action } from "./action";
import { Card, Notice, Status } from "./basics";
import type { Consequence } from "./consequences";
import { useDeviceVariables, valuesLink } from "./nodes/device_values";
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
  Version: number;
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

const release = (job: Job, device: Device, rule: object) =>
  put(jobPath(job, "/release"), { Selector: { Nodes: [device.NodeID] }, ...rule });

function TryAgain({ job, device, allowed }: { job: Job; device: Device; allowed: boolean }) {
  const stopOf = async () => {
    const { Version, Stopped } = await get<Devices>(jobPath(job, "/devices"));
    return { Version, stop: Stopped.find((one) => one.Version === Version) };
  };
  const forecast = async (): Promise<Consequence[]> => {
    const { Version, stop } = await stopOf();
    if (!stop) return [{ tone: "idle", text: `It gets version ${Version}.` }];
    const text = `Version ${Version} was stopped. This releases it again, also to the devices that have not tried it.`;
    return [{ tone: "warn", text }];
  };
  const run = async () => {
    // Only a release that names the version lifts its stop. Its rule would keep the device on that version.
    const { Version, stop } = await stopOf();
    if (stop) {
      await release(job, device, { Version });
      await release(job, device, { Remove: true });
    }
    await release(job, device, {});
  };
  const ask = `Let ${device.NodeName} try again?`;
  return <Action label="Try again" allowed={allowed} ask={ask} forecast={forecast} run={run} />;
}

function DeviceAction({ job, device }: { job: Job; device: Device }) {
  const allowed = useRights(job.Namespace).has("submit-job");
  if (job.Type !== "system") return null;
  if (device.State === "left-behind") return <TryAgain job={job} device={device} allowed={allowed} />;
  if (device.Rule === "held" || device.Version === null) return null;

  const ask = `Hold ${device.NodeName} on version ${device.Version}?`;
  const hold = () => release(job, device, { Hold: true, Version: device.Version });
  return <Action label="Hold" allowed={allowed} ask={ask} run={hold} />;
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

function Fleet({ job, devices }: { job: Job; devices: Devices }) {
  const variables = useDeviceVariables(job.Namespace).data;
  const matters = ({ Version }: { Version: number }) =>
    Version === devices.Version || devices.Devices.some((one) => one.Version === Version || one.Target === Version);
  const actions = (device: Device) => (
    <>
      {variables !== undefined && (
        <a class="button" href={valuesLink(variables ?? [], device.NodeName, job)}>
          Values
        </a>
      )}{" "}
      <DeviceAction job={job} device={device} />
    </>
  );

  const rows = [...devices.Devices].sort((a, b) => STATES.indexOf(a.State) - STATES.indexOf(b.State));
  const running = devices.Devices.filter((device) => device.Version !== null);
  const counts = [...groupBy(running, (device) => String(device.Version))];
  return (
    <Card title="Devices">
      <p>{counts.map(([version, some]) => `${some.length} on version ${version}`).join(", ")}</p>
      {devices.Stopped.filter(matters).map((one) => (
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
          { name: "Actions", cell: actions },
        ]}
      />
      <Rules job={job} of={devices} />
    </Card>
  );
}

export function JobDevices({ job }: { job: Job }) {
  const path = ["system", "service"].includes(job.Type) && !job.Stop ? jobPath(job, "/devices") : null;
  const devices = useLive<Devices>(path, { poll: 5000 }).data;
  return devices?.JudgedAlone ? <Fleet job={job} devices={devices} /> : null;
}

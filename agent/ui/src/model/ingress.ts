// The ingress is an ordinary job, whose meta has its settings (agent/ingress/ingress_job.h).
import { api, put } from "../api/http";
import { find } from "../api/socket";
import type { Job } from "../api/types";
import { jobPath, sourceOf, startJob } from "./job_actions";

export const INGRESS = { ID: "ingress", Namespace: "steppe" };
const SETTINGS = [
  "image",
  "acme_directory",
  "acme_ca",
  "email",
  "node",
  "steppe_standby",
  "floating_address",
  "all_addresses",
  "rotate_root",
];
const MAX_VERSIONS_BACK = 5;

export type Settings = Partial<Record<string, string>>;

export interface Route {
  Host: string;
  Path: string;
  Service: string;
  State: string;
  Refusal: string;
  Obstacle?: string;
  Bypass?: string;
  SharedWith?: string[];
  Relayed?: boolean;
  Probe: { Certificate: string; Expires: string; Problem: string; OtherNode: string; DNSProblem?: string } | null;
}

export interface Ingress {
  Enabled: boolean;
  NodeName: string;
  Address: string;
  HTTPSPort: number;
  Jobs: { Namespace: string; JobID: string; Routes: Route[] }[];
}

/** Empty if the route works. */
export function problemOf({ State, Refusal, Obstacle, Bypass, SharedWith, Probe }: Route): string {
  if (State === "pending") return Refusal || "Caddy has not loaded it yet";
  if (State !== "served") return Refusal;

  const problems = Probe?.OtherNode ? [`its DNS record points to node ${Probe.OtherNode}`] : [];
  if (Probe?.DNSProblem) problems.push(Probe.DNSProblem);
  if (Obstacle) problems.push(Obstacle);
  if (Bypass) problems.push(`its login can be bypassed: ${Bypass}`);
  for (const job of SharedWith ?? []) problems.push(`the job ${job} shares its visitors`);
  if (Probe?.Problem) problems.push(`no new certificate: ${Probe.Problem}`);
  else if (Probe?.Certificate !== "valid") problems.push("no new certificate yet");
  return problems.join("; ");
}

interface Rendered {
  JobHCL: string;
  IsShipped: boolean;
}

function render(settings: Settings, Source = "") {
  const Settings = Object.fromEntries(SETTINGS.map((name) => [name, settings[name] ?? ""]));
  return put<Rendered>(api`/v1/ingress/render?namespace=${INGRESS.Namespace}`, { Settings, Source });
}

/** Stopping a job makes a version without a file. */
async function latestSource(job: Job): Promise<string | undefined> {
  for (let back = 0; back <= Math.min(job.Version, MAX_VERSIONS_BACK); back++) {
    const file = await sourceOf(job, job.Version - back);
    if (file?.Source) return file.Source;
  }
}

interface Circumstances {
  nodes: number;
  replace: boolean;
  /** The job whose settings the user has edited. */
  read?: Job;
}

/** As `steppe ingress enable`: a job file that its owner has changed is dropped only with `replace`. */
export async function enableIngress(entered: Settings, { nodes, replace, read }: Circumstances) {
  const job = await find<Job>(jobPath(INGRESS));
  if (job?.JobModifyIndex !== read?.JobModifyIndex)
    throw new Error("The ingress has changed since it was read. Nothing was written.");

  const before: Settings = job?.Meta ?? {};
  const changes = Object.entries(entered)
    .map(([name, value = ""]) => [name, value.trim()] as const)
    .filter(([name, value]) => SETTINGS.includes(name) && value !== (before[name] ?? "").trim());

  if (job && !replace) {
    if (changes.length === 0) return startJob(INGRESS);
    if (!(await render(before, await latestSource(job))).IsShipped)
      throw new Error("The job differs from the one that ships with this release. Edit the job, or drop its changes.");
  }

  // With one node, a job that asks for a copy would be a lasting warning.
  const { JobHCL: Source } = await render({
    ...before,
    ...(!job && { all_addresses: "on" }),
    ...(nodes > 1 && { steppe_standby: "1m" }),
    ...Object.fromEntries(changes),
  });
  const space = api`/v1/namespace/${INGRESS.Namespace}`;
  if (!(await find(space))) await put(space, { Name: INGRESS.Namespace, Description: "Jobs that ship with Steppe" });

  await put(jobPath(INGRESS), {
    Job: await put<Job>(api`/v1/jobs/parse?namespace=${INGRESS.Namespace}`, { JobHCL: Source }),
    Submission: { Source, Format: "hcl2" },
    EnforceIndex: true,
    JobModifyIndex: job?.JobModifyIndex ?? 0,
  });
}

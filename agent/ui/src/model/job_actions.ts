import { api, ApiError, put, remove } from "../api/http";
import { find, get } from "../api/socket";
import type { Job, JobName, JobStatus, Submission } from "../api/types";

export const jobPath = (job: JobName, rest = "") => api`/v1/job/${job.ID}` + rest + api`?namespace=${job.Namespace}`;
export const sourceOf = (job: JobName, version: number) =>
  find<Submission>(`${jobPath(job, "/submission")}&version=${version}`);

/** The job, and its latest version that has a file. */
export async function latestFile(name: JobName): Promise<{ job: Job; file?: Submission; version?: number }> {
  const { Versions } = await get<{ Versions: [Job, ...Job[]] }>(jobPath(name, "/versions"));
  for (const { Version } of Versions) {
    const file = await sourceOf(name, Version);
    if (file) return { job: Versions[0], file, version: Version };
  }
  return { job: Versions[0] };
}

export const launches = (job: Job) => !!job.Periodic || (!!job.ParameterizedJob && !job.Dispatched);
export const isLiveRunOf = (parent: JobName) => (job: JobStatus) =>
  job.ParentID === parent.ID && job.Namespace === parent.Namespace && !job.Stop && job.Status !== "dead";

/** Nomad's route leaves the runs of a periodic or parameterized job going, so they are stopped after it. */
export async function stopJob(job: JobName, purge = false) {
  const stop = (one: JobName) => remove(`${jobPath(one)}&purge=${purge}`);
  await stop(job);

  const listed = await get<JobStatus[]>(api`/v1/jobs?namespace=${job.Namespace}&prefix=${job.ID + "/"}`).catch(
    (error) => (error instanceof ApiError && error.status === 403 ? [] : Promise.reject(error as Error)),
  );
  for (const run of listed.filter(isLiveRunOf(job))) await stop(run);
}

/** The servers' text is the one that Nomad's programs know. */
function inPlainWords(error: unknown): never {
  if (error instanceof ApiError && error.message.includes("Enforcing job modify index"))
    throw new Error("Somebody else has changed this job meanwhile, so it was not replaced. Go back, and try again.");
  throw error;
}

interface Registration {
  Job: object;
  Submission?: Submission;
  KeepImages?: boolean;
  /** The index that the job must still have, or 0 for a new one. */
  JobModifyIndex: number;
}

export const registerAt = (path: string, registration: Registration) =>
  put(path, { ...registration, EnforceIndex: true }).catch(inPlainWords);

/** Registers the stored job again, with its source. Its file is not parsed anew, so variables and file() need nothing. */
async function registerChanged(job: Job, change: Partial<Job>) {
  await registerAt(jobPath(job), {
    Job: { ...job, ...change, ConsulToken: "", VaultToken: "", NomadTokenID: "" },
    Submission: await sourceOf(job, job.Version),
    KeepImages: true,
    JobModifyIndex: job.JobModifyIndex,
  });
}

export async function startJob(name: JobName) {
  const job = await get<Job>(jobPath(name));
  if (job.Stop) await registerChanged(job, { Stop: false });
}

/** Nomad's route refuses during a deployment, also one that the last count has left stuck. A new version replaces it. */
export async function scaleGroup(job: Job, Group: string, Count: number) {
  const { JobModifyIndex } = job;
  try {
    await put(jobPath(job, "/scale"), { Target: { Group }, Count, JobModifyIndex, Message: "scaled in the web UI" });
  } catch (error) {
    if (!(error instanceof ApiError) || !error.message.includes("blocked due to active deployment"))
      inPlainWords(error);
    const TaskGroups = job.TaskGroups.map((group) => (group.Name === Group ? { ...group, Count } : group));
    await registerChanged(job, { TaskGroups });
  }
}

/** The servers restart one allocation after another. */
export const restartJob = (job: JobName) => put(jobPath(job, "/rolling-restart"));

/** A submission's -var flags and variable files as one file. A flag wins, as on the command line. */
export function variablesOf({ Source, Variables, VariableFlags }: Submission): string {
  const declared = new Set(Array.from(Source.matchAll(/^\s*variable\s+"?([\w-]+)/gm), (match) => match[1]));
  const flags = Object.entries(VariableFlags ?? {}).filter(
    ([name]) => declared.has(name) || /^\s*variables\s*\{/m.test(Source),
  );
  const kept = Variables.split("\n").filter((line) => !flags.some(([name]) => line.split("=")[0]?.trimEnd() === name));
  const literal = (value: string) =>
    /^[[{]/.test(value) ? value : JSON.stringify(value).replace(/([$%])\{/g, "$1$1{");
  return [...kept, ...flags.map(([name, value]) => `${name} = ${literal(value)}`)].join("\n").trim();
}

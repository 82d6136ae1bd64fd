import { api, put, remove } from "../api/http";
import { find, get } from "../api/socket";
import type { Job, JobName, Submission } from "../api/types";

export const jobPath = (job: JobName, rest = "") => api`/v1/job/${job.ID}` + rest + api`?namespace=${job.Namespace}`;
export const sourceOf = (job: JobName, version: number) =>
  find<Submission>(`${jobPath(job, "/submission")}&version=${version}`);

export const stopJob = (job: JobName, purge = false) => remove(`${jobPath(job)}&purge=${purge}`);

/** Registers the stored job again, with its source. Its file is not parsed anew, so variables and file() need nothing. */
export async function startJob(name: JobName) {
  const job = await get<Job>(jobPath(name));
  if (!job.Stop) return;
  await put(jobPath(name), {
    Job: { ...job, Stop: false, ConsulToken: "", VaultToken: "", NomadTokenID: "" },
    Submission: await sourceOf(job, job.Version),
    KeepImages: true,
    EnforceIndex: true,
    JobModifyIndex: job.JobModifyIndex,
  });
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

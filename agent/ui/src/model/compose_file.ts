// A Compose file in the job editor. The agent translates it, and its secrets go into variables before the job runs.
import { api, put } from "../api/http";
import { find } from "../api/socket";
import type { Job, Table, Variable } from "../api/types";

export interface Converted {
  JobHCL: string;
  Variables: { Path: string; Items: Table<string> }[];
  Notes: string[];
}

export const isCompose = (source: string) => /^\uFEFF?services:/m.test(source) && !/^\s*job\s+"/m.test(source);

export const convert = (Compose: string, Env: string, Name: string, namespace: string) =>
  put<Converted>(api`/v1/compose/convert?namespace=${namespace}`, { Compose, Env, Name });

const routeOf = (path: string, job: Job) => `/v1/var/${path}` + api`?namespace=${job.Namespace}`;
const inOrder = (items?: Table<string>) => JSON.stringify(Object.entries(items ?? {}).sort());

/** A task has its variable's index in its meta, so that a changed secret replaces it. */
function mark(job: Job, path: string, index: string) {
  const [group, name] = path.split("/").slice(-2);
  const task = job.TaskGroups.find((one) => one.Name === group)?.Tasks.find((one) => one.Name === name);
  if (task) task.Meta = { ...task.Meta, variable_index: index };
}

async function storedIndex(job: Job, { Path, Items }: Converted["Variables"][number]) {
  const stored = await find<Variable>(routeOf(Path, job));
  return stored && inOrder(stored.Items) === inOrder(Items) ? String(stored.ModifyIndex) : undefined;
}

/** Stores nothing. The plan then shows which tasks a changed secret replaces. */
export async function markVariables(job: Job, converted: Converted) {
  for (const variable of converted.Variables) mark(job, variable.Path, (await storedIndex(job, variable)) ?? "new");
}

export async function storeVariables(job: Job, converted: Converted) {
  for (const variable of converted.Variables) {
    const known = await storedIndex(job, variable);
    mark(job, variable.Path, known ?? String((await put<Variable>(routeOf(variable.Path, job), variable)).ModifyIndex));
  }
}

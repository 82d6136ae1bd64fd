// A Compose file in the job editor. The agent translates it, and its secrets go into variables before the job runs.
//
// All versions of a service read one variable. As with `compose up` (agent/compose/variable_plan.h), an item that a
// version reads is never overwritten: a changed value gets a new item, such as PASSWORD__2.
import { api, put, remove } from "../api/http";
import { find } from "../api/socket";
import type { Job, JobName, Variable } from "../api/types";
import { jobPath } from "./job_actions";

type Items = Record<string, string>;

export interface Source {
  Compose: string;
  Env: string;
}

interface Converted {
  Name: string;
  Losses: string[];
  JobHCL: string;
  Variables: { Path: string; Items: Items }[];
  Notes: string[];
}

export interface Project {
  name: JobName;
  source: Source;
  /** Whether it updates a project that the cluster has. */
  exists: boolean;
  /** The plan that `compose up` shows. */
  Losses: string[];
  JobHCL: string;
  Notes: string[];
  /** The variables that must change before the job runs, each with the index that it had. */
  writes: { route: string; Items: Items; index: number }[];
}

export const isCompose = (source: string) => /^\uFEFF?services:/m.test(source) && !/^\s*job\s+"/m.test(source);

/** Matches an item's name where a task reads it. */
const ITEM = /(\$\{secret\.compose\.|" \}\}\{\{ \.)(\w+)(?=\}|\.Value)/g;
const inOrder = (items: Items) => JSON.stringify(Object.entries(items).sort());

/** Returns the items that the job's versions read, or nothing if a version that runs has left the history. */
async function itemsInUse(id: string, namespace: string) {
  const job = api`/v1/job/${id}`;
  const query = api`?namespace=${namespace}`;
  const versions = (await find<{ Versions: Job[] }>(`${job}/versions${query}`))?.Versions ?? [];
  const allocations = await find<{ JobVersion: number; ClientStatus: string }[]>(`${job}/allocations${query}`);
  const live = allocations?.filter((one) => !["complete", "failed", "lost"].includes(one.ClientStatus)) ?? [];
  if (live.some((one) => !versions.some((version) => version.Version === one.JobVersion))) return undefined;

  return new Set(
    versions
      .flatMap((version) => version.TaskGroups.flatMap((group) => group.Tasks))
      .flatMap((task) => [...JSON.stringify(task).matchAll(ITEM)].map((match) => `${task.Name}/${match[2]}`)),
  );
}

function planVariable(wanted: Items, stored: Items, isRead: (item: string) => boolean) {
  const items = Object.fromEntries(Object.entries(stored).filter(([name]) => isRead(name)));
  const names = new Map<string, string>();
  for (const [base, value] of Object.entries(wanted)) {
    const same = Object.keys(stored).find(
      (name) => stored[name] === value && (name === base || name.startsWith(`${base}__`)),
    );
    let name = same ?? base;
    for (let number = 2; !same && (Object.hasOwn(stored, name) || Object.hasOwn(items, name)); number++)
      name = `${base}__${number}`;
    names.set(base, name);
    items[name] = value;
  }
  return { names, items };
}

const translate = (namespace: string, body: Source & { Name: string; Job?: Job | undefined; Homes?: unknown[] }) =>
  put<Converted>(api`/v1/compose/convert?namespace=${namespace}`, { ...body, Job: body.Job ?? {} });

async function recordsOf(name: JobName) {
  const Homes = (await find<{ Homes?: unknown[] }>(jobPath(name, "/homes")))?.Homes ?? [];
  return { Job: await find<Job>(jobPath(name)), Homes };
}

/** A file without a name must neither replace an earlier one, nor find the volumes that one has left. */
async function freeName(Namespace: string) {
  for (let number = 1; ; number++) {
    const ID = number === 1 ? "app" : `app-${number}`;
    const { Job, Homes } = await recordsOf({ ID, Namespace });
    if (!Job && Homes.length === 0) return ID;
  }
}

/** Stores nothing. The plan then shows which tasks a changed secret replaces. */
export async function convert(source: Source, wanted: string, namespace: string): Promise<Project> {
  const draft = await translate(namespace, { ...source, Name: wanted || (await freeName(namespace)) });
  const name = { ID: draft.Name, Namespace: namespace };
  const { Job, Homes } = await recordsOf(name);
  if (Job && !Job.Meta?.steppe_compose)
    throw new Error(`The job ${Job.ID} was not made from a Compose file. Give the project another name.`);

  const converted = Job || Homes.length ? await translate(namespace, { ...source, Name: name.ID, Job, Homes }) : draft;
  const { Notes, Losses } = converted;
  const inUse = converted.Variables.length ? await itemsInUse(name.ID, namespace) : undefined;
  let tasks = converted.JobHCL.split(/^(?= {4}task ")/m);
  const writes: Project["writes"] = [];

  for (const { Path, Items } of converted.Variables) {
    const task = Path.split("/").at(-1);
    const route = `/v1/var/${Path}` + api`?namespace=${namespace}`;
    const stored = await find<Variable>(route);
    const { names, items } = planVariable(Items, stored?.Items ?? {}, (item) => inUse?.has(`${task}/${item}`) ?? true);
    if (inOrder(items) !== inOrder(stored?.Items ?? {}))
      writes.push({ route, Items: items, index: stored?.ModifyIndex ?? 0 });

    const rename = (_: string, before: string, item: string) => before + (names.get(item) ?? item);
    tasks = tasks.map((text) => (text.startsWith(`    task "${task}"`) ? text.replace(ITEM, rename) : text));
  }
  return { name, source, exists: !!Job, JobHCL: tasks.join(""), Notes, Losses, writes };
}

/** Fails if a variable has changed since the plan. */
export async function storeVariables(project: Project) {
  for (const write of project.writes)
    write.index = (await put<Variable>(`${write.route}&cas=${write.index}`, { Items: write.Items })).ModifyIndex;
}

/** The file may have secrets, so it is kept in a variable that no task reads. `compose up` writes that too. */
const sourceRoute = (name: JobName) => api`/v1/var/nomad/jobs/${name.ID}/~source?namespace=${name.Namespace}`;

export async function storedSource(name: JobName) {
  return (await find<{ Items: Source }>(sourceRoute(name)).catch(() => undefined))?.Items;
}

/** Without the right, or for a file that is too large, the editor later shows the job instead. */
export async function storeSource({ name, source }: Project) {
  await put(sourceRoute(name), { Items: source }).catch(() => remove(sourceRoute(name)).catch(() => undefined));
}

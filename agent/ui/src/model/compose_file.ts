// A Compose file in the job editor. The agent translates it, and its secrets go into variables before the job runs.
//
// All versions of a service read one variable. As with `compose up` (agent/compose/variable_plan.h), an item that a
// version reads is never overwritten: a changed value gets a new item, such as PASSWORD__2.
import { api, put } from "../api/http";
import { find } from "../api/socket";
import type { Job, Variable } from "../api/types";

type Items = Record<string, string>;

interface Converted {
  JobHCL: string;
  Variables: { Path: string; Items: Items }[];
  Notes: string[];
}

export interface Project {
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

/** Stores nothing. The plan then shows which tasks a changed secret replaces. */
export async function convert(Compose: string, Env: string, Name: string, namespace: string): Promise<Project> {
  const converted = await put<Converted>(api`/v1/compose/convert?namespace=${namespace}`, { Compose, Env, Name });
  const id = converted.Variables[0]?.Path.split("/")[2];
  const inUse = id ? await itemsInUse(id, namespace) : undefined;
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
  return { JobHCL: tasks.join(""), Notes: converted.Notes, writes };
}

/** Fails if a variable has changed since the plan. */
export async function storeVariables(project: Project) {
  for (const write of project.writes)
    write.index = (await put<Variable>(`${write.route}&cas=${write.index}`, { Items: write.Items })).ModifyIndex;
}

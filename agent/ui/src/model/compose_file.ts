// A Compose file in the job editor. The agent translates it, and its secrets go into variables before the job runs.
//
// All versions of a service read one variable. As with `compose up` (agent/compose/variable_plan.h), an item that a
// version reads is never overwritten: a changed value gets a new item, such as PASSWORD__2.
import { api, ApiError, put } from "../api/http";
import { find } from "../api/socket";
import type { Job, JobName, Variable } from "../api/types";
import { jobPath, latestFile } from "./job_actions";
import { deleteVariable, variableRoute, writeVariable } from "./variables";

type Items = Record<string, string>;

export interface Source {
  Compose: string;
  Env: string;
}

/** The plan that `compose up` shows. */
interface Translation {
  JobHCL: string;
  Losses: string[];
  Needs: string[];
  Notes: string[];
}

interface Converted extends Translation {
  Name: string;
  Variables: { Path: string; Items: Items }[];
  Kept: Items | null;
}

/** What a variable is to have, with the index that it had. */
type Write = Variable & { Items: Items };

export interface Project extends Translation {
  /** Whether it updates a project that the cluster has. */
  exists: boolean;
  /** The variables that must change before the job runs. */
  writes: Write[];
  /** The variable that keeps the file and its .env, which may have secrets. No task reads it. */
  kept: Write;
}

export const isCompose = (source: string) => /^\uFEFF?[ \t]*services:/m.test(source) && !/^\s*job\s+"/m.test(source);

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
    const same = Object.keys(stored).findLast(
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

/** One that does not exist has no items, and the index 0. */
async function readVariable(Namespace: string, Path: string): Promise<Write> {
  const found = await find<Variable>(variableRoute({ Namespace, Path }));
  return { ...found, Namespace, Path, ModifyIndex: found?.ModifyIndex ?? 0, Items: found?.Items ?? {} };
}

const isRefusal = (error: unknown) => error instanceof ApiError && error.status === 403;

async function readIfAllowed(Namespace: string, Path: string): Promise<Write> {
  try {
    return await readVariable(Namespace, Path);
  } catch (error) {
    if (isRefusal(error)) return { Namespace, Path, ModifyIndex: 0, Items: {} };
    throw error;
  }
}

const readKept = ({ ID, Namespace }: JobName) => readIfAllowed(Namespace, `nomad/jobs/${ID}/~source`);

/** The variables that the job's services read. */
function readSecrets({ ID, Namespace, TaskGroups }: Job) {
  const paths = TaskGroups.flatMap(({ Name, Tasks }) =>
    Tasks.filter((task) => JSON.stringify(task).search(ITEM) >= 0).map((task) => `${ID}/${Name}/${task.Name}`),
  );
  return Promise.all(paths.map((path) => readIfAllowed(Namespace, `nomad/jobs/${path}`)));
}

const asSent = (variables: Write[]) => variables.map(({ Path, Items }) => ({ Path, Items }));

/** Returns the texts of the version that has this job file, with the secrets that it reads now. */
export async function openProject(job: Job, JobFile: string) {
  const [kept, secrets] = await Promise.all([readKept(job), readSecrets(job)]);
  const request = { Name: job.ID, Job: job, JobFile, Kept: kept.Items, Stored: asSent(secrets) };
  return put<{ Source: Source | null; Notes: string[] }>(api`/v1/compose/open?namespace=${job.Namespace}`, request);
}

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

/**
 * Stores nothing. The plan then shows which tasks a changed secret replaces. A `wanted` name holds whatever the file
 * says. A secret that is as in `Opened` keeps the value that it has in the cluster.
 */
export async function convert(source: Source, wanted: string, Namespace: string, Opened?: Source): Promise<Project> {
  const translate = (request: object) =>
    put<Converted>(api`/v1/compose/convert?namespace=${Namespace}`, { ...source, ...request });
  const ID = wanted || (await translate({ Name: await freeName(Namespace) })).Name;
  const name = { ID, Namespace };
  const { Job, Homes } = await recordsOf(name);
  if (Job && !Job.Meta?.steppe_compose)
    throw new Error(`The job ${ID} was not made from a Compose file. Give the project another name.`);

  const [kept, secrets, deployed] = await Promise.all([
    readKept(name),
    Job ? readSecrets(Job) : [],
    Job && latestFile(name),
  ]);
  const records = { Job, Homes, Stored: asSent(secrets), Kept: kept.Items, JobFile: deployed?.file?.Source };
  const request = { ...records, Name: ID, ForceName: true, Opened };
  const draft = await translate(request);
  const inUse = draft.Variables.length ? await itemsInUse(ID, Namespace) : undefined;

  const writes: Write[] = [];
  const ItemNames: Converted["Variables"] = [];
  for (const { Path, Items } of draft.Variables) {
    const task = Path.split("/").at(-1);
    const stored = secrets.find((one) => one.Path === Path && one.ModifyIndex) ?? (await readVariable(Namespace, Path));
    const { names, items } = planVariable(Items, stored.Items, (item) => inUse?.has(`${task}/${item}`) ?? true);
    const ComposeGiven = [...names].map(([Name, Item]) => ({ Name, Item }));
    const before = new Map(stored.ComposeGiven?.map(({ Name, Item }) => [Name, Item]));
    const readsOtherItems = ComposeGiven.some(({ Name, Item }) => (before.get(Name) ?? Name) !== Item);
    if (readsOtherItems || inOrder(items) !== inOrder(stored.Items))
      writes.push({ ...stored, Items: items, ComposeGiven });
    ItemNames.push({ Path, Items: Object.fromEntries(names) });
  }

  const { JobHCL, Losses, Needs, Notes, Kept } = ItemNames.length ? await translate({ ...request, ItemNames }) : draft;
  return { JobHCL, Losses, Needs, Notes, exists: !!Job, writes, kept: { ...kept, Items: Kept ?? {} } };
}

async function store(write: Write) {
  write.ModifyIndex = (await writeVariable(write, write.Items, write.ComposeGiven)).ModifyIndex;
}

function asOvertaken(error: unknown) {
  if (!(error instanceof ApiError) || error.status !== 409) return error as Error;
  return new ApiError(409, "Somebody else has changed the project since this plan, so it was not run. Plan again.");
}

/** Fails if a variable has changed since the plan. It may be repeated, and changes nothing that a version reads. */
export async function storeProject({ writes, kept }: Project) {
  for (const write of writes) await store(write).catch((error) => Promise.reject(asOvertaken(error)));

  // Without the right, or for a file that is too large, the editor later shows the job instead.
  try {
    if (Object.keys(kept.Items).length > 0) await store(kept);
    else if (kept.ModifyIndex) await deleteVariable(kept);
  } catch (error) {
    if (!isRefusal(error)) throw asOvertaken(error);
  }
}

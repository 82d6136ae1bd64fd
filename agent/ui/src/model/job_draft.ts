// What the job editor opens, and the plan of what it has then.
import { api, ApiError, type Harm, put, withConsent } from "../api/http";
import type { Diff, Job, JobName, PlacementFailure, Submission, Table } from "../api/types";
import { convert, isCompose, openProject, type Project, storeProject } from "./compose_file";
import { jobPath, latestFile, registerAt, variablesOf } from "./job_actions";

export interface Texts {
  source: string;
  variables: string;
}

/** A job as it was when its editor opened. */
export interface Opened extends Texts {
  job: Job;
  /** The text as a job, if it parses. */
  written?: Job;
  notes: string[];
}

export interface Draft extends Texts {
  project?: string;
  opened?: Opened;
}

export interface Plan {
  job: Job;
  submission: Submission;
  converted?: Project;
  /** Whether somebody has changed the job since the editor opened it. */
  isOvertaken: boolean;
  notes: string[];
  Diff: Diff;
  FailedTGAllocs: Table<PlacementFailure>;
  Harms?: Harm[];
  JobModifyIndex: number;
  Warnings: string;
}

const NO_COMPOSE_FILE =
  "This is the job that was made from a Compose project. Its Compose file needs other files or was not kept, or your token may not read it. The next `compose up` replaces what you change here.";

const isJson = (source: string) => source.trimStart().startsWith("{");

export async function parseJob({ source, variables }: Texts, namespace: string): Promise<Job> {
  const parsed = isJson(source)
    ? (JSON.parse(source) as Job & { Job?: Job })
    : await put<Job & { Job?: Job }>(api`/v1/jobs/parse?namespace=${namespace}`, {
        JobHCL: source,
        Variables: variables,
      });
  return parsed.Job ?? parsed;
}

/** A file may leave out any part of a job. */
const groupsOf = (job?: Job) => job?.TaskGroups ?? [];
const groupOf = (job: Job | undefined, name: string) => groupsOf(job).find((group) => group.Name === name);

/** The groups whose count is not that of the job's file. Running a project starts the services that are stopped. */
export function scaledGroups(job: Job, written?: Job) {
  return job.TaskGroups.filter(({ Name, Count }) => {
    const inFile = groupOf(written, Name);
    if (!inFile || (Count === 0 && job.Meta?.steppe_compose)) return false;
    return Count !== (inFile.Count ?? inFile.Scaling?.Min ?? 1);
  });
}

/** A version that was registered through the API has no file. The latest file is offered then. */
export async function openJob(name: JobName, form: string): Promise<Opened> {
  const { job, file, version } = await latestFile(name);
  if (!file || form !== "file")
    return { source: JSON.stringify({ Job: job }, null, 2), variables: "", job, written: job, notes: [] };

  const texts = { source: file.Source, variables: variablesOf(file) };
  const written = await parseJob(texts, name.Namespace).catch(() => undefined);
  const notes = scaledGroups(job, written).map(
    ({ Name, Count }) => `The group ${Name} is scaled to ${Count}. That stays unless you change its count here.`,
  );
  if (job.Meta?.steppe_compose) {
    const { Source, Notes } = await openProject(job, file.Source);
    if (!Source) return { ...texts, job, written, notes: [NO_COMPOSE_FILE, ...notes] };
    return { source: Source.Compose, variables: Source.Env, job, written, notes: [...notes, ...Notes] };
  }

  if (version !== job.Version) {
    notes.unshift(
      `The current version has no file of its own. This is the file of version ${version}; the plan shows what running it would change.`,
    );
  }
  return { ...texts, job, written, notes };
}

/** Gives each group whose count the edit has left alone the count that it has now. */
function keepCounts(job: Job, opened: Opened, now: Job): string[] {
  const notes: string[] = [];
  for (const { Name, Count } of scaledGroups(now, opened.written)) {
    const group = groupOf(job, Name);
    if (!group || group.Count !== groupOf(opened.written, Name)?.Count) continue;
    group.Count = Count;
    notes.push(`The group ${Name} stays scaled to ${Count}.`);
  }
  return notes;
}

function convertDraft({ source, variables, project = "", opened }: Draft, namespace: string) {
  const before = opened && isCompose(opened.source) ? { Compose: opened.source, Env: opened.variables } : undefined;
  return convert({ Compose: source, Env: variables }, opened?.job.ID ?? project.trim(), namespace, before);
}

export async function makePlan(draft: Draft, namespace: string, form: string): Promise<Plan> {
  const converted = isCompose(draft.source) ? await convertDraft(draft, namespace) : undefined;
  const { source, variables } = converted ? { source: converted.JobHCL, variables: "" } : draft;
  const job = await parseJob({ source, variables }, namespace);
  job.Namespace ||= namespace;
  job.ID ||= job.Name;
  if (!job.ID) throw new Error("The job has neither an ID nor a Name.");

  const opened = draft.opened && jobPath(draft.opened.job) === jobPath(job) ? draft.opened : undefined;
  const now = opened && (await openJob(job, form).catch(unlessPurged));
  const notes = opened && now ? keepCounts(job, opened, now.job) : [];

  const plan = await put<Plan>(jobPath(job, "/plan"), { Job: job, Diff: true });
  if (opened && !converted && plan.Diff.Type === "None" && source !== opened.source)
    notes.push("The job gets no new version, so this text is not kept.");

  // A project's comments and secrets change without a new version.
  const hasSameTexts = now?.source === opened?.source && now?.variables === opened?.variables;
  const isOvertaken = !!opened && (plan.JobModifyIndex !== opened.job.JobModifyIndex || (!!converted && !hasSameTexts));
  const submission = { Source: source, Format: isJson(source) ? "json" : "hcl2", Variables: variables };
  return { ...plan, job, submission, converted, isOvertaken, notes };
}

function unlessPurged(error: unknown) {
  if (error instanceof ApiError && error.status === 404) return undefined;
  throw error;
}

/** Fails if the job or its secrets have changed since the plan. */
export async function runPlan({ job, submission, converted, Harms, JobModifyIndex }: Plan) {
  const path = await withConsent(jobPath(job), Harms);
  if (converted) await storeProject(converted);
  await registerAt(path, { Job: job, Submission: submission, JobModifyIndex });
}

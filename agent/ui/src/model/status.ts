import type { Condition } from "../api/conditions";
import type { Allocation, JobStatus, Node, TaskState } from "../api/types";
import { groupBy, sum } from "../format";

export type Tone = "good" | "busy" | "warn" | "bad" | "idle";

const WORDS: Record<Tone, string> = {
  good: "running,ready,healthy,successful,done,alive,good,leader,passing,allow,current,stable,served,up",
  busy: "pending,starting,deploying,initializing,leased,draining,staged,rebooting,trial,soaking,in progress,info,updating,behind",
  warn: "degraded,unplaced,blocked,paused,ineligible,needs promotion,unknown,disconnected,restarting,aborting,warning,waiting,restart failed,left behind,locked",
  bad: "failed,failing,lost,down,unhealthy,deployment failed,reverted,bad,unavailable,critical,last run failed,deny,missing,not running,taken,refused,unreachable",
  idle: "",
};
const TONES = new Map(Object.entries(WORDS).flatMap(([tone, words]) => words.split(",").map((w) => [w, tone as Tone])));
export const toneOf = (status: string): Tone => (status && TONES.get(status)) || "idle";
export const needsAttention = (status: string) => toneOf(status) === "bad" || toneOf(status) === "warn";

export const isLive = ({ ClientStatus }: { ClientStatus: string }) =>
  ClientStatus === "running" || ClientStatus === "pending" || ClientStatus === "unknown";

/** Unlike a paused deployment, this needs no attention. */
export const TASK_PAUSED = "task paused";
export const isPaused = (task: TaskState) => task.Paused === "scheduled_pause" || task.Paused === "force_pause";

/** Whether all its tasks have ended well, unasked. The API goes on calling a migration's allocation "running". */
export function hasCompleted({ ClientStatus, DesiredStatus, TaskStates }: Allocation): boolean {
  const tasks = Object.values(TaskStates ?? {});
  const endedWell = tasks.length > 0 && tasks.every((task) => task.State === "dead" && !task.Failed);
  return endedWell && DesiredStatus === "run" && (ClientStatus === "running" || ClientStatus === "complete");
}

export interface JobHealth {
  status: string;
  running: number;
  /** Undefined where the job has no fixed number. */
  wanted?: number;
}

/** The API's own status is "running" for a job that is half down, and "pending" for one that cannot be placed. */
function jobProgress(job: JobStatus): JobHealth {
  const allocs: { ClientStatus: string; JobVersion: number; Count?: number }[] = job.AllocCounts ?? job.Allocs ?? [];
  const total = (some: typeof allocs) => sum(some.map((one) => one.Count ?? 1));
  const count = (status: string, version?: number) =>
    total(allocs.filter((one) => one.ClientStatus === status && (version ?? one.JobVersion) === one.JobVersion));
  const completed = job.CompletedAllocs ?? 0;
  const running = count("running") - completed;
  if (job.Stop) return { status: "stopped", running };
  if (job.GroupCountSum === undefined) return { status: job.Status, running };
  if (job.ChildStatuses) return { status: "on standby", running };
  const starting = count("pending");
  const failed = count("failed", job.Version);
  const wanted = job.Type.startsWith("sys") ? undefined : Math.max(0, job.GroupCountSum - completed);
  const is = (status: string) => ({ status, running, wanted });
  const paused = job.Allocs?.filter((one) => one.HasPausedTask && one.ClientStatus === "running").length ?? 0;
  if (paused === running && running >= (wanted || 1)) return is(TASK_PAUSED);
  if (job.Type.endsWith("batch")) {
    if (job.Status === "dead")
      return { status: failed && count("complete") < (wanted ?? total(allocs)) ? "failed" : "completed", running };
    return is(running ? "running" : starting ? "starting" : failed ? "failing" : "unplaced");
  }
  if (completed > 0 && !wanted && running + starting === 0 && (wanted === 0 || !failed))
    return { status: "completed", running };
  if (job.GroupCountSum === 0 && wanted === 0) return is("scaled to zero");
  const deployment = job.LatestDeployment?.JobVersion === job.Version ? job.LatestDeployment : undefined;
  if (deployment?.Status === "paused") return is("paused");
  if (deployment?.IsActive && !failed && running + starting > 0) {
    return is(deployment.RequiresPromotion ? "needs promotion" : "deploying");
  }
  if (running >= (wanted ?? 1) && !deployment?.IsActive) return is("running");
  if (starting && !failed) return is("starting");
  return is(running ? "degraded" : failed ? "failing" : "unplaced");
}

/** A job's status by the kinds of its conditions. The first that it has counts. */
const CONDITION_WORDS = Object.entries({
  "deployment-failed": "deployment failed",
  "task-failing": "failing",
  "service-down": "down",
  "run-failed": "last run failed",
  "task-waiting": "waiting",
  unplaced: "unplaced",
  "check-failing": "degraded",
  "restart-failed": "restart failed",
});

export function jobHealth(job: JobStatus, conditions: Condition[] = []): JobHealth {
  const progress = jobProgress(job);
  if (job.Stop || progress.status === "failed") return progress;

  const [, status = progress.status] =
    CONDITION_WORDS.find(([kind]) => conditions.some((one) => one.Kind === kind)) ?? [];
  return { ...progress, status };
}

export function withHealth(jobs: JobStatus[], conditions: Condition[] = []): (JobStatus & JobHealth)[] {
  const byJob = groupBy(conditions, (one) => `${one.JobID}@${one.Namespace}`);
  return jobs.map((job) => ({ ...job, ...jobHealth(job, byJob.get(`${job.ID}@${job.Namespace}`)) }));
}

export function nodeStatus(node: Node): string {
  if (node.Status !== "ready") return node.Status;
  return node.Drain ? "draining" : node.SchedulingEligibility === "eligible" ? "ready" : "ineligible";
}

/** `unhealthy` has the allocations whose checks fail. A deployment's verdict says nothing about the present. */
export function allocationStatus(alloc: Allocation, unhealthy: Set<string>): string {
  if (hasCompleted(alloc)) return "completed";
  if (!isLive(alloc)) return alloc.ClientStatus;
  if (alloc.DesiredStatus !== "run") return "stopping";
  if (alloc.ClientStatus === "running" && Object.values(alloc.TaskStates ?? {}).some(isPaused)) return TASK_PAUSED;
  if (Object.values(alloc.TaskStates ?? {}).some((task) => task.State === "pending" && task.Restarts > 0))
    return "restarting";
  return alloc.ClientStatus === "running" && unhealthy.has(alloc.ID) ? "unhealthy" : alloc.ClientStatus;
}

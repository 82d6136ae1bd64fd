import type { Allocation, JobStatus, Node } from "../api/types";

export type Tone = "good" | "busy" | "warn" | "bad" | "idle";

const WORDS: Record<Tone, string> = {
  good: "running,ready,healthy,successful,done,alive,good,leader",
  busy: "pending,starting,deploying,initializing,leased,draining,staged,rebooting,trial,soaking,in progress",
  warn: "degraded,unplaced,blocked,paused,ineligible,needs promotion,unknown,disconnected,restarting,aborting",
  bad: "failed,failing,lost,down,unhealthy,deployment failed,reverted,bad,unavailable",
  idle: "",
};
const TONES = new Map(Object.entries(WORDS).flatMap(([tone, words]) => words.split(",").map((w) => [w, tone as Tone])));
export const toneOf = (status: string): Tone => (status && TONES.get(status)) || "idle";
export const needsAttention = (status: string) => toneOf(status) === "bad" || toneOf(status) === "warn";

export const isLive = ({ ClientStatus }: { ClientStatus: string }) =>
  ClientStatus === "running" || ClientStatus === "pending" || ClientStatus === "unknown";

export interface JobHealth {
  status: string;
  running: number;
  /** Undefined where the job has no fixed number. */
  wanted?: number;
}

/** The API's own status is "running" for a job that is half down, and "pending" for one that cannot be placed. */
export function jobHealth(job: JobStatus): JobHealth {
  const allocs = job.Allocs ?? [];
  const count = (status: string, version?: number) =>
    allocs.filter((one) => one.ClientStatus === status && (version ?? one.JobVersion) === one.JobVersion).length;
  const running = count("running");
  if (job.Stop) return { status: "stopped", running };
  if (job.GroupCountSum === undefined) return { status: job.Status, running };
  if (job.ChildStatuses) return { status: "on standby", running };
  const starting = count("pending");
  const failed = count("failed", job.Version);
  const wanted = job.Type.startsWith("sys") ? undefined : job.GroupCountSum;
  const is = (status: string) => ({ status, running, wanted });
  if (job.Type.endsWith("batch")) {
    if (job.Status === "dead")
      return { status: failed && count("complete") < (wanted ?? allocs.length) ? "failed" : "complete", running };
    return is(running ? "running" : starting ? "starting" : failed ? "failing" : "unplaced");
  }
  if (wanted === 0) return is("scaled to zero");
  const deployment = job.LatestDeployment?.JobVersion === job.Version ? job.LatestDeployment : undefined;
  if (deployment?.Status === "failed") return is("deployment failed");
  if (deployment?.Status === "paused") return is("paused");
  if (deployment?.IsActive && !failed && running + starting > 0) {
    return is(deployment.RequiresPromotion ? "needs promotion" : "deploying");
  }
  if (running >= (wanted ?? 1) && !deployment?.IsActive) return is("running");
  if (starting && !failed) return is("starting");
  return is(running ? "degraded" : failed ? "failing" : "unplaced");
}

export function nodeStatus(node: Node): string {
  if (node.Status !== "ready") return node.Status;
  return node.Drain ? "draining" : node.SchedulingEligibility === "eligible" ? "ready" : "ineligible";
}

export function allocationStatus(alloc: Allocation): string {
  if (!isLive(alloc)) return alloc.ClientStatus;
  if (alloc.DesiredStatus !== "run") return "stopping";
  if (Object.values(alloc.TaskStates ?? {}).some((task) => task.State === "pending" && task.Restarts > 0))
    return "restarting";
  const healthy = alloc.DeploymentStatus?.Healthy;
  return alloc.ClientStatus === "running" && typeof healthy === "boolean"
    ? healthy
      ? "healthy"
      : "unhealthy"
    : alloc.ClientStatus;
}

// Turns the scheduler's counters and a task's events into sentences.
import type { Allocation, Job, Node, PlacementFailure, TaskEvent } from "../api/types";
import { bytes, megahertz, MIB, plural, sum } from "../format";
import { isPaused, nodeStatus } from "./status";

export interface Reason {
  text: string;
  nodes: Node[];
}

function globMatches(pattern: string, text: string): boolean {
  const parts = pattern.split("*").map((part) => part.replace(/\W/g, "\\$&"));
  return new RegExp(`^${parts.join(".*")}$`).test(text);
}

/** The nodes of the job's datacenters and pool. */
export function nodesInReach(job: Job, nodes: Node[]): Node[] {
  const pool = job.NodePool || "default";
  return nodes.filter(
    (node) =>
      (pool === "all" || node.NodePool === pool) &&
      (job.Datacenters ?? ["*"]).some((name) => globMatches(name, node.Datacenter)),
  );
}

function valueOn(node: Node, target: string): string | undefined {
  const [, kind, key = ""] = /^\$\{(attr|meta|node)\.(.*)\}$/.exec(target) ?? [];
  if (!kind) return target;
  if (kind !== "node") return (kind === "attr" ? node.Attributes : node.Meta)?.[key];
  const own: Record<string, string> = {
    "unique.id": node.ID,
    "unique.name": node.Name,
    datacenter: node.Datacenter,
    class: node.NodeClass,
    pool: node.NodePool,
  };
  return own[key];
}

/** Only for the operators that are simple to repeat here; with any other, no node is named. */
function violates(node: Node, constraint: string): boolean {
  const [, left = "", operator, right = ""] = /^(\S+) (\S+) ?(.*)$/.exec(constraint) ?? [];
  if (!node.Meta) return false;
  const value = valueOn(node, left);
  if (operator === "=" || operator === "==" || operator === "is") return value !== valueOn(node, right);
  if (operator === "!=" || operator === "not") return value === valueOn(node, right);
  if (operator === "is_not_set") return value !== undefined;
  return left.startsWith("${") && value === undefined;
}

/** The scheduler reports how many nodes failed each test. Which ones is worked out from `nodes`, as they are now. */
export function placementReasons(job: Job, groupName: string, failure: PlacementFailure, nodes: Node[]): Reason[] {
  const tasks = job.TaskGroups.find((group) => group.Name === groupName)?.Tasks ?? [];
  const reach = nodesInReach(job, nodes);
  const ready = reach.filter((node) => nodeStatus(node) === "ready");
  const some = (count: number, one: string, many: string) => `${plural(count, "node")} ${count === 1 ? one : many}`;
  const reasons: Reason[] = (failure.QuotaExhausted ?? []).map((text) => ({
    text: `the quota is used up: ${text}`,
    nodes: [],
  }));

  for (const [test, count] of Object.entries(failure.ConstraintFiltered ?? {})) {
    let text = `${some(count, "does", "do")} not meet the constraint ${test}`;
    let failing = ready.filter((node) => violates(node, test));
    if (test === "missing drivers") {
      const drivers = [...new Set(tasks.map((task) => task.Driver))];
      text = `${some(count, "has", "have")} no working driver ${drivers.join(" or ")}`;
      failing = ready.filter((node) => drivers.some((name) => !node.Drivers?.[name]?.Healthy));
    } else if (test.startsWith("missing ")) {
      text = `${some(count, "is", "are")} ${test}`;
    }
    reasons.push({ text, nodes: count === ready.length ? ready : failing });
  }

  const named = new Set(reasons.flatMap((reason) => reason.nodes));
  const rest = ready.filter((node) => !named.has(node));
  const asked: Record<string, string> = {
    cpu: `${megahertz(sum(tasks.map((task) => task.Resources?.CPU ?? 0)))} of CPU`,
    memory: `${bytes(sum(tasks.map((task) => task.Resources?.MemoryMB ?? 0)) * MIB)} of memory`,
    disk: "enough disk space",
  };
  for (const [dimension, count] of Object.entries(failure.DimensionExhausted ?? {})) {
    const text = asked[dimension]
      ? `${some(count, "does", "do")} not have ${asked[dimension]} free`
      : `${some(count, "has", "have")} no room (${dimension})`;
    reasons.push({ text, nodes: count === rest.length ? rest : [] });
  }

  if (failure.NodesEvaluated === 0 && reasons.length === 0) {
    const where = `datacenter ${(job.Datacenters ?? ["*"]).join(" or ")} and pool ${job.NodePool || "default"}`;
    reasons.push({ text: `no ready node is in ${where}`, nodes: [] });
  }
  const resting = reach.filter((node) => nodeStatus(node) !== "ready");
  if (resting.length > 0)
    reasons.push({ text: `${some(resting.length, "is", "are")} down, draining or ineligible`, nodes: resting });
  return reasons;
}

function causeIn(event: TaskEvent): string | undefined {
  if (event.Type === "Terminated") {
    if (event.Details?.["oom_killed"] === "true") return "it used more memory than it is allowed, and was killed";
    return event.Signal ? `it was ended by signal ${event.Signal}` : `it exited with code ${event.ExitCode}`;
  }
  const failure = /Fail/.test(event.Type) && event.Type !== "Sibling Task Failed";
  return failure || (event.FailsTask && event.Type !== "Not Restarting")
    ? event.DisplayMessage || event.Type
    : undefined;
}

/** Why a task of the allocation failed or waits for a restart; undefined when none does. */
export function failureOf(alloc: Allocation): { task: string; cause: string } | undefined {
  for (const [task, state] of Object.entries(alloc.TaskStates ?? {})) {
    if (isPaused(state)) continue;
    if (!state.Failed && !(state.State === "pending" && state.Restarts > 0)) continue;
    const events = state.Events ?? [];
    // A task that was killed for a reason also has an exit, which says less.
    const fatal = events.findLast((event) => event.FailsTask && causeIn(event));
    const event = fatal ?? events.findLast(causeIn);
    if (event) return { task, cause: causeIn(event) ?? "" };
  }
}

// Why a job is not placed, or keeps failing.
import { useEffect, useState } from "preact/hooks";
import { api } from "../api/http";
import { useNodes } from "../api/lists";
import { get } from "../api/socket";
import type { Allocation, Job, Node, PlacementFailure } from "../api/types";
import { groupBy, plural } from "../format";
import { failureOf, nodesInReach, placementReasons } from "../model/explain";
import { allocationLink, nodeLink } from "../router";
import { Notice } from "./basics";

const MOST_NAMED = 6;
const MOST_INSPECTED = 100;

function NodeNames({ nodes }: { nodes: { ID: string; Name: string }[] }) {
  return (
    <>
      {nodes.slice(0, MOST_NAMED).map((node, i) => (
        <>
          {i > 0 && ", "}
          <a href={nodeLink(node.ID)}>{node.Name}</a>
        </>
      ))}
      {nodes.length > MOST_NAMED && ` and ${nodes.length - MOST_NAMED} more`}
    </>
  );
}

/** The list of nodes lacks attributes and metadata, so the nodes that a constraint may concern are read one by one. */
function useInspectedNodes(job: Job, inspect: boolean): Node[] {
  const listed = nodesInReach(job, useNodes().data ?? []);
  const [details, setDetails] = useState(new Map<string, Node>());
  const ids = inspect && listed.length <= MOST_INSPECTED ? listed.map((node) => node.ID).join() : "";
  useEffect(() => {
    const abort = new AbortController();
    const inspectAll = async () => {
      const found = new Map<string, Node>();
      for (const id of ids.split(",")) found.set(id, await get<Node>(api`/v1/node/${id}`, abort.signal));
      setDetails(found);
    };
    // Without them the sentence has its numbers, but no names.
    if (ids) inspectAll().catch(() => undefined);
    return () => abort.abort();
  }, [ids]);
  return listed.map((node) => ({
    ...node,
    Attributes: details.get(node.ID)?.Attributes,
    Meta: details.get(node.ID)?.Meta,
  }));
}

export function WhyUnplaced({ job, failures }: { job: Job; failures: Record<string, PlacementFailure> }) {
  const nodes = useInspectedNodes(
    job,
    Object.values(failures).some((failure) => failure.ConstraintFiltered),
  );
  return (
    <>
      {Object.entries(failures).map(([group, failure]) => (
        <Notice key={group} tone="warn">
          <strong>
            {plural(failure.CoalescedFailures + 1, "allocation")} of group “{group}” cannot be placed
          </strong>
          {placementReasons(job, group, failure, nodes).map((reason, i) => (
            <>
              {i === 0 ? ": " : "; "}
              {reason.text}
              {reason.nodes.length > 0 && (
                <>
                  {" "}
                  (<NodeNames nodes={reason.nodes} />)
                </>
              )}
            </>
          ))}
          .
        </Notice>
      ))}
    </>
  );
}

/** One sentence for each task and cause. */
export function WhyFailing({ allocs }: { allocs: Allocation[] }) {
  const failures = allocs
    .flatMap((alloc) => {
      const failure = failureOf(alloc);
      return failure ? [{ alloc, ...failure }] : [];
    })
    .sort((a, b) => b.alloc.ModifyTime - a.alloc.ModifyTime);
  const kinds = [...groupBy(failures, ({ task, cause }) => `${task} ${cause}`).values()].slice(0, 3);
  return (
    <>
      {kinds.map(([latest, ...others]) => {
        if (!latest) return null;
        const nodes = new Map(
          [latest, ...others].map(({ alloc }) => [alloc.NodeID, { ID: alloc.NodeID, Name: alloc.NodeName }]),
        );
        const again = others.length > 0 || !!latest.alloc.TaskStates?.[latest.task]?.Restarts;
        return (
          <Notice tone="bad">
            <strong>
              Task “{latest.task}” {again ? "keeps failing" : "failed"}
            </strong>{" "}
            on <NodeNames nodes={[...nodes.values()]} />: {latest.cause.replace(/\.$/, "")}.{" "}
            <a href={allocationLink(latest.alloc.ID) + api`/logs?task=${latest.task}&type=stderr`}>
              Read its error output
            </a>
          </Notice>
        );
      })}
    </>
  );
}

import { api, put } from "../api/http";
import { useRights } from "../api/session";
import type { Node } from "../api/types";
import { plural } from "../format";
import { forecastDrain } from "../model/drain_forecast";
import { nanosecondsOf } from "../model/duration";
import { Action, forEach, type Values } from "./action";
import { ReplaceDeadNode } from "./nodes/replace_dead_node";

/** The controls that move work off nodes and back. Each acts on those of the nodes that it applies to. */
export function DrainActions({ nodes }: { nodes: Node[] }) {
  const allowed = useRights().has("node:write");
  const draining = nodes.filter((node) => node.Drain);
  const still = nodes.filter((node) => !node.Drain);
  const eligible = still.filter((node) => node.SchedulingEligibility === "eligible");
  const ineligible = still.filter((node) => node.SchedulingEligibility !== "eligible");
  // Only a node that answers can hand over its data.
  const answering = still.filter((node) => node.Status === "ready");
  const dead = nodes.length === 1 ? nodes.find((node) => node.Status === "down") : undefined;
  const named = (some: Node[]) => (some.length === 1 ? some[0]?.Name : plural(some.length, "node"));
  const change = (some: Node[], verb: string, body: object) =>
    forEach(
      some,
      (node) => node.Name,
      (node) => put(api`/v1/node/${node.ID}/${verb}`, body),
    );
  // A deadline would stop the jobs whose volumes have yet to move.
  const drain = ({ deadline = "", system, data }: Values) =>
    change(still, "drain", {
      DrainSpec: { Deadline: data ? 0 : nanosecondsOf(deadline) || -1, IgnoreSystemJobs: !!system },
      Meta: data ? { move_data: "true" } : undefined,
    });
  return (
    <>
      {ineligible.length > 0 && (
        <Action
          label="Make eligible"
          allowed={allowed}
          run={() => change(ineligible, "eligibility", { Eligibility: "eligible" })}
          done="New work can be placed again."
        />
      )}
      {eligible.length > 0 && (
        <Action
          label="Make ineligible"
          allowed={allowed}
          run={() => change(eligible, "eligibility", { Eligibility: "ineligible" })}
          done="No new work will be placed."
        />
      )}
      {draining.length > 0 && (
        <Action
          label="Stop draining"
          allowed={allowed}
          run={() => change(draining, "drain", { DrainSpec: null, MarkEligible: true })}
          done="The drain was stopped."
        />
      )}
      {dead && <ReplaceDeadNode node={dead} />}
      {answering.length > 0 && (
        <Action
          label="Replace"
          allowed={allowed}
          ask={`Replace ${named(answering)}?`}
          forecast={() => forecastDrain(answering, () => true)}
          run={() => change(answering, "drain", { DrainSpec: { Deadline: 0 }, Meta: { move_data: "true" } })}
          done="The volumes are moving. The drain follows."
          text="Volumes and host paths are copied to other nodes while their jobs run. Each job then stops briefly and starts there, and the rest is drained."
        />
      )}
      {still.length > 0 && (
        <Action
          label="Drain"
          kind="danger"
          allowed={allowed}
          ask={`Drain ${named(still)}?`}
          run={drain}
          done="The drain has begun."
          text="Allocations stop here and start on other nodes where they can. No new ones are placed until the node is made eligible."
          forecast={() => forecastDrain(still, ({ data }) => !!data)}
          fields={[
            {
              name: "data",
              label: "Move volumes to other nodes first, as Replace does",
              type: "checkbox",
              when: () => answering.length === still.length,
            },
            {
              name: "deadline",
              label: "Deadline",
              type: "duration",
              value: "1h",
              required: true,
              hint: "What is left then is stopped. 0 stops everything at once.",
              when: ({ data }) => !data,
            },
            { name: "system", label: "Keep system jobs running", type: "checkbox" },
          ]}
        />
      )}
    </>
  );
}

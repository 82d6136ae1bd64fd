// Buttons for those commands in a condition's next step that stop no task and delete no data.
import type { Condition } from "../api/conditions";
import { api, put, remove } from "../api/http";
import { useRights } from "../api/session";
import { get } from "../api/socket";
import type { Node } from "../api/types";
import { jobPath } from "../model/job_actions";
import { Action } from "./action";

interface Step {
  command: string;
  label: string;
  rights: string[];
  /** `operand` is the command's last word. */
  run: (condition: Condition, operand: string) => Promise<unknown>;
}

const ofJob = ({ JobID, Namespace }: Condition, rest: string) => jobPath({ ID: JobID, Namespace }, rest);

async function makeEligible(prefix: string) {
  const [node, ...others] = await get<Node[]>(api`/v1/nodes?prefix=${prefix}`);
  if (!node || others.length > 0) throw new Error(`The id ${prefix} does not name exactly one node.`);
  await put(api`/v1/node/${node.ID}/eligibility`, { Eligibility: "eligible" });
}

const STEPS: Step[] = [
  {
    command: "job eval",
    label: "Try again",
    rights: ["submit-job", "evaluate-job"],
    run: (one) =>
      put(ofJob(one, "/evaluate"), {
        JobID: one.JobID,
        EvalOptions: { ForceReschedule: one.NextStep.includes(" -force-reschedule ") },
      }),
  },
  {
    command: "job restart -cancel",
    label: "Dismiss",
    rights: ["alloc-lifecycle"],
    run: (one) => remove(ofJob(one, "/rolling-restart")),
  },
  {
    command: "node eligibility -enable",
    label: "Make the node eligible",
    rights: ["node:write"],
    run: (_, node) => makeEligible(node),
  },
  {
    command: "container image prune",
    label: "Remove unused images",
    rights: ["node:write"],
    run: (one) => put(api`/v1/client/containers/images/prune?node_id=${one.NodeID}`, {}),
  },
  {
    command: "notify test",
    label: "Send a test message",
    rights: ["operator:write"],
    run: (_, target) => put(api`/v1/notification/${target}/test`),
  },
];

export function NextSteps({ condition }: { condition: Condition }) {
  const held = useRights(condition.Namespace || undefined);
  const commands = condition.NextStep.split("`").filter((_, i) => i % 2);

  return (
    <>
      {STEPS.map(({ command, label, rights, run }) => {
        const operand = commands
          .find((one) => one.startsWith(`steppe ${command}`))
          ?.split(" ")
          .at(-1);
        return (
          operand && (
            <Action label={label} allowed={held.has(...rights)} run={() => run(condition, operand)} done="Done." />
          )
        );
      })}
    </>
  );
}

// What running the editor's text would do, and the button that does it.
import { useRights } from "../../api/session";
import { type Plan, runPlan } from "../../model/job_draft";
import type { Tone } from "../../model/status";
import { go, jobLink } from "../../router";
import { Action } from "../action";
import { Card, Notice } from "../basics";
import { Changes } from "../diff";
import { HarmList } from "../harms";
import { WhyUnplaced } from "../why";

/** The scheduler's words for what happens to allocations. */
const UPDATES: Record<string, string> = {
  create: "to start",
  destroy: "to stop",
  migrate: "to move",
  ignore: "unchanged",
  "in-place update": "to update in place",
  "create/destroy update": "to replace",
};

export const Lines = ({ tone, of = [] }: { tone: Tone; of?: string[] }) =>
  of.length > 0 && (
    <Notice tone={tone}>
      <span class="lines">{of.join("\n")}</span>
    </Notice>
  );

const OVERTAKEN = "Where the plan differs from your own edit, running it undoes that change.";

export function PlanReview({ plan, back, sent }: { plan: Plan; back: () => void; sent: () => void }) {
  const { job, converted, isOvertaken } = plan;
  const allowed = useRights(job.Namespace).has("submit-job", "register-job");
  const run = async () => {
    await runPlan(plan);
    sent();
    go(jobLink(job.ID, job.Namespace));
  };
  const question = isOvertaken ? { ask: `Run it, although ${job.ID} has changed?`, text: OVERTAKEN } : {};
  return (
    <Card
      title={`Plan for ${job.ID} in namespace ${job.Namespace}`}
      actions={
        <>
          <button onClick={back}>Back</button>
          <Action label="Run" kind="primary" allowed={allowed} run={run} {...question} />
        </>
      }
    >
      {isOvertaken && (
        <Notice tone="bad">
          Somebody has changed {job.ID} since you opened it. {OVERTAKEN}
        </Notice>
      )}
      {converted?.exists && <Notice tone="warn">This updates the project {job.ID}.</Notice>}
      {plan.Harms && <HarmList harms={plan.Harms} />}
      <Lines tone="warn" of={converted?.Losses} />
      {plan.FailedTGAllocs ? (
        <>
          <WhyUnplaced job={job} failures={plan.FailedTGAllocs} />
          <Lines tone="warn" of={converted?.Needs} />
        </>
      ) : (
        <Notice tone="good">All allocations can be placed.</Notice>
      )}
      <Lines tone="warn" of={plan.Warnings ? [plan.Warnings.replace(/\d+ warning\(s\):\s*/g, "\n").trim()] : []} />
      <Lines tone="warn" of={converted?.Notes} />
      <Lines tone="idle" of={plan.notes} />
      {plan.Diff.TaskGroups?.filter((group) => group.Updates).map((group) => (
        <p>
          <strong>{group.Name}</strong>:{" "}
          {Object.entries(group.Updates ?? {})
            .map(([what, count]) => `${count} ${UPDATES[what] ?? what}`)
            .join(", ")}
        </p>
      ))}
      {plan.Diff.Type === "Added" ? (
        <details>
          <summary>The new job, with all its defaults</summary>
          <Changes diff={plan.Diff} />
        </details>
      ) : (
        <Changes diff={plan.Diff} />
      )}
    </Card>
  );
}

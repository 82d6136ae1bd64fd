import type { Condition } from "../api/conditions";
import { api } from "../api/http";
import { groupBy, plural } from "../format";
import { toneOf } from "../model/status";
import { allocationLink, jobLink, nodeLink } from "../router";
import { Ago, Notice, Status, Text } from "./basics";
import { Step } from "./next_steps";
import { Sentence } from "./sentence";

const SHOWN_OF_ONE_KIND = 3;
const OF_THE_INGRESS = ["certificate-missing", "certificate-expiring", "name-misdirected"];

/** Without `acts`, as for a prediction, a button is only named. */
export function Advice({ of, acts }: { of: Condition; acts?: boolean }) {
  if (!of.Advice?.length) return <Sentence text={of.NextStep} />;

  const parts = of.Advice.map(({ Text, Command }) => {
    if (!Command) return <Sentence text={Text} />;
    if (Command.Call && !acts) return `“${Command.Call.Label}”`;
    return (
      <Step key={Text} command={Command} text={Text} subject={of.Subject} namespace={of.Namespace} cause={of.Cause} />
    );
  });
  return <>{parts}</>;
}

export function subjectLink({ JobID, Namespace, NodeID, Kind }: Condition): string {
  // A volume without a job has "volume NAME" in place of an id.
  if (JobID && !JobID.startsWith("volume ")) return jobLink(JobID, Namespace);
  if (Namespace) return "storage";
  if (NodeID) return nodeLink(NodeID);
  if (Kind === "backup-failing" || Kind === "backups-paused") return "backups";
  if (Kind === "profile-failed") return "profiles";
  return Kind === "rollout-paused" ? "rollouts" : "servers";
}

/** A failed deployment quotes the condition that caused it, which is then not shown a second time. */
function withoutRepeats(conditions: Condition[]): Condition[] {
  const failed = new Map(
    conditions.filter((one) => one.Kind === "deployment-failed").map((one) => [one.Subject, one.Cause]),
  );
  return conditions.filter(
    (one) => one.Kind === "deployment-failed" || !failed.get(one.Subject)?.endsWith(one.Cause.slice(1)),
  );
}

function ConditionNotice({ condition, named }: { condition: Condition; named?: boolean }) {
  const { Severity, Subject, Cause, Since, Count, AllocID, Task } = condition;
  const output = condition.TaskOutput ?? condition.CheckOutput;
  return (
    <Notice tone={toneOf(Severity)}>
      <div class="condition">
        <strong>
          {named && (
            <>
              <a href={subjectLink(condition)}>{Subject}</a>:{" "}
            </>
          )}
          <Sentence text={Cause} />
        </strong>
        {output && <Text label={`Output for ${Subject}: ${Cause}`}>{output.trimEnd()}</Text>}
        <span class="advice">
          <Advice of={condition} acts />
        </span>
        <span class="row">
          <small>
            {Severity}, began <Ago time={Since} />
            {Count > 1 && `, ${plural(Count, "time")}`}
          </small>
          {AllocID && <a href={allocationLink(AllocID)}>See the allocation</a>}
          {Task && <a href={allocationLink(AllocID) + api`/logs?task=${Task}`}>Read its output</a>}
          {OF_THE_INGRESS.includes(condition.Kind) && <a href="https">See the ingress and its address</a>}
        </span>
      </div>
    </Notice>
  );
}

/** With `named`, each begins with its subject. */
export const Conditions = ({ of, named }: { of: Condition[]; named?: boolean }) => (
  <>
    {withoutRepeats(of).map((one) => (
      <ConditionNotice key={one.ID} condition={one} named={named} />
    ))}
  </>
);

/** Items of a feed. Many conditions of one kind never push out another kind. */
export function ConditionItems({ of }: { of: Condition[] }) {
  return (
    <>
      {[...groupBy(withoutRepeats(of), (one) => one.Kind)].map(([kind, all]) => (
        <>
          {all.slice(0, SHOWN_OF_ONE_KIND).map((one) => (
            <li key={one.ID}>
              <span>
                <a class="name" href={subjectLink(one)}>
                  {one.JobID || one.Subject}
                </a>
                :{" "}
                <span class="dim">
                  <Sentence text={one.Cause} />
                </span>
              </span>
              <Status of={one.Severity} />
            </li>
          ))}
          {all.length > SHOWN_OF_ONE_KIND && (
            <li>
              <a href={api`health?kind=${kind}`}>{all.length - SHOWN_OF_ONE_KIND} more like these</a>
            </li>
          )}
        </>
      ))}
    </>
  );
}

// Buttons for the calls that the servers give with a condition's next step.
import type { AdviceCall, Condition } from "../api/conditions";
import { put } from "../api/http";
import { useRights } from "../api/session";
import { go } from "../router";
import { Action } from "./action";
import { NodeHoldings } from "./node_holdings";

const send = ({ Method, Path, Body }: AdviceCall) => put(Path, Body ? JSON.parse(Body) : undefined, Method);

function StepButton({ call, condition }: { call: AdviceCall; condition: Condition }) {
  const allowed = useRights(condition.Namespace || undefined).has(...call.Capabilities);
  if (call.Question)
    return (
      <Action
        label={call.Label}
        kind="danger"
        allowed={allowed}
        ask={call.Question}
        run={() => send(call)}
        done="Begun."
      />
    );
  if (!call.RemovesNode) return <Action label={call.Label} allowed={allowed} run={() => send(call)} done="Done." />;

  return (
    <Action
      label={call.Label}
      kind="danger"
      allowed={allowed}
      ask={`Remove ${condition.Subject} for good?`}
      text={<NodeHoldings id={call.RemovesNode} />}
      run={() => send(call).then(() => go("clients"))}
      done="The node was removed."
    />
  );
}

export function NextSteps({ condition }: { condition: Condition }) {
  const calls = condition.Advice?.flatMap((part) => part.Command?.Call ?? []) ?? [];
  return (
    <>
      {calls.map((call) => (
        <StepButton key={call.Path} call={call} condition={condition} />
      ))}
    </>
  );
}

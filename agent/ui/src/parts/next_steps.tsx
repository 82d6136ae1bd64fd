// A step that the servers advise: a button for its call, a link to its page, or else its command.
import type { AdviceCall, AdviceCommand } from "../api/conditions";
import { put } from "../api/http";
import { useRights } from "../api/session";
import { Action, type Field, type Values } from "./action";
import "./data/data.css";
import { PlannedAction } from "./data/planned_action";
import { RemoveNode } from "./node_holdings";

interface Props {
  command: AdviceCommand;
  /** The line for a shell. */
  text: string;
  /** What the step is about, such as "node c1". */
  subject: string;
  namespace?: string;
  /** What is wrong, for the dialog. */
  cause?: string;
}

const parsed = (body?: string) => (body ? (JSON.parse(body) as object) : undefined);

/** A field's value becomes a member of the body, and takes the place of {NAME} in the path. */
function send({ Method, Path, Body, Fields }: AdviceCall, values: Values) {
  const path = Path.replace(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(values[name] ?? ""));
  return put(path, Fields ? { ...parsed(Body), ...values } : parsed(Body), Method);
}

const fieldsOf = (call: AdviceCall) =>
  call.Fields?.map(({ Name, Label, Lines }): Field => ({
    name: Name,
    label: Label,
    type: Lines ? "lines" : "text",
    required: true,
  }));

function StepButton({ call, subject, namespace, cause }: Omit<Props, "command" | "text"> & { call: AdviceCall }) {
  const allowed = useRights(namespace || undefined).has(...call.Capabilities);
  const { Label: label, Question: ask, Path: path } = call;
  if (call.RemovesNode)
    return <RemoveNode id={call.RemovesNode} name={subject} allowed={allowed} method={call.Method} path={path} />;
  if (call.Plan && ask) {
    const request = { path, plan: parsed(call.Plan), body: parsed(call.Body) };
    return <PlannedAction label={label} ask={ask} allowed={allowed} request={request} done="Begun." />;
  }

  return (
    <Action
      label={label}
      kind={ask && !call.Fields ? "danger" : undefined}
      allowed={allowed}
      ask={ask || undefined}
      text={cause}
      fields={fieldsOf(call)}
      run={(values) => send(call, values)}
      done="Done."
    />
  );
}

export function Step({ command: { Call, Link }, text, ...about }: Props) {
  if (Link) return <a href={Link.Page}>{Link.Label}</a>;
  if (!Call) return <code>{text}</code>;
  return (
    <span class="step">
      <StepButton call={Call} {...about} />
    </span>
  );
}

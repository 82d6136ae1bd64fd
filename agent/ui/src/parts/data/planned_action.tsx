// An action whose dialog shows the servers' plan, and which the servers run only while that plan holds.
import { useEffect, useMemo, useState } from "preact/hooks";
import { ApiError, messageOf, put, request as send } from "../../api/http";
import { Signal, useSignal } from "../../signal";
import { Action } from "../action";
import "./data.css";

interface Request {
  path: string;
  /** The body that asks for the plan. */
  plan?: object;
  /** The body that carries it out. */
  body?: object;
}

/** A member of both bodies that the user chooses. The first option is the default. */
interface Choice {
  name: string;
  label: string;
  options: { label: string; value: string }[];
}

interface Plan {
  PlanID: string;
  Plan: string[];
  Losses?: string[];
}

/** What the open dialog shows. A change of `round` asks for the plan again. */
interface Dialog {
  shown?: { plan: Plan; chosen: object };
  round: Signal<number>;
}

export const Sentences = ({ of, tone }: { of: string[]; tone?: "bad" | "warn" }) =>
  of.length === 0 ? null : (
    <span class={tone ? `paragraph sentences notice ${tone}` : "paragraph sentences"}>
      {of.map((text) => (
        <span>{text}</span>
      ))}
    </span>
  );

function Preview({ request, choice, dialog }: { request: Request; choice?: Choice; dialog: Dialog }) {
  const [value, choose] = useState(choice?.options[0]?.value);
  const [answer, setAnswer] = useState<{ plan?: Plan; error?: string }>({});
  const round = useSignal(dialog.round);

  useEffect(() => {
    const abort = new AbortController();
    const chosen = choice ? { [choice.name]: value } : {};
    const ask = async () => {
      const response = await send("PUT", request.path, { ...request.plan, ...chosen }, abort.signal);
      const plan = (await response.json()) as Plan;
      if (abort.signal.aborted) return;
      dialog.shown = { plan, chosen };
      setAnswer({ plan });
    };

    setAnswer({});
    ask().catch((error) => abort.signal.aborted || setAnswer({ error: messageOf(error) }));
    return () => {
      abort.abort();
      dialog.shown = undefined;
    };
  }, [request, choice, dialog, value, round]);

  return (
    <>
      {choice && (
        <label class="field">
          <span>{choice.label}</span>
          <select onChange={(event) => choose(event.currentTarget.value)}>
            {choice.options.map((option) => (
              <option value={option.value}>{option.label}</option>
            ))}
          </select>
        </label>
      )}
      <span class="paragraph" aria-live="polite">
        {!answer.plan && !answer.error && "Asking the servers for their plan…"}
        <Sentences of={answer.error ? [answer.error] : []} tone="bad" />
        <Sentences of={answer.plan?.Plan ?? []} />
        <Sentences of={answer.plan?.Losses ?? []} tone="warn" />
      </span>
    </>
  );
}

interface Props {
  label: string;
  ask: string;
  allowed: boolean;
  request: Request;
  choice?: Choice;
  done: string;
}

export function PlannedAction({ request, choice, ...action }: Props) {
  const dialog = useMemo<Dialog>(() => ({ round: new Signal(0) }), []);
  const run = async () => {
    if (!dialog.shown) throw new Error("Nothing was begun, since the servers have given no plan.");
    try {
      await put(request.path, { ...request.body, ...dialog.shown.chosen, Confirmed: dialog.shown.plan.PlanID });
    } catch (error) {
      if (error instanceof ApiError && error.status === 409) dialog.round.set(dialog.round.value + 1);
      throw error;
    }
  };
  return (
    <Action {...action} kind="danger" text={<Preview request={request} choice={choice} dialog={dialog} />} run={run} />
  );
}

// Buttons that change something: the question before, and the result after.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { harmQuestion, messageOf, token } from "../api/http";
import { lapsed, user } from "../api/session";
import { commaList } from "../format";
import { durationOf, isDuration } from "../model/duration";
import { Signal, useSignal } from "../signal";
import { Consequences, type Forecast, useForecast } from "./consequences";
import { HarmDialog } from "./harms";
import { Sentence } from "./sentence";

export interface Field {
  name: string;
  label: string;
  type?: "text" | "number" | "checkbox" | "choices" | "lines" | "duration";
  value?: string | number;
  required?: boolean;
  /** A duration also takes these words. */
  words?: string[];
  options?: string[];
  hint?: string;
  /** In a dialog: whether it is asked for, given the other fields. */
  when?: (values: Values) => boolean;
}
/** By the fields' names. A checkbox is "on" or absent, choices are separated by commas, and a duration has the API's form. */
export type Values = Partial<Record<string, string>>;

interface Props {
  label: string;
  run: (values: Values) => Promise<unknown>;
  allowed?: boolean;
  kind?: "primary" | "danger";
  /** The title of a dialog that opens first. */
  ask?: string;
  text?: ComponentChildren;
  fields?: Field[];
  /** The dialog shows its answer, and runs the action only while that answer holds. */
  forecast?: Forecast;
  done?: string;
}

const question = new Signal<Props | undefined>(undefined);
const toast = new Signal<{ text: string; failed?: boolean } | undefined>(undefined);
user.listen(() => question.set(undefined));
token.listen(() => {
  harmQuestion.value?.answer(false);
  for (const overlay of [toast, harmQuestion]) overlay.set(undefined);
});

/** Returns the function that tells the present user of a result. It tells no later user. */
function announcer() {
  const actor = token.value;
  return (text: string, failed = false) => {
    if (token.value !== actor) return;
    const shown = { text, failed };
    toast.set(shown);
    if (!failed) setTimeout(() => toast.value === shown && toast.set(undefined), 4000);
  };
}

export function Action(props: Props) {
  const { label, run, allowed = true, kind, ask, done } = props;
  const [busy, setBusy] = useState(false);
  const click = async () => {
    if (ask) return question.set(props);
    const announce = announcer();
    setBusy(true);
    try {
      await run({});
      if (done) announce(done);
    } catch (error) {
      announce(`${label} failed: ${messageOf(error)}`, true);
    }
    setBusy(false);
  };
  return (
    <button
      type="button"
      class={kind}
      disabled={!allowed || busy}
      title={allowed ? undefined : "Your token does not allow this"}
      onClick={click}
    >
      {label}
    </button>
  );
}

/** Acts on every item, whatever happens to the others, and then reports those that failed. */
export async function forEach<T>(items: T[], name: (item: T) => string, act: (item: T) => Promise<unknown>) {
  const failures: string[] = [];
  for (const item of items) await act(item).catch((error) => failures.push(`${name(item)}: ${messageOf(error)}`));
  if (failures.length > 0) throw new Error(`${failures.length} of ${items.length} failed.\n${failures.join("\n")}`);
}

function checkDuration(input: HTMLInputElement, words: string[]) {
  const typed = input.value.trim();
  const isValid = typed === "" || words.includes(typed) || isDuration(typed);
  const examples = ["30s", "5m", "8h", "2d", ...words].join(", ");
  input.setCustomValidity(isValid ? "" : `Write a duration with its unit, such as: ${examples}.`);
}

export function Input({ name, label, type = "text", value, required, words = [], options, hint }: Field) {
  const common = { name, required, defaultValue: value?.toString(), spellcheck: false };
  if (type === "checkbox")
    return (
      <label class="check">
        <input type="checkbox" name={name} /> {label}
      </label>
    );
  if (type === "choices") {
    const chosen = commaList(value?.toString());
    return (
      <fieldset class="field choices">
        <legend>{label}</legend>
        {[...new Set([...(options ?? []), ...chosen])].map((option) => (
          <label class="check" key={option}>
            <input type="checkbox" name={name} value={option} defaultChecked={chosen.includes(option)} /> {option}
          </label>
        ))}
        {hint && <small>{hint}</small>}
      </fieldset>
    );
  }
  return (
    <label class="field">
      <span>{label}</span>
      {options ? (
        <select name={name}>
          {options.map((option) => (
            <option>{option}</option>
          ))}
        </select>
      ) : type === "lines" ? (
        <textarea rows={8} {...common} />
      ) : type === "number" ? (
        <input type="number" min={0} {...common} />
      ) : type === "duration" ? (
        <input
          type="text"
          autocomplete="off"
          data-duration
          onInput={(event) => checkDuration(event.currentTarget, words)}
          {...common}
        />
      ) : (
        <input type="text" autocomplete="off" {...common} />
      )}
      {hint && <small>{hint}</small>}
    </label>
  );
}

export function valuesOf(form: HTMLFormElement): Values {
  const data = new FormData(form);
  for (const { name, value } of form.querySelectorAll<HTMLInputElement>("[data-duration]"))
    data.set(name, isDuration(value) ? durationOf(value) : value.trim());
  return Object.fromEntries([...data.keys()].map((name) => [name, (data.getAll(name) as string[]).join(",")]));
}

/** Stays open on an error, so that what was typed is not lost. It is out of sight while its user's token has lapsed. */
function Dialog({ label, run, kind, ask, text, fields, forecast, done }: Props) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [state, setState] = useState<{ busy?: boolean; error?: string }>({});
  const [values, setValues] = useState<Values>({});
  const consequences = useForecast(forecast);
  const hasLapsed = !!useSignal(lapsed);
  useLayoutEffect(() => {
    const form = dialog.current?.querySelector("form");
    if (form) setValues(valuesOf(form));
    if (hasLapsed) dialog.current?.close();
    else dialog.current?.showModal();
  }, [hasLapsed]);
  useLayoutEffect(() => {
    if (state.error) dialog.current?.scrollTo(0, dialog.current.scrollHeight);
  }, [state]);

  const submit = async (form: HTMLFormElement) => {
    const announce = announcer();
    const confirmed = valuesOf(form);
    setState({ busy: true });
    try {
      await consequences.confirm();
      await run(confirmed);
      dialog.current?.close();
      if (done) announce(done);
    } catch (error) {
      if (dialog.current?.open || lapsed.value) setState({ error: messageOf(error) });
      else announce(`${label} failed: ${messageOf(error)}`, true);
    }
  };
  return (
    <dialog ref={dialog} aria-labelledby="question" onClose={() => lapsed.value || question.set(undefined)}>
      <form
        onInput={(event) => setValues(valuesOf(event.currentTarget))}
        onSubmit={(event) => {
          event.preventDefault();
          void submit(event.currentTarget);
        }}
      >
        <h2 id="question">{ask}</h2>
        {text && <p>{text}</p>}
        {fields
          ?.filter((field) => field.when?.(values) ?? true)
          .map((field) => (
            <Input key={field.name} {...field} />
          ))}
        <Consequences of={consequences.list} values={values} />
        {state.error && (
          <div class="notice bad lines" role="alert">
            <Sentence text={state.error} />
          </div>
        )}
        <div class="row end">
          <button type="button" onClick={() => dialog.current?.close()}>
            {state.busy ? "Close" : "Cancel"}
          </button>
          <button class={kind === "danger" ? "primary danger" : "primary"} disabled={state.busy || !consequences.list}>
            {label}
          </button>
        </div>
      </form>
    </dialog>
  );
}

export function Overlays() {
  const asked = useSignal(question);
  const shown = useSignal(toast);
  return (
    <>
      {asked && <Dialog {...asked} />}
      <HarmDialog />
      <div role="status">
        {shown && (
          <div class={`toast notice ${shown.failed ? "bad" : "good"}`}>
            <span class="lines">{shown.text}</span>
            {shown.failed && <button onClick={() => toast.set(undefined)}>Dismiss</button>}
          </div>
        )}
      </div>
    </>
  );
}

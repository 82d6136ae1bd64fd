// What a dialog's action would do, according to the servers.
import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../api/http";
import type { Tone } from "../model/status";
import type { Values } from "./action";
import { Sentence } from "./sentence";

export interface Consequence {
  text: string;
  tone: Tone;
  /** Whether it follows, given the dialog's fields. */
  when?: (values: Values) => boolean;
}
export type Forecast = () => Promise<Consequence[]>;

const MOST_NAMED = 20;
export function someOf(names: string[]): string {
  const more = names.length - MOST_NAMED;
  return names.toSorted().slice(0, MOST_NAMED).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

/** A failed forecast does not forbid the action: a token may act on more than it may read. */
const ask = (forecast: Forecast) =>
  forecast().catch((error): Consequence[] => [
    { tone: "warn", text: `The consequences cannot be listed: ${messageOf(error)}` },
  ]);

const textOf = (list: Consequence[] = []) => JSON.stringify(list.map((one) => one.text).sort());

/** `list` is undefined until the answer has come. `confirm` asks again, and throws if the answer is another one. */
export function useForecast(forecast?: Forecast) {
  const [list, setList] = useState<Consequence[] | undefined>(forecast ? undefined : []);
  useEffect(() => {
    if (forecast) void ask(forecast).then(setList);
  }, [forecast]);

  const confirm = async () => {
    const now = forecast ? await ask(forecast) : [];
    if (textOf(now) === textOf(list)) return;
    setList(now);
    throw new Error("The consequences have changed, and nothing was done. Read them again.");
  };
  return { list, confirm };
}

export function Consequences({ of, values = {} }: { of?: Consequence[]; values?: Values }) {
  if (!of) return <p class="dim loading">Asking the servers…</p>;
  return of
    .filter((one) => one.when?.(values) ?? true)
    .map(({ text, tone }) => (
      <div class={`notice ${tone}`} key={text}>
        <Sentence text={text} />
      </div>
    ));
}

// What was typed into an editor and not yet sent. It outlasts other pages, but not its user or a reload.
import { useMemo } from "preact/hooks";
import { user } from "../api/session";
import { Signal, useSignal } from "../signal";
import { Notice } from "./basics";

const drafts = new Signal(new Map<string, unknown>());
user.listen(() => drafts.set(new Map()));
addEventListener("beforeunload", (event) => drafts.value.size > 0 && event.preventDefault());

export interface Draft<T> {
  typed?: T;
  /** Whether it was typed during an earlier visit of the page. */
  isResumed: boolean;
  keep: (typed: T) => void;
  discard: () => void;
}

/** `name` says what is being edited. */
export function useDraft<T>(name: string): Draft<T> {
  const typed = useSignal(drafts).get(name) as T | undefined;
  const visit = useMemo(() => ({ isResumed: drafts.value.has(name) }), [name]);
  const discard = () => {
    visit.isResumed = false;
    drafts.set(new Map([...drafts.value].filter(([other]) => other !== name)));
  };
  return {
    typed,
    isResumed: visit.isResumed,
    keep: (next) => drafts.set(new Map(drafts.value).set(name, next)),
    discard,
  };
}

export const ResumedDraft = ({ of }: { of: Pick<Draft<unknown>, "isResumed" | "discard"> }) =>
  of.isResumed && (
    <Notice tone="warn">
      This is your unsaved text. <button onClick={of.discard}>Discard it</button>
    </Notice>
  );

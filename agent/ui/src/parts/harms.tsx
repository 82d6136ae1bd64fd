// The harms that the servers see in a write, and the question whether to do them.
import { useLayoutEffect, useRef } from "preact/hooks";
import { type Harm, harmQuestion } from "../api/http";
import { useSignal } from "../signal";

export const HarmList = ({ harms }: { harms: Harm[] }) => (
  <div class="notice bad">
    <ul>
      {harms.map((harm) => (
        <li key={harm.ID}>{harm.Text}</li>
      ))}
    </ul>
  </div>
);

/** Opens above the dialog of the action that has asked. */
export function HarmDialog() {
  const asked = useSignal(harmQuestion);
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    if (!dialog.current?.open) dialog.current?.showModal();
  }, [asked]);
  if (!asked) return null;

  const answer = (agrees: boolean) => {
    harmQuestion.set(undefined);
    asked.answer(agrees);
  };
  return (
    <dialog ref={dialog} aria-labelledby="harm-question" onCancel={() => answer(false)}>
      <form onSubmit={(event) => event.preventDefault()}>
        <h2 id="harm-question">This does harm</h2>
        <HarmList harms={asked.harms} />
        <div class="row end">
          <button type="button" onClick={() => answer(false)}>
            Cancel
          </button>
          <button type="button" class="primary danger" onClick={() => answer(true)}>
            Do it anyway
          </button>
        </div>
      </form>
    </dialog>
  );
}

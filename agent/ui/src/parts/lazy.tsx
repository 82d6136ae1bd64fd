import type { FunctionComponent } from "preact";
import { Signal, useSignal } from "../signal";
import { Empty } from "./basics";

/** A component whose code is fetched when it is first shown. */
export function lazy<P extends object>(load: () => Promise<{ default: FunctionComponent<P> }>): FunctionComponent<P> {
  const state = new Signal<{ Shown?: FunctionComponent<P>; failed?: boolean }>({});
  let loading: Promise<void> | undefined;
  return function Lazy(props) {
    loading ??= load().then(
      (module) => state.set({ Shown: module.default }),
      () => state.set({ failed: true }),
    );
    const { Shown, failed } = useSignal(state);
    if (Shown) return <Shown {...props} />;
    if (!failed) return <p class="empty loading">Loading…</p>;
    return (
      <Empty title="This part of the UI could not be loaded">
        The agent may have been upgraded or be unreachable. <button onClick={() => location.reload()}>Reload</button>
      </Empty>
    );
  };
}

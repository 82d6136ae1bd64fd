import { useLayoutEffect, useState } from "preact/hooks";

/** A value outside the component tree that components can follow. */
export class Signal<T> {
  private readonly listeners = new Set<() => void>();
  constructor(public value: T) {}

  set(value: T) {
    if (Object.is(value, this.value)) return;
    this.value = value;
    for (const listener of [...this.listeners]) listener();
  }

  /** Returns the function that stops listening. */
  listen(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }
}

export function useSignal<T>(signal: Signal<T>): T {
  const [, show] = useState({});
  const seen = signal.value;
  useLayoutEffect(() => {
    if (signal.value !== seen) show({});
    return signal.listen(() => show({}));
  }, [signal, seen]);
  return seen;
}

import { Signal, useSignal } from "./signal";
import { base } from "./site";

export interface PageProps {
  /** The segments of the path after the first. */
  path: string[];
}

const address = new Signal(location.href);
addEventListener("popstate", () => address.set(location.href));

/** `to` is relative to /ui/, as all links of the UI are. */
export function go(to: string, how: "pushState" | "replaceState" = "pushState") {
  history[how](null, "", new URL(to, base));
  address.set(location.href);
  if (how === "pushState") scrollTo(0, 0);
}

addEventListener("click", (event) => {
  const link = (event.target as Element).closest("a");
  if (!link?.href.startsWith(base.href) || link.target || link.hash) return;
  if (event.button !== 0 || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  go(link.href);
});

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

/** The segments of the path below /ui/. A job's "NAME@NAMESPACE" is one segment, even if the name has slashes. */
export function usePath(): string[] {
  const path = new URL(useSignal(address)).pathname.slice(base.pathname.length).split("/").filter(Boolean).map(decode);
  const end = path[0] === "jobs" ? path.findLastIndex((segment) => segment.includes("@")) : -1;
  return end > 1 ? ["jobs", path.slice(1, end + 1).join("/"), ...path.slice(end + 1)] : path;
}

export function setParameter(name: string, value: string) {
  const url = new URL(location.href);
  if (value) url.searchParams.set(name, value);
  else url.searchParams.delete(name);
  go(url.href, "replaceState");
}

/** State that is kept in the address, so that it survives a reload and can be shared. */
export function useParameter(name: string, otherwise = ""): [string, (value: string) => void] {
  const value = new URL(useSignal(address)).searchParams.get(name) ?? otherwise;
  return [value, (next) => setParameter(name, next === otherwise ? "" : next)];
}

/** Slashes stay as they are where they can: some proxies decode %2F, and the agent would then misjudge the page's depth. */
function nameSegments(name: string): string {
  const parts = name.split("/");
  const plain = parts.every((part) => !/^\.{0,2}$/.test(part));
  return (plain ? parts : [name]).map(encodeURIComponent).join("/");
}
export const jobLink = (id: string, namespace: string) => `jobs/${nameSegments(id)}@${namespace}`;
export const serviceLink = (name: string, namespace: string) => `services/${encodeURIComponent(name)}@${namespace}`;
export const nodeLink = (id: string) => `clients/${id}`;
export const allocationLink = (id: string) => `allocations/${id}`;
export const encodePath = (path: string) => path.split("/").map(encodeURIComponent).join("/");
export const variableLink = ({ Path, Namespace }: { Path: string; Namespace: string }) =>
  `variables/var/${nameSegments(Path)}@${Namespace}`;

/** Reads "NAME@NAMESPACE", or "NAME" with the parameter "namespace". */
export function useNamespacedName(segment: string): { ID: string; Namespace: string } {
  const [otherwise] = useParameter("namespace", "default");
  const [, ID = segment, Namespace = otherwise] = /^(.*)@([\w-]+)$/s.exec(segment) ?? [];
  return { ID, Namespace };
}

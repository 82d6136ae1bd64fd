// The lists that several pages follow.
import { ApiError } from "./http";
import { type Live, useLive } from "./live";
import { useRights } from "./session";
import type { JobStatus, Node, Table } from "./types";

export const DENIED = { error: new ApiError(403, "Permission denied") };

/** In a cluster with more allocations, the servers send counts instead of each one. */
const MOST_LISTED = 20000;

interface JobsOverview {
  Jobs: JobStatus[];
  NodeAllocs: Table<number>;
}

function useOverview(): Live<JobsOverview> {
  const path = `/v1/jobs/overview?namespace=*&include_children=true&max_allocs=${MOST_LISTED}`;
  return useLive<JobsOverview>(useRights().anywhere("read-job") ? path : null, { bulk: true });
}

export function useJobs(): Live<JobStatus[]> {
  const rights = useRights();
  const overview = useOverview();
  const onlyLists = rights.anywhere("list-jobs") && !rights.anywhere("read-job");
  const stubs = useLive<JobStatus[]>(onlyLists ? "/v1/jobs?namespace=*" : null, { bulk: true });

  if (rights.anywhere("read-job")) return { data: overview.data?.Jobs, error: overview.error };
  return rights.known && !onlyLists ? DENIED : stubs;
}

/** The number of live allocations by node ID, in a cluster too large to list them. */
export const useNodeAllocs = () => useOverview().data?.NodeAllocs;

export function useNodes(query: "" | "?resources=true" = ""): Live<Node[]> {
  const rights = useRights();
  const allowed = rights.has("node:read");
  const nodes = useLive<Node[]>(allowed ? `/v1/nodes${query}` : null, { bulk: true });
  return rights.known && !allowed ? DENIED : nodes;
}

export interface Namespace {
  Name: string;
  Description: string;
  Quota: string;
  ModifyIndex: number;
}

export const useNamespaces = () => useLive<Namespace[]>("/v1/namespaces");

/** With "default" first. */
export function useNamespaceNames(): string[] {
  const names = useNamespaces().data?.map((space) => space.Name) ?? [];
  return names.sort((a, b) => Number(b === "default") - Number(a === "default"));
}

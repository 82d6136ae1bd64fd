// The lists that several pages follow.
import { ApiError } from "./http";
import { type Live, useLive } from "./live";
import { useRights } from "./session";
import type { JobStatus, Node } from "./types";

export const DENIED = { error: new ApiError(403, "Permission denied") };

export function useJobs(): Live<JobStatus[]> {
  const rights = useRights();
  let path = rights.anywhere("list-jobs") ? "/v1/jobs?namespace=*" : null;
  if (rights.anywhere("read-job")) path = "/v1/jobs/statuses?namespace=*&include_children=true";
  const jobs = useLive<JobStatus[]>(path, { bulk: true });
  return rights.known && !path ? DENIED : jobs;
}

export function useNodes(query: "" | "?resources=true" = ""): Live<Node[]> {
  const rights = useRights();
  const allowed = rights.has("node:read");
  const nodes = useLive<Node[]>(allowed ? `/v1/nodes${query}` : null, { bulk: true });
  return rights.known && !allowed ? DENIED : nodes;
}

export const useNamespaces = () => useLive<{ Name: string; Description: string; Quota: string }[]>("/v1/namespaces");

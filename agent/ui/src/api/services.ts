import { api } from "./http";
import { useLive } from "./live";
import type { JobName, List } from "./types";

export interface Instance {
  ID: string;
  ServiceName: string;
  Namespace: string;
  JobID: string;
  AllocID: string;
  Address: string;
  Port: number;
  Status: string;
  Checks?: { Name: string; Type: string; Status: string; Output: string }[];
}

export const WITH_HEALTH = "&provider=all&health=true";

export const useJobInstances = (job?: JobName) =>
  useLive<List<Instance>>(job ? api`/v1/job/${job.ID}/services?namespace=${job.Namespace}` + WITH_HEALTH : null);

/** The ids of the job's allocations whose checks fail now. */
export function useUnhealthyAllocations(job?: JobName): Set<string> {
  const instances = useJobInstances(job).data ?? [];
  return new Set(instances.filter((one) => one.Status === "critical").map((one) => one.AllocID));
}

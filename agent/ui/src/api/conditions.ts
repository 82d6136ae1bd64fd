// The servers' account of what is wrong. No page judges health by itself.
import { api } from "./http";
import { DENIED } from "./lists";
import { type Live, useLive } from "./live";
import { useRights } from "./session";
import type { JobName } from "./types";

export interface AdviceCall {
  Label: string;
  Method: string;
  Path: string;
  Body: string;
  Capabilities: string[];
  RemovesNode: string;
  Question?: string;
  /** The body that asks for the servers' plan. */
  Plan?: string;
  Fields?: { Name: string; Label: string; Lines: boolean }[];
}

/** A step with neither a call nor a link needs a shell. */
export interface AdviceCommand {
  Call: AdviceCall | null;
  Link?: { Label: string; Page: string };
}

export interface Condition {
  ID: string;
  Kind: string;
  Severity: "info" | "warning" | "critical";
  Subject: string;
  Namespace: string;
  JobID: string;
  NodeID: string;
  Since: string;
  Cause: string;
  NextStep: string;
  /** A stored condition may have only `NextStep`. */
  Advice?: { Text: string; Command: AdviceCommand | null }[];
  Count: number;
  AllocID: string;
  Task: string;
  CheckOutput?: string;
  TaskOutput?: string;
}

interface Account {
  Conditions: Condition[];
  Omitted: number;
}

/** The worst come first. */
export function useConditions(query = "namespace=*"): Live<Account> {
  const rights = useRights();
  const allowed = rights.anywhere("read-job", "host-volume-read") || rights.has("node:read", "operator:read");
  const live = useLive<Account>(allowed ? `/v1/conditions?${query}` : null, { poll: 1500 });
  return rights.known && !allowed ? DENIED : live;
}

export const useJobConditions = (job: JobName) =>
  useConditions(api`namespace=${job.Namespace}&job_id=${job.ID}`).data?.Conditions ?? [];

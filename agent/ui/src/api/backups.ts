// Backups of the cluster's state and of each instance's data.
import { api } from "./http";

export interface Backup {
  ID: string;
  Time: string;
  NodeName: string;
  Bytes: number;
  FormerNamespace?: boolean;
  Partial?: boolean;
  LeftOut?: string[];
}

export interface Repository {
  Path: string;
  Namespace: string;
  JobID: string;
  Instance: string;
  Set?: string;
  SupersededBy?: string;
  HeldInstances?: string[];
  RestoredAt?: string;
  Trial?: { Error: string };
  Latest: Backup | null;
  Error: string;
  CheckedAt: string;
  CheckError: string;
  Restore: { Status: string; Error: string; NodeName: string; FailoverID: string } | null;
  RestoreFailed?: boolean;
  ReadBytes?: number;
  Activity: string;
  Skipped: string;
  NeedsRestore: boolean;
  Backups?: Backup[];
}

export const KEPT = ["Last", "Daily", "Weekly", "Monthly"] as const;

export interface BackupSettings extends Record<`Keep${(typeof KEPT)[number]}`, number> {
  Target: string;
  Endpoint: string;
  Region: string;
  Interval: number;
  /** 0: only on request. */
  VerifyInterval: number;
  Edge?: boolean;
}

export interface BackupStatus {
  Settings: BackupSettings | null;
  ModifyIndex?: number;
  Paused: boolean;
  SecretChange?: string;
  SecretChangeError?: string;
  Repositories: Repository[];
}

export const BACKUP_ROUTE = "/v1/operator/backup";
export const jobBackupsPath = (of: Pick<Repository, "JobID" | "Namespace">, verb = "") =>
  api`/v1/job/${of.JobID}/backups` + verb + api`?namespace=${of.Namespace}`;
export const nameOf = (of: Repository) => of.Set || of.Instance || "Cluster state";

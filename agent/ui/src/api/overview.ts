// A job at a glance. The servers write its sentences, which `steppe status JOB` prints too.
import { api } from "./http";
import { useLive } from "./live";
import type { JobName } from "./types";

export interface JobOverview {
  State: string;
  Detail: string;
  Addresses: { Kind: string; Address: string; Label: string; Problem: string; Host: string; Port: number }[];
  MoreAddresses: number;
  Versions: { Version: number; SubmitTime: string; Origin: string }[];
  Data: { Name: string; NodeID: string; Loss: number | null; Place: string; AtRisk: string; Backup: string }[];
  MoreData: number;
  Secrets: { Namespace: string; Path: string; Missing: boolean }[];
  HasBackups: boolean;
}

export const useJobOverview = ({ ID, Namespace }: JobName) =>
  useLive<JobOverview>(api`/v1/job/${ID}/overview?namespace=${Namespace}`, { poll: 2000 });

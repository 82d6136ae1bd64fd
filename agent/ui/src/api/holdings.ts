// What the servers know of the data on a node.
import { api, type Harm } from "./http";
import { useLive } from "./live";

export interface HeldData {
  Namespace: string;
  Kind: string;
  Name: string;
  /** Also stopped ones. */
  Jobs: string[];
  Role: "current" | "diverged" | "old";
  /** What would be lost with it. */
  Text: string;
}

export interface Holdings {
  Held?: HeldData[];
  RemovalHarms?: Harm[];
  DataWarnings?: string[];
  DowntimeWarnings?: string[];
}

export const holdingsPath = (nodeId: string) => api`/v1/node/${nodeId}/homes`;
export const useHoldings = (nodeId: string | null) => useLive<Holdings>(nodeId && holdingsPath(nodeId), { poll: 5000 });

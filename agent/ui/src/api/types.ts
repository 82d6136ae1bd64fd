// The parts of the API's objects that the UI reads. An empty list or map is often null.
export type List<T> = T[] | null;
export type Table<T> = Record<string, T> | null;

export interface Service {
  Name: string;
  Provider: string;
  PortLabel: string;
  Tags: List<string>;
  Checks: List<{ Name: string; Type: string; Path: string }>;
}
export interface TaskGroup {
  Name: string;
  Count: number;
  Meta?: Table<string>;
  Scaling?: { Min: number | null } | null;
  Volumes?: Table<{ Source: string; ReadOnly: boolean; PerAlloc: boolean }>;
  Networks: List<{ DynamicPorts: List<unknown>; ReservedPorts: List<unknown> }>;
  Services: List<Service>;
  Tasks: {
    Name: string;
    Driver: string;
    Meta?: Table<string>;
    Config: { image?: unknown; mount?: { type?: string; source?: string; readonly?: boolean }[] } | null;
    Actions: List<{ Name: string; Command: string; Args: List<string> }>;
    Services: List<Service>;
    Resources: { CPU: number; MemoryMB: number };
  }[];
}
export interface JobName {
  ID: string;
  Namespace: string;
}
export interface Job extends JobName {
  Name: string;
  Type: string;
  Status: string;
  Stop: boolean;
  Stable: boolean;
  Version: number;
  Priority: number;
  ParentID: string;
  Dispatched: boolean;
  NodePool: string;
  Datacenters: List<string>;
  SubmitTime: number;
  JobModifyIndex: number;
  Meta: Table<string>;
  TaskGroups: TaskGroup[];
  VersionTag?: { Name: string } | null;
  Periodic: { Spec: string; Specs: List<string>; ProhibitOverlap: boolean } | null;
  ParameterizedJob: { Payload: string; MetaRequired: List<string>; MetaOptional: List<string> } | null;
}
/** A row of /v1/jobs/overview. */
export interface JobStatus extends JobName {
  Name: string;
  Type: string;
  Status: string;
  Stop: boolean;
  ParentID: string;
  SubmitTime: number;
  Version?: number;
  /** Absent in a row of /v1/jobs, which a token without read-job gets instead. */
  GroupCountSum?: number;
  ChildStatuses?: List<string>;
  Allocs?: List<{
    ID: string;
    NodeID: string;
    ClientStatus: string;
    JobVersion: number;
    HasPausedTask?: boolean;
    Completed?: boolean;
  }>;
  /** Those that count as running, although their tasks have completed. */
  CompletedAllocs?: number;
  /** In place of Allocs in a large cluster. */
  AllocCounts?: { ClientStatus: string; JobVersion: number; Count: number }[];
  LatestDeployment?: { IsActive: boolean; Status: string; JobVersion: number; RequiresPromotion: boolean } | null;
}
export interface Submission {
  Source: string;
  Format: string;
  Variables: string;
  VariableFlags?: Table<string>;
}
export interface Diff {
  Type: string;
  Name?: string;
  Fields: List<{ Type: string; Name: string; Old: string; New: string; Annotations: List<string> }>;
  Objects: List<Diff>;
  TaskGroups?: List<Diff>;
  Tasks?: List<Diff>;
  Annotations?: List<string>;
  Updates?: Table<number>;
}
export interface PlacementFailure {
  NodesEvaluated: number;
  CoalescedFailures: number;
  ConstraintFiltered: Table<number>;
  DimensionExhausted: Table<number>;
  QuotaExhausted: List<string>;
}
export interface Evaluation {
  ID: string;
  Status: string;
  StatusDescription: string;
  TriggeredBy: string;
  CreateIndex: number;
  CreateTime: number;
  FailedTGAllocs: Table<PlacementFailure>;
}
export interface Deployment {
  ID: string;
  JobVersion: number;
  Status: string;
  StatusDescription: string;
  TaskGroups: Table<{
    Promoted: boolean;
    DesiredCanaries: number;
    DesiredTotal: number;
    PlacedAllocs: number;
    HealthyAllocs: number;
    UnhealthyAllocs: number;
  }>;
}
export interface ContainerImage {
  Name: string;
  Digest: string;
  ID: string;
}

export interface TaskEvent {
  Type: string;
  Time: number;
  DisplayMessage: string;
  FailsTask: boolean;
  ExitCode: number;
  Signal: number;
  Details: Table<string>;
}
export interface TaskState {
  State: string;
  Paused?: string;
  Failed: boolean;
  Restarts: number;
  StartedAt: string | null;
  Events: List<TaskEvent>;
}
export interface Allocation {
  ID: string;
  Name: string;
  Namespace: string;
  JobID: string;
  JobVersion?: number;
  Job?: Job | null;
  TaskGroup: string;
  NodeID: string;
  NodeName: string;
  ClientStatus: string;
  DesiredStatus: string;
  DesiredDescription: string;
  NextAllocation: string;
  PreviousAllocation?: string;
  CreateTime: number;
  ModifyTime: number;
  TaskStates: Table<TaskState>;
  DeploymentStatus: { Healthy: boolean | null; Canary: boolean } | null;
  AllocatedResources?: {
    Tasks: Table<{ Cpu: { CpuShares: number }; Memory: { MemoryMB: number } }>;
    Shared: { DiskMB: number; Ports: List<{ Label: string; Value: number; HostIP: string }> };
  } | null;
}
interface Capacity {
  Cpu: { CpuShares: number };
  Memory: { MemoryMB: number };
  Disk: { DiskMB: number };
}
interface DeviceInstance {
  ID: string;
  HealthDescription: string;
  Locality: { PciBusID: string } | null;
}

export interface Node {
  ID: string;
  Name: string;
  Datacenter: string;
  NodePool: string;
  NodeClass: string;
  Status: string;
  Drain: boolean;
  SchedulingEligibility: string;
  Address?: string;
  Version?: string;
  IneligibleFor?: List<string>;
  Attributes?: Table<string>;
  Meta?: Table<string>;
  Drivers: Table<{ Detected: boolean; Healthy: boolean; HealthDescription: string }>;
  HostVolumes: Table<{ Path: string; ReadOnly: boolean; Namespace?: string }>;
  Events?: List<{ Message: string; Subsystem: string; Timestamp: string }>;
  ReservedResources?: Capacity | null;
  NodeResources?:
    | (Capacity & { Devices: List<{ Vendor: string; Type: string; Name: string; Instances: List<DeviceInstance> }> })
    | null;
}
export interface History {
  Time: number[];
  CPU: number[];
  Memory: number[];
}
export interface Token {
  AccessorID: string;
  SecretID: string;
  Name: string;
  Type: string;
  Policies: List<string>;
  Roles: List<{ Name: string }>;
  CreateTime: string;
  ExpirationTime?: string | null;
}
export interface Rollout {
  ID: string;
  Version: string;
  Status: string;
  StatusDescription: string;
  Aborting: boolean;
  Nodes: Table<number>;
  Hardware: List<{ Name: string; Paused: boolean }>;
  CreateTime: string;
  EndTime: string | null;
}
export interface RolloutNode {
  NodeID: string;
  Name: string;
  Hardware: string;
  State: string;
  Reason: string;
  FromVersion: string;
  FailedStart: string;
  ModifyTime: string | null;
}
export interface Machine {
  NodeID: string;
  Name: string;
  Status: string;
  Hardware: string;
  Report: { Version: string; Arch: string; Slot: string; Trial: boolean } | null;
}
export interface Image {
  Digest: string;
  Version: string;
  Arch: string;
  Kernel: string;
  Size: number;
  PublishTime: string;
}
export interface Admissions {
  Waiting: List<{ Code: string; IDs: List<string>; Hardware: string; Address: string; Since: string }>;
}
export interface Variable {
  Namespace: string;
  Path: string;
  ModifyIndex: number;
  ModifyTime?: number;
  Items?: Table<string>;
  /** The item that `compose up` keeps for each name, until the project's files give a new value. */
  ComposeGiven?: { Name: string; Item: string }[];
}

#pragma once

#include "agent/endpoint/methods_acl.h"
#include "agent/endpoint/methods_addresses.h"
#include "agent/endpoint/methods_apps.h"
#include "agent/endpoint/methods_backups.h"
#include "agent/endpoint/methods_cluster.h"
#include "agent/endpoint/methods_conditions.h"
#include "agent/endpoint/methods_containers.h"
#include "agent/endpoint/methods_content.h"
#include "agent/endpoint/methods_data.h"
#include "agent/endpoint/methods_homes.h"
#include "agent/endpoint/methods_netboot.h"
#include "agent/endpoint/methods_nodes.h"
#include "agent/endpoint/methods_power.h"
#include "agent/endpoint/methods_rollout.h"
#include "agent/endpoint/methods_services.h"
#include "agent/endpoint/methods_standby.h"
#include "agent/endpoint/methods_tenancy.h"
#include "agent/endpoint/methods_volumes.h"

// The authorisation table: one row a method, named as Nomad's RPCs. A method exists only by its row.
//   X(Enumerator, "Name", Kind, Place, Request, Reply, NamespaceSource, CertificateRole, Limits, capabilities: any one suffices...)
// Requests and replies are messages of agent/schema/rpc.proto. Limits: kSmall for identifiers and options, kJob for a job
// with its source, kBulk for what nodes send, kScarce for work that loads the leader or the machine,
// kUpload for pieces of an image and a machine's configuration.
// Search, the event stream and the list of node pools name no capability: their handlers judge each context, topic or pool.
// A row's kind also decides what is recorded of its calls: agent/changes/treatment.h.

// clang-format off
#define STEPPE_ENDPOINT_METHODS(X) \
  X(JobRegister, "Job.Register", kWrite, kLeader, JobRegisterRequest, JobRegisterReply, kJob, kClient, kJob, kRegisterJob, kSubmitJob) \
  X(JobDeregister, "Job.Deregister", kWrite, kLeader, JobDeregisterRequest, JobDeregisterReply, kRequest, kClient, kSmall, kSubmitJob, kPurgeJob, kDeregisterJob) \
  X(JobEvaluate, "Job.Evaluate", kWrite, kLeader, JobEvaluateRequest, JobRegisterReply, kRequest, kClient, kSmall, kEvaluateJob, kSubmitJob) \
  X(JobPlan, "Job.Plan", kWrite, kLeader, JobPlanRequest, JobPlanReply, kJob, kClient, kScarceJob, kPlanJob, kSubmitJob) \
  X(JobValidate, "Job.Validate", kWrite, kLeader, JobValidateRequest, JobValidateReply, kJob, kClient, kJob, kReadJob) \
  X(JobParse, "Job.Parse", kWrite, kHere, JobsParseRequest, SingleJobReply, kRequest, kClient, kJob, kParseJob, kSubmitJob) \
  X(JobGetJob, "Job.GetJob", kRead, kFresh, JobSpecificRequest, SingleJobReply, kRequest, kClient, kSmall, kReadJob) \
  X(JobList, "Job.List", kRead, kFresh, JobListRequest, JobListReply, kRequest, kClient, kSmall, kListJobs) \
  X(JobGetJobVersions, "Job.GetJobVersions", kRead, kFresh, JobVersionsRequest, JobVersionsReply, kRequest, kClient, kSmall, kReadJob) \
  X(JobGetJobSubmission, "Job.GetJobSubmission", kRead, kFresh, JobSubmissionRequest, JobSubmissionReply, kRequest, kClient, kSmall, kReadJob) \
  X(JobAllocations, "Job.Allocations", kRead, kFresh, JobSpecificRequest, JobAllocationsReply, kRequest, kClient, kSmall, kReadJob) \
  X(JobEvaluations, "Job.Evaluations", kRead, kFresh, JobSpecificRequest, JobEvaluationsReply, kRequest, kClient, kSmall, kReadJob) \
  X(JobSummary, "Job.Summary", kRead, kFresh, JobSpecificRequest, JobSummaryReply, kRequest, kClient, kSmall, kReadJob) \
  X(JobDeployments, "Job.Deployments", kRead, kFresh, JobSpecificRequest, DeploymentListReply, kRequest, kClient, kSmall, kReadJob) \
  X(JobLatestDeployment, "Job.LatestDeployment", kRead, kFresh, JobSpecificRequest, SingleDeploymentReply, kRequest, kClient, kSmall, kReadJob) \
  X(JobRevert, "Job.Revert", kWrite, kLeader, JobRevertRequest, JobRegisterReply, kRequest, kClient, kSmall, kRevertJob, kSubmitJob) \
  X(JobStable, "Job.Stable", kWrite, kLeader, JobStabilityRequest, JobStabilityReply, kRequest, kClient, kSmall, kStableJob, kSubmitJob) \
  X(PeriodicForce, "Periodic.Force", kWrite, kLeader, PeriodicForceRequest, PeriodicForceReply, kRequest, kClient, kSmall, kDispatchJob, kSubmitJob, kForcePeriodicJob) \
  X(NodeRegister, "Node.Register", kWrite, kLeader, NodeRegisterRequest, NodeUpdateReply, kNone, kClient, kBulk, kNodeSelf) \
  X(NodeUpdateStatus, "Node.UpdateStatus", kWrite, kLeader, NodeUpdateStatusRequest, NodeUpdateReply, kNone, kClient, kSmall, kNodeSelf) \
  X(NodeUpdateAlloc, "Node.UpdateAlloc", kWrite, kLeader, AllocUpdateRequest, GenericReply, kNone, kClient, kBulk, kNodeSelf) \
  X(NodeGetClientAllocs, "Node.GetClientAllocs", kRead, kFresh, NodeSpecificRequest, NodeClientAllocsReply, kNone, kClient, kSmall, kNodeSelf) \
  X(NodeDeregister, "Node.Deregister", kWrite, kLeader, NodeDeregisterRequest, NodeUpdateReply, kNone, kClient, kSmall, kNodeWrite) \
  X(NodeEvaluate, "Node.Evaluate", kWrite, kLeader, NodeEvaluateRequest, NodeUpdateReply, kNone, kClient, kSmall, kNodeWrite) \
  X(NodeUpdateDrain, "Node.UpdateDrain", kWrite, kLeader, NodeUpdateDrainRequest, NodeDrainReply, kNone, kClient, kSmall, kNodeWrite) \
  X(NodeUpdateEligibility, "Node.UpdateEligibility", kWrite, kLeader, NodeUpdateEligibilityRequest, NodeUpdateReply, kNone, kClient, kSmall, kNodeWrite) \
  X(NodeGetNode, "Node.GetNode", kRead, kFresh, NodeSpecificRequest, SingleNodeReply, kNone, kClient, kSmall, kNodeRead, kNodeSelf) \
  X(NodeList, "Node.List", kRead, kFresh, NodeListRequest, NodeListReply, kNone, kClient, kSmall, kNodeRead) \
  X(NodeGetAllocs, "Node.GetAllocs", kRead, kFresh, NodeSpecificRequest, NodeAllocsReply, kNone, kClient, kSmall, kNodeRead) \
  X(AllocList, "Alloc.List", kRead, kFresh, AllocListRequest, AllocListReply, kRequest, kClient, kSmall, kReadJob) \
  X(AllocGetAlloc, "Alloc.GetAlloc", kRead, kFresh, AllocSpecificRequest, SingleAllocReply, kObject, kClient, kSmall, kReadJob) \
  X(AllocGetAllocs, "Alloc.GetAllocs", kRead, kFresh, AllocsGetRequest, AllocsGetReply, kNone, kClient, kBulk, kNodeSelf) \
  X(AllocStop, "Alloc.Stop", kWrite, kLeader, AllocStopRequest, AllocStopReply, kObject, kClient, kSmall, kAllocLifecycle) \
  X(EvalGetEval, "Eval.GetEval", kRead, kFresh, EvalSpecificRequest, SingleEvalReply, kObject, kClient, kSmall, kReadJob) \
  X(EvalList, "Eval.List", kRead, kFresh, EvalListRequest, EvalListReply, kRequest, kClient, kSmall, kReadJob) \
  X(EvalCount, "Eval.Count", kRead, kFresh, EvalListRequest, EvalCountReply, kRequest, kClient, kSmall, kReadJob) \
  X(EvalAllocations, "Eval.Allocations", kRead, kFresh, EvalSpecificRequest, EvalAllocationsReply, kObject, kClient, kSmall, kReadJob) \
  X(EvalDelete, "Eval.Delete", kWrite, kLeader, EvalDeleteRequest, EvalDeleteReply, kNone, kClient, kJob, kManagement) \
  X(DeploymentList, "Deployment.List", kRead, kFresh, DeploymentListRequest, DeploymentListReply, kRequest, kClient, kSmall, kReadJob) \
  X(DeploymentGetDeployment, "Deployment.GetDeployment", kRead, kFresh, DeploymentSpecificRequest, SingleDeploymentReply, kObject, kClient, kSmall, kReadJob) \
  X(DeploymentAllocations, "Deployment.Allocations", kRead, kFresh, DeploymentSpecificRequest, DeploymentAllocationsReply, kObject, kClient, kSmall, kReadJob) \
  X(DeploymentPromote, "Deployment.Promote", kWrite, kLeader, DeploymentPromoteRequest, DeploymentUpdateReply, kObject, kClient, kSmall, kPromoteDeployment, kSubmitJob) \
  X(DeploymentPause, "Deployment.Pause", kWrite, kLeader, DeploymentPauseRequest, DeploymentUpdateReply, kObject, kClient, kSmall, kPauseDeployment, kSubmitJob) \
  X(DeploymentFail, "Deployment.Fail", kWrite, kLeader, DeploymentFailRequest, DeploymentUpdateReply, kObject, kClient, kSmall, kFailDeployment, kSubmitJob) \
  X(DeploymentSetAllocHealth, "Deployment.SetAllocHealth", kWrite, kLeader, DeploymentAllocHealthRequest, DeploymentUpdateReply, kObject, kClient, kSmall, kSetAllocHealthDeployment, kSubmitJob) \
  X(StatusLeader, "Status.Leader", kRead, kServer, EmptyRequest, StatusLeaderReply, kNone, kAnyone, kSmall) \
  X(StatusPeers, "Status.Peers", kRead, kServer, EmptyRequest, StatusPeersReply, kNone, kAnyone, kSmall) \
  X(StatusPing, "Status.Ping", kRead, kPeer, EmptyRequest, StatusPingReply, kNone, kAnyone, kSmall) \
  X(StatusTime, "Status.Time", kRead, kLeader, EmptyRequest, ClusterTimeReply, kNone, kClient, kSmall) \
  X(StatusMembers, "Status.Members", kRead, kServer, EmptyRequest, ServerMembersReply, kNone, kClient, kSmall, kNodeRead) \
  X(ServerLook, "Server.Look", kRead, kPeer, ServerLookRequest, ServerLookReply, kNone, kServer, kSmall, kAgentRead) \
  X(ServerFound, "Server.Found", kWrite, kPeer, ServerFoundRequest, ServerFoundReply, kNone, kServer, kSmall, kAgentWrite) \
  X(ServerJoin, "Server.Join", kWrite, kLeader, ServerJoinRequest, ServerJoinReply, kNone, kServer, kSmall, kOperatorWrite) \
  X(ServerBarrier, "Server.Barrier", kRead, kPeer, EmptyRequest, ServerBarrierReply, kNone, kServer, kSmall, kAgentRead) \
  X(ServerJoinOthers, "Server.JoinOthers", kWrite, kHere, ServerJoinOthersRequest, ServerJoinOthersReply, kNone, kServer, kSmall, kAgentWrite) \
  X(ServerForceLeave, "Server.ForceLeave", kWrite, kLeader, ServerForceLeaveRequest, GenericReply, kNone, kClient, kSmall, kAgentWrite) \
  X(ServerHearing, "Server.Hearing", kRead, kPeer, ServerHearingRequest, ServerHearingReply, kNone, kServer, kSmall, kAgentRead) \
  X(GossipExchange, "Gossip.Exchange", kWrite, kPeer, GossipExchangeRequest, GossipExchangeReply, kNone, kOtherRegion, kJob, kAgentWrite) \
  X(GossipForget, "Gossip.Forget", kWrite, kPeer, ServerForceLeaveRequest, GenericReply, kNone, kOtherRegion, kSmall, kAgentWrite) \
  X(GossipKeyOrder, "Gossip.KeyOrder", kWrite, kPeer, GossipKeyOrder, GossipKeyList, kNone, kOtherRegion, kSmall, kAgentWrite) \
  X(GossipKeyWatch, "Gossip.KeyWatch", kRead, kPeer, GossipKeyWatch, GossipKeyList, kNone, kServer, kSmall, kAgentWrite) \
  X(AgentKeyringList, "Agent.KeyringList", kWrite, kServer, AgentKeyringRequest, AgentKeyringReply, kNone, kServer, kScarce, kAgentWrite) \
  X(AgentKeyringInstall, "Agent.KeyringInstall", kWrite, kServer, AgentKeyringRequest, AgentKeyringReply, kNone, kServer, kScarce, kAgentWrite) \
  X(AgentKeyringUse, "Agent.KeyringUse", kWrite, kServer, AgentKeyringRequest, AgentKeyringReply, kNone, kServer, kScarce, kAgentWrite) \
  X(AgentKeyringRemove, "Agent.KeyringRemove", kWrite, kServer, AgentKeyringRequest, AgentKeyringReply, kNone, kServer, kScarce, kAgentWrite) \
  X(KeyringList, "Keyring.List", kRead, kFresh, EmptyRequest, KeyringListReply, kNone, kClient, kSmall, kKeyringRead) \
  X(KeyringRotate, "Keyring.Rotate", kWrite, kLeader, KeyringRotateRequest, KeyringRotateReply, kNone, kClient, kSmall, kKeyringRotate) \
  X(KeyringDelete, "Keyring.Delete", kWrite, kLeader, KeyringDeleteRequest, GenericReply, kNone, kClient, kSmall, kKeyringDelete) \
  X(ServerFetchKeyring, "Server.FetchKeyring", kRead, kPeer, KeyringFetchRequest, KeyringFetchReply, kNone, kServer, kSmall, kManagement) \
  X(ServerKeepKeyring, "Server.KeepKeyring", kWrite, kPeer, KeyringKeepRequest, GenericReply, kNone, kServer, kSmall, kManagement) \
  X(KeyringRecover, "Keyring.Recover", kWrite, kLeader, KeyringKeepRequest, GenericReply, kNone, kClient, kSmall, kManagement) \
  X(ACLCreateClientIntroductionToken, "ACL.CreateClientIntroductionToken", kWrite, kLeader, ClientIntroductionRequest, ClientIntroductionReply, kNone, kServer, kSmall, kNodeWrite) \
  X(OperatorRaftGetConfiguration, "Operator.RaftGetConfiguration", kRead, kLeader, EmptyRequest, RaftConfigurationReply, kNone, kClient, kSmall, kManagement) \
  X(OperatorClusterFinalize, "Operator.ClusterFinalize", kWrite, kLeader, ClusterFinalizeRequest, GenericReply, kNone, kClient, kSmall, kManagement) \
  X(OperatorRaftRemovePeerByID, "Operator.RaftRemovePeerByID", kWrite, kLeader, RaftPeerRequest, GenericReply, kNone, kClient, kSmall, kManagement) \
  X(OperatorTransferLeadershipToPeer, "Operator.TransferLeadershipToPeer", kWrite, kLeader, RaftPeerRequest, RaftTransferReply, kNone, kClient, kSmall, kManagement) \
  X(OperatorServerHealth, "Operator.ServerHealth", kRead, kLeader, EmptyRequest, AgentReply, kNone, kClient, kSmall, kOperatorRead) \
  X(OperatorAutopilotGetConfiguration, "Operator.AutopilotGetConfiguration", kRead, kFresh, EmptyRequest, AutopilotConfiguration, kNone, kClient, kSmall, kOperatorRead) \
  X(OperatorAutopilotSetConfiguration, "Operator.AutopilotSetConfiguration", kWrite, kLeader, AutopilotSetRequest, AutopilotSetReply, kNone, kClient, kSmall, kOperatorWrite) \
  X(OperatorSnapshotSave, "Operator.SnapshotSave", kStream, kLeader, SnapshotSaveRequest, StreamReply, kNone, kClient, kScarce, kOperatorWrite, kSnapshotSave) \
  X(OperatorSnapshotRestore, "Operator.SnapshotRestore", kStream, kLeader, SnapshotRestoreRequest, StreamReply, kNone, kClient, kScarce, kManagement) \
  X(RegionList, "Region.List", kRead, kServer, EmptyRequest, RegionListReply, kNone, kAnyone, kSmall) \
  X(SystemGarbageCollect, "System.GarbageCollect", kWrite, kLeader, SystemRequest, GenericReply, kNone, kClient, kScarce, kManagement) \
  X(SystemReconcileJobSummaries, "System.ReconcileJobSummaries", kWrite, kLeader, SystemRequest, GenericReply, kNone, kClient, kScarce, kManagement) \
  X(OperatorSchedulerGetConfiguration, "Operator.SchedulerGetConfiguration", kRead, kFresh, EmptyRequest, SchedulerConfigurationReply, kNone, kClient, kSmall, kOperatorRead) \
  X(OperatorSchedulerSetConfiguration, "Operator.SchedulerSetConfiguration", kWrite, kLeader, SchedulerSetConfigurationRequest, SchedulerSetConfigurationReply, kNone, kClient, kSmall, kOperatorWrite) \
  X(AllocationsRestart, "Allocations.Restart", kWrite, kNode, AllocRestartRequest, GenericReply, kObject, kClient, kSmall, kAllocLifecycle) \
  X(AllocationsSignal, "Allocations.Signal", kWrite, kNode, AllocSignalRequest, GenericReply, kObject, kClient, kSmall, kAllocLifecycle) \
  X(AllocationsSetPauseState, "Allocations.SetPauseState", kWrite, kNode, AllocPauseRequest, GenericReply, kObject, kClient, kSmall, kSubmitJob) \
  X(AllocationsGetPauseState, "Allocations.GetPauseState", kRead, kNode, AllocStatsRequest, AllocPauseStateReply, kObject, kClient, kSmall, kReadJob) \
  X(AllocationsStats, "Allocations.Stats", kRead, kNode, AllocStatsRequest, AllocStatsReply, kObject, kClient, kSmall, kReadJob) \
  X(AllocationsGarbageCollect, "Allocations.GarbageCollect", kWrite, kNode, AllocGarbageCollectRequest, GenericReply, kObject, kClient, kSmall, kSubmitJob, kGcAllocation) \
  X(AllocationsGarbageCollectAll, "Allocations.GarbageCollectAll", kWrite, kNode, ClientGarbageCollectRequest, GenericReply, kNone, kClient, kSmall, kNodeWrite) \
  X(AllocationsExec, "Allocations.Exec", kStream, kNode, AllocExecRequest, StreamReply, kObject, kClient, kSmall, kAllocExec) \
  X(NodeMetaRead, "NodeMeta.Read", kRead, kNode, NodeMetaRequest, NodeMetaReply, kNone, kClient, kSmall, kNodeRead) \
  X(NodeMetaApply, "NodeMeta.Apply", kWrite, kNode, NodeMetaApplyRequest, NodeMetaReply, kNone, kClient, kSmall, kNodeWrite) \
  X(NodeIdentityGet, "NodeIdentity.Get", kRead, kNode, NodeIdentityGetRequest, NodeIdentityGetReply, kNone, kClient, kSmall, kNodeRead) \
  X(NodeIdentityRenew, "NodeIdentity.Renew", kWrite, kNode, NodeIdentityRenewRequest, NodeIdentityRenewReply, kNone, kClient, kSmall, kNodeWrite) \
  X(AllocationsHistory, "Allocations.History", kRead, kNode, AllocStatsRequest, AgentReply, kObject, kClient, kSmall, kReadJob) \
  X(ClientStatsHistory, "ClientStats.History", kRead, kNode, ClientStatsRequest, AgentReply, kNone, kClient, kSmall, kNodeRead) \
  X(ClientStatsStats, "ClientStats.Stats", kRead, kNode, ClientStatsRequest, ClientStatsReply, kNone, kClient, kSmall, kNodeRead) \
  X(FileSystemList, "FileSystem.List", kRead, kNode, FsListRequest, FsListReply, kObject, kClient, kSmall, kReadFs) \
  X(FileSystemStat, "FileSystem.Stat", kRead, kNode, FsStatRequest, FsStatReply, kObject, kClient, kSmall, kReadFs) \
  X(FileSystemReadAt, "FileSystem.ReadAt", kStream, kNode, FsReadRequest, StreamReply, kObject, kClient, kSmall, kReadFs) \
  X(FileSystemStream, "FileSystem.Stream", kStream, kNode, FsReadRequest, StreamReply, kObject, kClient, kSmall, kReadFs) \
  X(FileSystemLogs, "FileSystem.Logs", kStream, kNode, FsLogsRequest, StreamReply, kObject, kClient, kSmall, kReadLogs, kReadFs) \
  X(AgentSelf, "Agent.Self", kRead, kHere, AgentRequest, AgentReply, kNone, kClient, kSmall, kAgentRead) \
  X(AgentHealth, "Agent.Health", kRead, kHere, AgentRequest, AgentReply, kNone, kAnyone, kSmall) \
  X(AgentMetrics, "Agent.Metrics", kRead, kHere, AgentRequest, AgentReply, kNone, kAnyone, kSmall) \
  X(JobStatuses, "Job.Statuses", kRead, kLeader, JobStatusesRequest, JobStatusesReply, kRequest, kClient, kSmall, kReadJob) \
  X(JobDispatch, "Job.Dispatch", kWrite, kLeader, JobDispatchRequest, JobDispatchReply, kRequest, kClient, kSmall, kDispatchJob) \
  X(JobScale, "Job.Scale", kWrite, kLeader, JobScaleRequest, JobRegisterReply, kRequest, kClient, kSmall, kScaleJob, kSubmitJob) \
  X(JobScaleStatus, "Job.ScaleStatus", kRead, kLeader, JobSpecificRequest, JobScaleStatusReply, kRequest, kClient, kSmall, kReadJob, kReadJobScaling) \
  X(JobGetActions, "Job.GetActions", kRead, kLeader, JobSpecificRequest, JobActionsReply, kRequest, kClient, kSmall, kReadJob) \
  X(JobTagVersion, "Job.TagVersion", kWrite, kLeader, JobTagRequest, JobTagReply, kRequest, kClient, kSmall, kSubmitJob, kTagJobVersion) \
  X(JobUntagVersion, "Job.UntagVersion", kWrite, kLeader, JobTagRequest, JobTagReply, kRequest, kClient, kSmall, kSubmitJob, kTagJobVersion) \
  X(ScalingListPolicies, "Scaling.ListPolicies", kRead, kLeader, ScalingPolicyListRequest, ScalingPolicyListReply, kRequest, kClient, kSmall, kListScalingPolicies, kReadJob) \
  X(ScalingGetPolicy, "Scaling.GetPolicy", kRead, kLeader, ScalingPolicySpecificRequest, SingleScalingPolicyReply, kRequest, kClient, kSmall, kReadScalingPolicy, kReadJob) \
  X(SearchPrefixSearch, "Search.PrefixSearch", kRead, kLeader, SearchRequest, SearchReply, kRequest, kClient, kSmall) \
  X(SearchFuzzySearch, "Search.FuzzySearch", kRead, kLeader, FuzzySearchRequest, FuzzySearchReply, kRequest, kClient, kSmall) \
  X(EventStream, "Event.Stream", kStream, kServer, EventStreamRequest, StreamReply, kRequest, kClient, kSmall) \
  X(NodePoolList, "NodePool.List", kRead, kLeader, NodePoolRequest, NodePoolListReply, kNone, kClient, kSmall) \
  X(NodePoolGetNodePool, "NodePool.GetNodePool", kRead, kLeader, NodePoolRequest, SingleNodePoolReply, kNone, kClient, kSmall, kNodePoolRead) \
  X(NodePoolListNodes, "NodePool.ListNodes", kRead, kLeader, NodePoolRequest, NodeListReply, kNone, kClient, kSmall, kNodeRead) \
  X(NodePoolListJobs, "NodePool.ListJobs", kRead, kLeader, NodePoolRequest, JobListReply, kNone, kClient, kSmall, kNodePoolRead) \
  X(NodePoolUpsertNodePools, "NodePool.UpsertNodePools", kWrite, kLeader, NodePoolUpsertRequest, GenericReply, kNone, kClient, kSmall, kNodePoolWrite) \
  X(NodePoolDeleteNodePools, "NodePool.DeleteNodePools", kWrite, kLeader, NodePoolDeleteRequest, GenericReply, kNone, kClient, kSmall, kNodePoolDelete) \
  X(AgentSchedulers, "Agent.Schedulers", kRead, kHere, AgentRequest, SchedulerWorkersReply, kNone, kClient, kSmall, kAgentRead) \
  X(AgentSchedulersConfig, "Agent.SchedulersConfig", kRead, kHere, AgentRequest, SchedulerWorkersConfigReply, kNone, kClient, kSmall, kAgentRead) \
  X(AgentSetSchedulersConfig, "Agent.SetSchedulersConfig", kWrite, kHere, SchedulerWorkersConfigRequest, SchedulerWorkersConfigReply, kNone, kClient, kSmall, kAgentWrite) \
  X(AgentHost, "Agent.Host", kRead, kHere, AgentRequest, AgentReply, kNone, kClient, kScarce, kAgentRead) \
  X(AgentMonitor, "Agent.Monitor", kStream, kHere, MonitorRequest, StreamReply, kNone, kClient, kScarce, kAgentRead) \
  X(MachineInfo, "Machine.Info", kRead, kNode, MachineRequest, MachineInfoReply, kNone, kClient, kSmall, kAgentRead) \
  X(MachineDmesg, "Machine.Dmesg", kRead, kNode, MachineRequest, MachineDmesgReply, kNone, kClient, kScarce, kAgentRead) \
  X(MachineLogs, "Machine.Logs", kRead, kNode, MachineRequest, MachineLogsReply, kNone, kClient, kScarce, kAgentRead) \
  X(MachineServices, "Machine.Services", kRead, kNode, MachineRequest, MachineServicesReply, kNone, kClient, kScarce, kAgentRead) \
  X(MachineDisks, "Machine.Disks", kRead, kNode, MachineRequest, MachineDisksReply, kNone, kClient, kScarce, kAgentRead) \
  X(MachineMounts, "Machine.Mounts", kRead, kNode, MachineRequest, MachineMountsReply, kNone, kClient, kScarce, kAgentRead) \
  X(MachineProcesses, "Machine.Processes", kRead, kNode, MachineRequest, MachineProcessesReply, kNone, kClient, kScarce, kAgentRead) \
  X(MachineTime, "Machine.Time", kRead, kNode, MachineRequest, MachineTimeReply, kNone, kClient, kSmall, kAgentRead) \
  X(MachineSetTime, "Machine.SetTime", kWrite, kNode, MachineSetTimeRequest, MachineTimeReply, kNone, kClient, kScarce, kAgentWrite) \
  X(MachineDebug, "Machine.Debug", kStream, kNode, MachineDebugRequest, StreamReply, kNone, kClient, kScarce, kManagement) \
  X(MachineSlots, "Machine.Slots", kRead, kNode, MachineRequest, MachineSlotsReply, kNone, kClient, kScarce, kAgentRead) \
  X(MachineReboot, "Machine.Reboot", kWrite, kNode, MachineEndRequest, MachineEndReply, kNone, kClient, kScarce, kAgentWrite) \
  X(MachinePoweroff, "Machine.Poweroff", kWrite, kNode, MachineEndRequest, MachineEndReply, kNone, kClient, kScarce, kAgentWrite) \
  X(MachineUpload, "Machine.Upload", kWrite, kNode, MachineUploadRequest, MachineUploadReply, kNone, kClient, kUpload, kAgentWrite) \
  X(MachineStage, "Machine.Stage", kWrite, kNode, MachineSlotsChangeRequest, MachineSlotsChangeReply, kNone, kClient, kScarce, kAgentWrite) \
  X(MachineTry, "Machine.Try", kWrite, kNode, MachineSlotsChangeRequest, MachineSlotsChangeReply, kNone, kClient, kScarce, kAgentWrite) \
  X(MachineBless, "Machine.Bless", kWrite, kNode, MachineSlotsChangeRequest, MachineSlotsChangeReply, kNone, kClient, kScarce, kAgentWrite) \
  X(MachineRevert, "Machine.Revert", kWrite, kNode, MachineSlotsChangeRequest, MachineSlotsChangeReply, kNone, kClient, kScarce, kAgentWrite) \
  X(MachineForgive, "Machine.Forgive", kWrite, kNode, MachineSlotsChangeRequest, MachineSlotsChangeReply, kNone, kClient, kScarce, kAgentWrite) \
  X(MachineKexec, "Machine.Kexec", kWrite, kNode, MachineEndRequest, MachineEndReply, kNone, kClient, kScarce, kAgentWrite) \
  X(MachineInstall, "Machine.Install", kWrite, kNode, MachineInstallRequest, MachineSlotsChangeReply, kNone, kClient, kScarce, kManagement) \
  X(MachineWipe, "Machine.Wipe", kWrite, kNode, MachineWipeRequest, MachineSlotsChangeReply, kNone, kClient, kScarce, kManagement) \
  X(MachineRepair, "Machine.Repair", kWrite, kNode, MachineEndRequest, MachineEndReply, kNone, kClient, kScarce, kManagement) \
  X(MachineConfigGet, "Machine.ConfigGet", kRead, kNode, MachineRequest, MachineConfigReply, kNone, kClient, kScarce, kManagement) \
  X(MachineConfigApply, "Machine.ConfigApply", kWrite, kNode, MachineConfigApplyRequest, MachineConfigApplyReply, kNone, kClient, kUpload, kManagement) \
  STEPPE_ACL_METHODS(X) \
  STEPPE_TENANCY_METHODS(X) \
  STEPPE_NODES_METHODS(X) \
  STEPPE_DATA_METHODS(X) \
  STEPPE_BACKUP_METHODS(X) \
  STEPPE_CONDITION_METHODS(X) \
  STEPPE_CONTAINERS_METHODS(X) \
  STEPPE_CONTENT_METHODS(X) \
  STEPPE_VOLUME_METHODS(X) \
  STEPPE_HOME_METHODS(X) \
  STEPPE_STANDBY_METHODS(X) \
  STEPPE_ROLLOUT_METHODS(X) \
  STEPPE_NETBOOT_METHODS(X) \
  STEPPE_ADDRESS_METHODS(X) \
  STEPPE_POWER_METHODS(X) \
  STEPPE_APP_METHODS(X) \
  STEPPE_CLUSTER_METHODS(X) \
  STEPPE_SERVICE_METHODS(X)
// clang-format on

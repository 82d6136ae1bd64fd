#pragma once

// Rows of methods.h: images, rollouts and rebalancing.
// clang-format off
#define STEPPE_ROLLOUT_METHODS(X) \
  X(ImageUpload, "Image.Upload", kWrite, kLeader, ImageUploadRequest, ImageUploadReply, kNone, kClient, kUpload, kManagement) \
  X(ImagePublish, "Image.Publish", kWrite, kLeader, ImageChangeRequest, ImagePublishReply, kNone, kClient, kScarce, kManagement) \
  X(ImageRemove, "Image.Remove", kWrite, kLeader, ImageChangeRequest, GenericReply, kNone, kClient, kScarce, kManagement) \
  X(ImageList, "Image.List", kRead, kFresh, EmptyRequest, ImageListReply, kNone, kClient, kSmall, kNodeRead) \
  X(ImageFetch, "Image.Fetch", kRead, kServer, ImageReadRequest, ImageReadReply, kNone, kClient, kScarceJob, kNodeSelf) \
  X(ImageCopy, "Image.Copy", kRead, kPeer, ImageReadRequest, ImageReadReply, kNone, kServer, kScarceJob, kAgentRead) \
  X(RolloutReport, "Rollout.Report", kWrite, kLeader, MachineReportRequest, GenericReply, kNone, kClient, kJob, kNodeSelf) \
  X(RolloutLease, "Rollout.Lease", kRead, kFresh, LeaseRequest, LeaseReply, kNone, kClient, kSmall, kNodeSelf) \
  X(RolloutMachines, "Rollout.Machines", kRead, kFresh, EmptyRequest, MachineListReply, kNone, kClient, kSmall, kNodeRead) \
  X(RolloutPlan, "Rollout.Plan", kWrite, kLeader, RolloutStartRequest, RolloutPlanReply, kNone, kClient, kScarce, kManagement) \
  X(RolloutStart, "Rollout.Start", kWrite, kLeader, RolloutStartRequest, RolloutReply, kNone, kClient, kScarce, kManagement) \
  X(RolloutPause, "Rollout.Pause", kWrite, kLeader, RolloutChangeRequest, RolloutReply, kNone, kClient, kScarce, kManagement) \
  X(RolloutResume, "Rollout.Resume", kWrite, kLeader, RolloutChangeRequest, RolloutReply, kNone, kClient, kScarce, kManagement) \
  X(RolloutAbort, "Rollout.Abort", kWrite, kLeader, RolloutChangeRequest, RolloutReply, kNone, kClient, kScarce, kManagement) \
  X(RolloutCatchUp, "Rollout.CatchUp", kWrite, kLeader, RolloutCatchUpRequest, RolloutReply, kNone, kClient, kScarce, kManagement) \
  X(RebalanceGet, "Rebalance.Get", kRead, kFresh, EmptyRequest, RebalanceReply, kNone, kClient, kSmall, kManagement) \
  X(RebalancePlan, "Rebalance.Plan", kWrite, kLeader, RebalanceRequest, RebalanceReply, kNone, kClient, kScarce, kManagement) \
  X(RebalanceStart, "Rebalance.Start", kWrite, kLeader, RebalanceRequest, RebalanceReply, kNone, kClient, kScarce, kManagement) \
  X(RebalanceCancel, "Rebalance.Cancel", kWrite, kLeader, RebalanceRequest, RebalanceReply, kNone, kClient, kScarce, kManagement) \
  X(ChannelStatus, "Channel.Status", kRead, kFresh, EmptyRequest, ChannelReply, kNone, kClient, kSmall, kOperatorRead) \
  X(ChannelFollow, "Channel.Follow", kWrite, kLeader, ChannelRequest, ChannelReply, kNone, kClient, kScarce, kManagement) \
  X(ChannelCheck, "Channel.Check", kWrite, kLeader, ChannelRequest, ChannelReply, kNone, kClient, kUpload, kManagement) \
  X(ChannelLeave, "Channel.Leave", kWrite, kLeader, ChannelRequest, ChannelReply, kNone, kClient, kScarce, kManagement) \
  X(ProfilePlan, "Profile.Plan", kWrite, kLeader, ProfileChangeRequest, ProfilePlanReply, kNone, kClient, kUpload, kManagement) \
  X(ProfileApply, "Profile.Apply", kWrite, kLeader, ProfileChangeRequest, ProfilePlanReply, kNone, kClient, kUpload, kManagement) \
  X(ProfileRevert, "Profile.Revert", kWrite, kLeader, ProfileChangeRequest, ProfilePlanReply, kNone, kClient, kScarce, kManagement) \
  X(ProfileDelete, "Profile.Delete", kWrite, kLeader, ProfileChangeRequest, ProfilePlanReply, kNone, kClient, kScarce, kManagement) \
  X(ProfileList, "Profile.List", kRead, kFresh, ProfileRequest, ProfileListReply, kNone, kClient, kSmall, kOperatorRead) \
  X(ProfileStatus, "Profile.Status", kRead, kFresh, ProfileRequest, ProfileStatusReply, kNone, kClient, kSmall, kOperatorRead) \
  X(ProfileText, "Profile.Text", kRead, kFresh, ProfileRequest, ProfileTextReply, kNone, kClient, kSmall, kManagement) \
  X(ProfileFetch, "Profile.Fetch", kRead, kLeader, ProfileFetchRequest, ProfileFetchReply, kNone, kClient, kSmall, kNodeSelf) \
  X(RolloutGet, "Rollout.Get", kRead, kFresh, RolloutRequest, RolloutReply, kNone, kClient, kSmall, kOperatorRead) \
  X(RolloutList, "Rollout.List", kRead, kFresh, EmptyRequest, RolloutListReply, kNone, kClient, kSmall, kOperatorRead)
// clang-format on

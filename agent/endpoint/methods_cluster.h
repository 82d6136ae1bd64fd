#pragma once

// Rows of methods.h: the cluster's authority, join tokens and members.
// clang-format off
#define STEPPE_CLUSTER_METHODS(X) \
  X(ClusterAuthority, "Cluster.Authority", kRead, kFresh, EmptyRequest, ClusterAuthorityReply, kNone, kAnyone, kSmall) \
  X(ClusterEnroll, "Cluster.Enroll", kWrite, kLeader, EnrollRequest, EnrollGrant, kNone, kAnyone, kSmall) \
  X(ClusterAdopt, "Cluster.Adopt", kWrite, kLeader, EnrollRequest, EnrollGrant, kNone, kClient, kSmall, kManagement) \
  X(ClusterRotate, "Cluster.Rotate", kWrite, kLeader, ClusterChangeRequest, GenericReply, kNone, kClient, kScarce, kManagement) \
  X(ClusterRetire, "Cluster.Retire", kWrite, kLeader, ClusterChangeRequest, GenericReply, kNone, kClient, kScarce, kManagement) \
  X(ClusterSetAddresses, "Cluster.SetAddresses", kWrite, kLeader, ClusterAddressRequest, GenericReply, kNone, kClient, kScarce, kManagement) \
  X(ClusterCreateToken, "Cluster.CreateToken", kWrite, kLeader, JoinTokenRequest, JoinTokenReply, kNone, kClient, kSmall, kManagement) \
  X(ClusterListTokens, "Cluster.ListTokens", kRead, kFresh, EmptyRequest, JoinTokenListReply, kNone, kClient, kSmall, kManagement) \
  X(ClusterRevokeToken, "Cluster.RevokeToken", kWrite, kLeader, ClusterChangeRequest, GenericReply, kNone, kClient, kSmall, kManagement) \
  X(ClusterListMembers, "Cluster.ListMembers", kRead, kFresh, EmptyRequest, ClusterMemberListReply, kNone, kClient, kSmall, kNodeRead) \
  X(ClusterRemoveMember, "Cluster.RemoveMember", kWrite, kLeader, ClusterChangeRequest, GenericReply, kNone, kClient, kSmall, kManagement) \
  X(ClusterUpdateMember, "Cluster.UpdateMember", kWrite, kLeader, MemberUpdateRequest, GenericReply, kNone, kClient, kSmall, kManagement) \
  X(ClusterRenewServer, "Cluster.RenewServer", kWrite, kServer, EnrollRequest, EnrollGrant, kNone, kAnyone, kSmall) \
  X(ClusterGetSettings, "Cluster.GetSettings", kRead, kFresh, EmptyRequest, ClusterSettingsReply, kNone, kClient, kSmall, kOperatorRead) \
  X(ClusterSetSettings, "Cluster.SetSettings", kWrite, kLeader, ClusterSettingsRequest, ClusterSettingsReply, kNone, kClient, kSmall, kOperatorWrite) \
  X(ClusterLeave, "Cluster.Leave", kWrite, kLeader, MemberLeaveRequest, MemberLeaveReply, kNone, kAnyone, kSmall) \
  X(ClusterAdminToken, "Cluster.AdminToken", kWrite, kLeader, AdminTokenRequest, AdminTokenReply, kNone, kAnyone, kSmall) \
  X(NodeReportCertificate, "Node.ReportCertificate", kWrite, kLeader, CertificateReport, GenericReply, kNone, kClient, kSmall, kNodeSelf) \
  X(ServerReportCertificate, "Server.ReportCertificate", kWrite, kLeader, CertificateReport, GenericReply, kNone, kServer, kSmall, kNodeWrite)
// clang-format on

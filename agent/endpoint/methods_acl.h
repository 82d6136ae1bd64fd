#pragma once

// Rows of methods.h: tokens, policies, roles and logins.
// clang-format off
#define STEPPE_ACL_METHODS(X) \
  X(ACLBootstrap, "ACL.Bootstrap", kWrite, kLeader, ACLTokenRequest, ACLReply, kNone, kAnyone, kScarce) \
  X(ACLUpsertTokens, "ACL.UpsertTokens", kWrite, kLeader, ACLTokenRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ACLDeleteTokens, "ACL.DeleteTokens", kWrite, kLeader, ACLDeleteRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ACLListTokens, "ACL.ListTokens", kRead, kFresh, ACLReadRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ACLGetToken, "ACL.GetToken", kRead, kFresh, ACLReadRequest, ACLReply, kNone, kClient, kSmall, kAnyToken) \
  X(ACLResolveToken, "ACL.ResolveToken", kRead, kFresh, ACLReadRequest, ACLReply, kNone, kClient, kSmall, kNodeSelf) \
  X(ACLUpsertPolicies, "ACL.UpsertPolicies", kWrite, kLeader, ACLPolicyRequest, ACLReply, kNone, kClient, kJob, kManagement) \
  X(ACLDeletePolicies, "ACL.DeletePolicies", kWrite, kLeader, ACLDeleteRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ACLListPolicies, "ACL.ListPolicies", kRead, kFresh, ACLReadRequest, ACLReply, kNone, kClient, kSmall, kAnyToken) \
  X(ACLGetPolicy, "ACL.GetPolicy", kRead, kFresh, ACLReadRequest, ACLReply, kNone, kClient, kSmall, kAnyToken) \
  X(ACLGetClaimPolicies, "ACL.GetClaimPolicies", kRead, kFresh, ACLReadRequest, ACLReply, kNone, kClient, kSmall, kAnyToken) \
  X(ACLUpsertRoles, "ACL.UpsertRoles", kWrite, kLeader, ACLRoleRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ACLDeleteRolesByID, "ACL.DeleteRolesByID", kWrite, kLeader, ACLDeleteRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ACLListRoles, "ACL.ListRoles", kRead, kFresh, ACLReadRequest, ACLReply, kNone, kClient, kSmall, kAnyToken) \
  X(ACLGetRole, "ACL.GetRole", kRead, kFresh, ACLReadRequest, ACLReply, kNone, kClient, kSmall, kAnyToken) \
  X(ACLUpsertAuthMethods, "ACL.UpsertAuthMethods", kWrite, kLeader, ACLAuthMethodRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ACLDeleteAuthMethods, "ACL.DeleteAuthMethods", kWrite, kLeader, ACLDeleteRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ACLListAuthMethods, "ACL.ListAuthMethods", kRead, kFresh, ACLReadRequest, ACLReply, kNone, kAnyone, kSmall) \
  X(ACLGetAuthMethod, "ACL.GetAuthMethod", kRead, kFresh, ACLReadRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ACLUpsertBindingRules, "ACL.UpsertBindingRules", kWrite, kLeader, ACLBindingRuleRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ACLDeleteBindingRules, "ACL.DeleteBindingRules", kWrite, kLeader, ACLDeleteRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ACLListBindingRules, "ACL.ListBindingRules", kRead, kFresh, ACLReadRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ACLGetBindingRule, "ACL.GetBindingRule", kRead, kFresh, ACLReadRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ACLLogin, "ACL.Login", kWrite, kLeader, ACLLoginRequest, ACLReply, kNone, kAnyone, kSmall) \
  X(ACLOIDCAuthURL, "ACL.OIDCAuthURL", kWrite, kLeader, ACLLoginRequest, ACLReply, kNone, kAnyone, kSmall) \
  X(ACLOIDCCompleteAuth, "ACL.OIDCCompleteAuth", kWrite, kLeader, ACLLoginRequest, ACLReply, kNone, kAnyone, kScarceJob) \
  X(ACLUpsertOneTimeToken, "ACL.UpsertOneTimeToken", kWrite, kLeader, ACLOneTimeRequest, ACLReply, kNone, kClient, kSmall, kAnyToken) \
  X(ACLExchangeOneTimeToken, "ACL.ExchangeOneTimeToken", kWrite, kLeader, ACLOneTimeRequest, ACLReply, kNone, kAnyone, kSmall) \
  X(ACLRights, "ACL.Rights", kRead, kHere, VariableReadRequest, AgentReply, kNone, kClient, kSmall, kAnyToken) \
  X(ServerReplicateACL, "Server.ReplicateACL", kRead, kFresh, ACLReadRequest, ACLReply, kNone, kClient, kSmall, kManagement) \
  X(ServerIntroduceOwnNode, "Server.IntroduceOwnNode", kWrite, kLeader, ClientIntroductionRequest, ClientIntroductionReply, kNone, kServer, kSmall, kNodeWrite)
// clang-format on

#include "agent/server/enrollment/member_update.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/cluster/enrollment/authority.h"
#include "agent/server/enrollment/certificate_names.h"
#include "agent/server/enrollment/join_tokens.h"
#include "init/machine/join_token.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

endpoint::Failure agent_is_too_old(const schema::ClusterMember& row) {
  return endpoint::bad_request(
      std::format("the agent of {} is too old for this change: upgrade and restart it first", row.name()));
}

Outcome<> update_role(const std::string& role, schema::ClusterMember& row) {
  STEPPE_TRY_VOID(check_agent_role(role));
  if (!row.follows_grants()) return agent_is_too_old(row);
  if (role == machine::kClientRole && row.role() != role && row.node_ids().empty())
    return endpoint::bad_request(
        std::format("{} runs no client, so it would have no role left: remove it instead", row.name()));

  row.set_role(role);
  row.set_role_assigned(true);
  return {};
}

Outcome<> update_name(Core& core, const std::string& name, StoredMember& member) {
  STEPPE_TRY_VOID(check_member_name(name));
  if (member.is_server() && !member.row.follows_grants()) return agent_is_too_old(member.row);
  for (const StoredMember& holder : members_by(core, MemberKey::kName, name)) {
    if (holder.row.id() != member.row.id())
      return endpoint::bad_request(std::format("another member is named {}: remove or rename that one first", name));
  }

  member.row.set_name(name);
  return {};
}

Outcome<> update_allowed_names(const schema::MemberUpdateRequest& request, schema::ClusterMember& row) {
  std::set<std::string> allowed(row.allowed_names().begin(), row.allowed_names().end());
  for (const std::string& name : request.allow_names()) {
    if (!enrollment::may_request(name))
      return endpoint::bad_request(
          "an allowed name is an IP address or a DNS name, without a wildcard and not below .nomad");
    allowed.insert(canonical_host(name));
  }
  for (const std::string& name : request.deny_names()) {
    if (allowed.erase(canonical_host(name)) == 0)
      return endpoint::bad_request(std::format("\"{}\" is not among the allowed names of {}", name, row.name()));
  }
  if (std::ssize(allowed) > enrollment::kMostNames)
    return endpoint::bad_request("a member has at most 64 allowed names");

  row.mutable_allowed_names()->Assign(allowed.begin(), allowed.end());
  return {};
}

}  // namespace

Outcome<StoredMember> updated_member(Core& core, StoredMember member, const schema::MemberUpdateRequest& request) {
  record_server_node(core, member.row);

  if (!request.role().empty()) STEPPE_TRY_VOID(update_role(request.role(), member.row));
  if (!request.name().empty()) STEPPE_TRY_VOID(update_name(core, request.name(), member));
  STEPPE_TRY_VOID(update_allowed_names(request, member.row));

  STEPPE_TRY_VOID(check_member_pool(request.node_pool()));
  if (!request.node_pool().empty()) member.row.set_node_pool(request.node_pool());
  return member;
}

}  // namespace steppe::server

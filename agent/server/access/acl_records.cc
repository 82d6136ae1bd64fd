#include "agent/server/access/acl_records.h"

#include <algorithm>
#include <cstring>

#include "agent/acl/deleted_namespaces.h"
#include "agent/schema/rights.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/members.h"
#include "agent/server/keyring/workload_identity.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

bool is_sealed_kind(std::string_view kind) {
  const state::ItemKind* table = tables::find(kind);
  return table != nullptr && table->storage == state::Storage::kSealed;
}

std::string shown_part(std::string_view kind, const state::ItemView& item) {
  return is_sealed_kind(kind) ? state::clear_part(item).value_or("") : item.value();
}

std::optional<schema::ACLRole> role_by_name(const state::Snapshot& snapshot, std::string_view name) {
  for (const schema::ACLRole& role : tables::kAclRoles.list(snapshot)) {
    if (role.name() == name) return role;
  }
  return std::nullopt;
}

std::string derived_accessor(std::string_view digest) {
  Uuid id;
  std::memcpy(id.bytes.data(), unbase64_url(endpoint::token_digest(digest))->data(), id.bytes.size());
  return id.text();
}

std::optional<schema::ACLToken> token_by_digest(const state::Snapshot& snapshot, std::string_view digest) {
  const auto chosen = snapshot.item(tables::kTokenDigests, digest);
  auto token = tables::kAclTokens.find(snapshot, chosen ? chosen->value() : derived_accessor(digest));
  if (token && token->digest() != digest) token.reset();
  return token;
}

std::set<std::string> policies_of_token(const state::Snapshot& snapshot, const schema::ACLToken& token) {
  std::set<std::string> names(token.policies().begin(), token.policies().end());
  for (const schema::ACLLink& link : token.roles()) {
    const auto role = tables::kAclRoles.find(snapshot, link.id());
    if (!role) continue;
    for (const schema::ACLLink& policy : role->policies()) names.insert(policy.name());
  }
  return names;
}

uint64_t acl_version(const state::Snapshot& snapshot) {
  return std::max({snapshot.item_index(tables::kAclTokens), snapshot.item_index(tables::kAclPolicies),
                   snapshot.item_index(tables::kAclRoles), snapshot.item_index(tables::kJobGrants),
                   snapshot.restored_index()});
}

Result<> put_token(Keyring& keyring, ItemBatch& batch, schema::ACLToken token, std::string_view secret) {
  const std::string accessor = token.accessor_id();
  token.clear_accessor_id();
  token.clear_secret_id();
  token.clear_create_index();
  token.clear_modify_index();
  STEPPE_TRY(schema::ItemWrite row, keyring.seal_item(tables::kAclTokens, accessor, token.SerializeAsString(), secret));
  batch.add(std::move(row));
  if (accessor != derived_accessor(token.digest())) batch.put(tables::kTokenDigests, token.digest(), accessor);
  return {};
}

schema::Harms harms_without_token(const state::Snapshot& snapshot, const schema::ACLToken& token) {
  if (token.type() != "management") return {};

  const auto end_of = [](const schema::ACLToken& one) {
    return one.expiration_time() == 0 ? INT64_MAX : one.expiration_time();
  };
  bool has_successor = false;
  tables::kAclTokens.each(snapshot, "", [&](const state::ItemView&, const schema::ACLToken& other) {
    if (other.type() == "management" && other.accessor_id() != token.accessor_id() && end_of(other) >= end_of(token))
      has_successor = true;
  });
  if (has_successor) return {};

  return {schema::make_harm(schema::HarmKind::kLoseManagement, token.accessor_id(),
                            "No other management token lasts as long as this one, so nobody could manage the cluster "
                            "without root on a server. Create another one first.")};
}

void erase_token(ItemBatch& batch, const schema::ACLToken& token) {
  batch.erase(tables::kAclTokens, token.accessor_id());
  batch.erase(tables::kTokenDigests, token.digest());
}

uint64_t AclRecords::version() {
  const state::Snapshot snapshot = core_.store.snapshot();
  if (std::exchange(state_index_, snapshot.index()) != snapshot.index()) version_ = acl_version(snapshot);
  return version_;
}

std::set<std::string> AclRecords::policies_of_workload(const state::Snapshot& snapshot,
                                                       const endpoint::Workload& task) {
  const uint64_t now = std::max(snapshot.item_index(tables::kAclPolicies), snapshot.restored_index());
  if (std::exchange(attached_at_, now) != now) {
    attached_.clear();
    tables::kAclPolicies.each(snapshot, "", [&](const state::ItemView&, schema::ACLPolicy& policy) {
      policy.clear_rules();
      if (acl::is_attached(policy)) attached_.push_back(policy);
    });
  }
  const auto covers = [](const std::string& named, const std::string& own) { return named.empty() || named == own; };
  std::set<std::string> names;
  for (const schema::ACLPolicy& policy : attached_) {
    const schema::ACLJobLink& link = policy.job();
    if (link.namespace_() == task.space && covers(link.job_id(), task.job_id) && covers(link.group(), task.group) &&
        covers(link.task(), task.task)) {
      names.insert(policy.name());
    }
  }
  return names;
}

// Any agent can claim a name, so only a member's counts. It must not pass for the id or the path of another node.
static void add_node_names(Core& core, const state::Snapshot& snapshot, schema::ACLGrant& grant) {
  const auto alloc = snapshot.alloc(AllocId::parse(grant.alloc_id()).value_or(AllocId()));
  if (!alloc) return;

  grant.add_node_names(alloc->node_id().text());
  for (const StoredMember& member : members_by(core, MemberKey::kNode, alloc->node_id().text())) {
    const std::string& name = member.row.name();
    if (!name.empty() && !name.contains('/') && !NodeId::parse(name).ok()) grant.add_node_names(name);
  }
}

static void add_team_grants(const state::Snapshot& snapshot, const endpoint::Workload& task, schema::ACLGrant& grant) {
  const auto stored = tables::kJobGrants.find_or_new(snapshot, task.space + "/" + task.job_id);
  for (const schema::JobGrant& one : stored.row.grants()) {
    const schema::ACLJobLink& link = one.policy().job();
    if (link.group() == task.group && link.task() == task.task) grant.add_rules(one.policy().rules());
  }
}

static void add_policy(const schema::ACLPolicy& policy, schema::ACLGrant& grant) {
  for (const std::string& space : policy.deleted_namespaces()) {
    schema::ACLDeletedNamespace& deleted = *grant.add_deleted_namespaces();
    deleted.set_policy(grant.rules_size());
    deleted.set_name(space);
  }
  grant.add_rules(policy.rules());
}

endpoint::Outcome<schema::ACLGrant> AclRecords::grant(const acl::Proof& proof) {
  const state::Snapshot snapshot = core_.store.snapshot();
  schema::ACLGrant grant;
  std::set<std::string> policies;
  if (!proof.jwt.empty()) {
    WallTime expires;
    const Result<endpoint::Workload> task =
        verify_workload(*core_.keyring, snapshot, proof.jwt.reveal(), core_.loop.wall(), &expires);
    if (!task.ok()) return acl::token_not_found();
    schema::ACLJobLink& link = *grant.mutable_workload();
    link.set_namespace_(task->space);
    link.set_job_id(task->job_id);
    link.set_group(task->group);
    link.set_task(task->task);
    grant.set_alloc_id(task->alloc_id);
    add_node_names(core_, snapshot, grant);
    grant.set_expiration_time(expires.unix_ns);
    policies = policies_of_workload(snapshot, *task);
    add_team_grants(snapshot, *task, grant);
  } else if (proof.digest.empty()) {
    policies = {std::string(kAnonymousPolicy)};
  } else {
    const auto token = token_by_digest(snapshot, proof.digest);
    if (!token) return acl::token_not_found();
    grant.set_accessor_id(token->accessor_id());
    grant.set_management(token->type() == "management");
    grant.set_expiration_time(token->expiration_time());
    policies = policies_of_token(snapshot, *token);
  }
  for (const std::string& name : policies) {
    if (const auto policy = tables::kAclPolicies.find(snapshot, name)) add_policy(*policy, grant);
  }
  return grant;
}

bool AclRecords::is_node(std::string_view node_id, const std::string& secret) {
  const Result<NodeId> id = NodeId::parse(node_id);
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto node = id.ok() ? snapshot.node(*id) : std::nullopt;
  return node && node->proves(secret);
}

}  // namespace steppe::server

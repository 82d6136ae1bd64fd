#include "agent/server/keyring/workload_identity.h"

#include <algorithm>
#include <format>
#include <functional>
#include <set>

#include "agent/model/consul_token.h"
#include "agent/model/update_kind.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/keyring/own_tokens.h"
#include "agent/server/keyring/rsa_tokens.h"
#include "agent/server/keyring/tokens.h"
#include "init/base/ids.h"

namespace steppe::server {
namespace {

constexpr std::string_view kOwnAudience = "nomadproject.io";
constexpr int64_t kNsPerTokenSecond = 1'000'000'000;

using ClaimValues = std::map<std::string, std::string, std::less<>>;

// Dispatched and periodic jobs act as their parent. Any job may claim one; only theirs are named after it.
const std::string& acting_job_id(const schema::Job& job) {
  return !job.parent_id().empty() && job.id().starts_with(job.parent_id() + "/") ? job.parent_id() : job.id();
}

// ${name} by `values`; what is not known stays.
std::string fill_claim(std::string_view text, const ClaimValues& values) {
  std::string out;
  while (true) {
    const size_t begin = text.find("${");
    const size_t end = text.find('}', begin);
    if (end == std::string_view::npos) return out.append(text);
    const auto found = values.find(text.substr(begin + 2, end - begin - 2));
    if (found == values.end()) out.append(text.substr(0, end + 1));
    else out.append(text.substr(0, begin)).append(found->second);
    text.remove_prefix(end + 1);
  }
}

ClaimValues claim_values(const state::Snapshot& snapshot, const state::AllocView& alloc, const schema::Job& job,
                         const schema::WorkloadClaims& claims) {
  ClaimValues values{{"job.region", job.region()},
                     {"job.namespace", claims.namespace_()},
                     {"job.id", claims.job_id()},
                     {"job.node_pool", job.node_pool()},
                     {"group.name", std::string(alloc.task_group())},
                     {"alloc.id", claims.allocation_id()},
                     {"task.name", claims.task()}};
  if (const auto node = snapshot.node(alloc.node_id())) {
    values["node.id"] = node->id().text();
    values["node.datacenter"] = node->datacenter();
    values["node.pool"] = node->pool();
    values["node.class"] = node->node_class();
  }
  for (const auto& [key, value] : job.meta()) values["job.meta." + key] = value;
  return values;
}

void add_claims_of_namespace(const state::Snapshot& snapshot, const schema::WorkloadIdentity& identity,
                             schema::WorkloadClaims& claims) {
  const auto space = find_namespace(snapshot, claims.namespace_());
  if (!space) return;
  auto& extra = *claims.mutable_extra_claims();
  for (const auto& [key, text] : space->optional_extra_claims()) {
    if (std::ranges::contains(identity.extra_claims(), key)) extra[key] = text;
  }
  for (const auto& [key, text] : space->required_extra_claims()) extra[key] = text;
}

constexpr std::string_view kVaultIdentity = "vault_default";

std::optional<schema::WorkloadIdentity> identity_in_job(const schema::Job& job, std::string_view group_name,
                                                        std::string_view task_name, std::string_view name,
                                                        const VaultIdentity& vault) {
  const schema::TaskGroup* group = model::find_group(job, group_name);
  if (group == nullptr) return std::nullopt;
  const auto task = std::ranges::find(group->tasks(), task_name, &schema::Task::name);
  if (task == group->tasks().end()) return std::nullopt;
  if (name == "default") return task->identity();
  const auto found = std::ranges::find(task->identities(), name, &schema::WorkloadIdentity::name);
  if (found != task->identities().end()) return *found;
  if (name != kVaultIdentity || !task->has_vault()) return std::nullopt;
  schema::WorkloadIdentity implied;
  implied.mutable_audience()->Add(vault.audience.begin(), vault.audience.end());
  implied.set_ttl(vault.ttl.count());
  return implied;
}

bool is_handed_out(const schema::WorkloadIdentity& identity) { return identity.env() || identity.file(); }

bool asks_for_default_identity(const schema::TaskGroup& group, const schema::Task& task) {
  return is_handed_out(task.identity()) || model::consul_token_need(group, task) == model::TokenNeed::kStated;
}

using TaskTest = std::function<bool(const schema::TaskGroup&, const schema::Task&)>;

bool any_task_runs_since(const state::Snapshot& snapshot, uint64_t index, const TaskTest& test) {
  const auto has_such_task = [&](const schema::Job& job) {
    return std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& group) {
      return std::ranges::any_of(group.tasks(), [&](const schema::Task& task) { return test(group, task); });
    });
  };

  std::set<const void*> seen;
  bool found = false;
  snapshot.each_alloc({}, state::Order::kForward, [&](const state::AllocView& alloc) {
    if (alloc.client_terminal() || alloc.create_index() >= index) return true;
    found = seen.insert(alloc.job().identity()).second && has_such_task(alloc.job().decode());
    return !found;
  });
  return found;
}

}  // namespace

Result<schema::WorkloadClaims> workload_claims(Keyring& keyring, const state::Snapshot& snapshot,
                                               const state::AllocView& alloc, const schema::Job& job,
                                               std::string_view task, std::string_view name,
                                               const WorkloadSigning& signing) {
  const auto identity = identity_in_job(job, alloc.task_group(), task, name, signing.vault);
  if (!identity) return Error(Code::kNotFound, std::format("task \"{}\" has no identity \"{}\"", task, name));
  const std::optional<RootKey> key = keyring.active();
  if (key && key->record.public_key().empty())
    return Error(Code::kUnavailable, "the active root key has no public half yet: try again");
  schema::WorkloadClaims claims;
  if (name == "default") claims.add_aud(std::string(kOwnAudience));
  else *claims.mutable_aud() = identity->audience();
  claims.set_namespace_(std::string(alloc.ns()));
  claims.set_job_id(acting_job_id(job));
  claims.set_allocation_id(alloc.id().text());
  claims.set_task(std::string(task));
  claims.set_iss(std::string(signing.issuer));
  claims.set_sub(
      std::format("{}:{}:{}:{}:{}:{}", signing.region, alloc.ns(), claims.job_id(), alloc.task_group(), task, name));
  const bool lasts = identity->ttl() > 0;
  const int64_t issued = lasts ? signing.now.unix_ns : alloc.create_time();
  claims.set_iat(issued / kNsPerTokenSecond);
  claims.set_nbf(claims.iat());
  if (lasts) claims.set_exp(claims.iat() + (identity->ttl() - 1) / kNsPerTokenSecond + 1);
  claims.set_jti(std::format("{}:{}:{}:{}", claims.allocation_id(), task, name, issued));

  for (const auto& [claim, text] : signing.vault.extra_claims) {
    if (name == kVaultIdentity) (*claims.mutable_extra_claims())[claim] = text;
  }
  add_claims_of_namespace(snapshot, *identity, claims);
  if (claims.extra_claims().empty()) return claims;

  const ClaimValues values = claim_values(snapshot, alloc, job, claims);
  for (auto& [claim, text] : *claims.mutable_extra_claims()) text = fill_claim(text, values);
  return claims;
}

bool is_for_others(const schema::Job& job, std::string_view group, std::string_view task, std::string_view name) {
  const schema::TaskGroup* in_job = model::find_group(job, group);
  if (name != "default" || in_job == nullptr) return true;

  const auto found = std::ranges::find(in_job->tasks(), task, &schema::Task::name);
  return found == in_job->tasks().end() || asks_for_default_identity(*in_job, *found);
}

Result<endpoint::Workload> verify_workload(Keyring& keyring, const state::Snapshot& snapshot, std::string_view token,
                                           WallTime now, WallTime* expires) {
  schema::WorkloadClaims claims;
  STEPPE_TRY_VOID(is_own_token(token)   ? verify_own_token(keyring, token, claims)
                  : is_rsa_token(token) ? verify_rsa_token(snapshot, token, claims)
                                        : verify_token(snapshot, token, claims));

  const auto id = AllocId::parse(claims.allocation_id());
  if (!id.ok()) return Error(Code::kDenied, "the token is no workload identity");
  if (claims.exp() != 0 && now.unix_ns / kNsPerTokenSecond >= claims.exp())
    return Error(Code::kDenied, "the workload identity has expired");
  // Whoever is shown a token that was made for it must not act here as the task.
  if (!std::ranges::contains(claims.aud(), kOwnAudience))
    return Error(Code::kDenied, "the workload identity is for another audience");
  const auto alloc = snapshot.alloc(*id);
  if (!alloc || alloc->client_terminal() || alloc->ns() != claims.namespace_())
    return Error(Code::kDenied, "the allocation of the workload identity has ended");
  if (!snapshot.node(alloc->node_id())) return Error(Code::kDenied, "the node of the workload identity was purged");
  if (expires != nullptr) *expires = {std::min(claims.exp(), INT64_MAX / kNsPerTokenSecond) * kNsPerTokenSecond};
  return endpoint::Workload{.space = claims.namespace_(),
                            .job_id = claims.job_id(),
                            .group = std::string(alloc->task_group()),
                            .task = claims.task(),
                            .alloc_id = claims.allocation_id()};
}

bool workloads_signed_before(const state::Snapshot& snapshot, uint64_t index) {
  return any_task_runs_since(snapshot, index, [](const schema::TaskGroup& group, const schema::Task& task) {
    return model::consul_token_need(group, task) != model::TokenNeed::kNone || is_handed_out(task.identity()) ||
           std::ranges::any_of(task.identities(), is_handed_out);
  });
}

bool lasting_tokens_signed_before(const state::Snapshot& snapshot, uint64_t index, Duration time) {
  const auto lasts = [&](const schema::WorkloadIdentity& one) { return one.ttl() <= 0 || Duration(one.ttl()) > time; };
  const auto is_held = [&](const schema::WorkloadIdentity& one) { return is_handed_out(one) && lasts(one); };

  return any_task_runs_since(snapshot, index, [&](const schema::TaskGroup& group, const schema::Task& task) {
    return (asks_for_default_identity(group, task) && lasts(task.identity())) ||
           std::ranges::any_of(task.identities(), is_held);
  });
}

}  // namespace steppe::server

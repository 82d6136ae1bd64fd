#include "agent/server/access/acl_endpoint.h"

#include <format>

#include "agent/acl/auth_method.h"
#include "agent/endpoint/data_rights.h"
#include "agent/endpoint/denial.h"
#include "agent/endpoint/edit_conflict.h"
#include "agent/endpoint/router.h"
#include "agent/model/validate.h"
#include "agent/schema/job.pb.h"
#include "agent/server/access/acl_methods.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/keyring/introduction.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::bad_request;
using endpoint::Method;
using endpoint::Outcome;

namespace {

io::Task<Outcome<>> introduce_own_node(Core& core, const schema::ClientIntroductionRequest& request,
                                       schema::ClientIntroductionReply& reply) {
  STEPPE_CO_TRY(*reply.mutable_jwt(), introduction_token(core, request.node_name(), request.node_pool(), {}));
  co_return Outcome<>();
}

// Programs tell by this token that they need none.
bool shows_token_without_acls(const endpoint::Message& request, const endpoint::Call& call, schema::ACLReply& reply) {
  if (call.row().method != Method::kACLGetToken || !endpoint::text_field(request, "id").empty()) return false;
  schema::ACLToken& token = *reply.mutable_token();
  token.set_accessor_id("acls-disabled");
  token.set_name("ACLs disabled token");
  token.set_type("client");
  token.set_expiration_ttl(R"("")");
  return true;
}

// Names the cause of a write whose `cas` was not the row's index.
Outcome<> as_conflict(Outcome<> written, std::string_view kind, uint64_t cas) {
  if (written.ok() || written.error().code() != Code::kExists) return written;
  return endpoint::edit_conflict(kind, cas);
}

}  // namespace

Outcome<> refuse_faults(std::string_view what, const std::vector<std::string>& faults) {
  if (faults.empty()) return {};
  return bad_request(std::format("{} 0 invalid: {}", what, model::join_errors(faults)));
}

std::vector<endpoint::Lack> volume_lacks(const endpoint::Identity& who, const std::string& space,
                                         const schema::Job& job) {
  std::vector<endpoint::Lack> lacks;
  const auto need = [&](endpoint::Capability capability) {
    if (!who.allows(capability, space)) lacks.push_back(endpoint::lack_of({capability}, space));
  };

  for (const schema::TaskGroup& group : job.task_groups()) {
    if (std::ranges::any_of(group.tasks(), &schema::Task::has_csi_plugin_config))
      need(endpoint::Capability::kCsiRegisterPlugin);
    for (const auto& [name, volume] : group.volumes()) {
      // Dynamic and configured volumes are mounted by the same rule. Each node decides about host paths.
      const auto kind = volume.type() == "csi" ? endpoint::DataKind::kCsiVolume : endpoint::DataKind::kDynamicVolume;
      const auto use = volume.read_only() ? endpoint::DataUse::kMountReadOnly : endpoint::DataUse::kMount;
      std::ranges::move(endpoint::data_lacks(who, use, {kind, space, volume.source()}), std::back_inserter(lacks));
    }
  }
  return lacks;
}

Outcome<> authorise_volumes(const endpoint::Call& call, const schema::Job& job) {
  constexpr size_t kMaxLacksNamed = 10;
  std::vector<endpoint::Lack> lacks = volume_lacks(call.identity(), call.space(), job);
  if (lacks.empty()) return {};

  std::ranges::sort(lacks, {}, &endpoint::Lack::rule);
  lacks.resize(std::min(lacks.size(), kMaxLacksNamed));
  return endpoint::denied(call.identity(), lacks);
}

AclMethods::Done AclMethods::commit(ItemBatch batch, Reply& reply) {
  STEPPE_CO_TRY(const uint64_t index, co_await batch.commit(core_));
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

AclMethods::Done AclMethods::read(const Read& request, const Call& call, Reply& reply) {
  const auto once = [this, &request, &call, &reply](const state::Snapshot& snapshot,
                                                    std::vector<state::WatchKey>& keys) {
    for (const std::string_view kind :
         {tables::kAclTokens.name(), tables::kAclPolicies.name(), tables::kAclRoles.name(), tables::kAuthMethods.name(),
          tables::kBindingRules.name()})
      keys.push_back(state::WatchKey::item(kind, {}));
    return look(snapshot, request, call, reply);
  };
  return answer(core_, request.query(), call, reply.mutable_meta(), once);
}

AclMethods::Done AclMethods::remove(const schema::ACLDeleteRequest& request, const Call& call, Reply& reply) {
  const std::string& id = request.id();
  if (id.empty()) co_return bad_request("must specify what to delete");
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await naming_.take(call.deadline()));
  ItemBatch batch;
  const state::Snapshot snapshot = core_.store.snapshot();
  const Method method = call.row().method;
  if (method == Method::kACLDeleteTokens) {
    const auto token = tables::kAclTokens.find(snapshot, id);
    if (!token) co_return bad_request("Cannot delete nonexistent tokens: " + id);
    STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), harms_without_token(snapshot, *token)));
    erase_token(batch, *token);
  } else if (method == Method::kACLDeletePolicies) {
    batch.erase(tables::kAclPolicies, id);
  } else if (method == Method::kACLDeleteRolesByID) {
    if (!snapshot.item(tables::kAclRoles, id)) co_return endpoint::not_found("ACL role");
    batch.erase(tables::kAclRoles, id);
  } else if (method == Method::kACLDeleteBindingRules) {
    if (!snapshot.item(tables::kBindingRules, id)) co_return endpoint::not_found("ACL binding rule");
    batch.erase(tables::kBindingRules, id);
  } else {
    if (!snapshot.item(tables::kAuthMethods, id)) co_return endpoint::not_found("ACL auth method");
    batch.erase(tables::kAuthMethods, id);
    // A later method of that name must not inherit them.
    tables::kBindingRules.each(snapshot, "", [&](const state::ItemView& item, const schema::ACLBindingRule& rule) {
      if (rule.auth_method() == id) batch.erase(tables::kBindingRules, item.id());
    });
  }
  co_return co_await commit(std::move(batch), reply);
}

AclMethods::Done AclMethods::put_policy(const schema::ACLPolicyRequest& request, const Call&, Reply& reply) {
  schema::ACLPolicy policy = request.policy();
  if (policy.name() != request.id()) co_return bad_request("ACL policy name does not match request path");
  std::vector<std::string> faults;
  if (!acl::is_plain_name(policy.name())) faults.push_back(acl::invalid_name(policy.name()));
  const auto stored = tables::kAclPolicies.find(core_.store.snapshot(), policy.name());
  if (const Result<> rules = acl::check_new_policy(policy.rules(), stored ? stored->rules() : ""); !rules.ok())
    faults.push_back("failed to parse rules: " + rules.error().message());
  if (policy.description().size() > kLongestAclText)
    faults.push_back(std::format("description longer than {}", kLongestAclText));
  const schema::ACLJobLink& job = policy.job();
  if (!job.job_id().empty() && job.namespace_().empty()) faults.emplace_back("namespace must be set to set job ID");
  if (!job.group().empty() && job.job_id().empty()) faults.emplace_back("job ID must be set to set group");
  if (!job.task().empty() && job.group().empty()) faults.emplace_back("group must be set to set task");
  STEPPE_CO_TRY_VOID(refuse_faults("policy", faults));
  policy.clear_rules_json();
  policy.clear_deleted_namespaces();
  policy.clear_create_index();
  policy.clear_modify_index();
  ItemBatch batch;
  batch.put(tables::kAclPolicies, policy.name(), policy);
  if (request.has_cas()) batch.if_index(request.cas());
  co_return as_conflict(co_await commit(std::move(batch), reply), "policy", request.cas());
}

AclMethods::Done AclMethods::put_role(const schema::ACLRoleRequest& request, const Call& call, Reply& reply) {
  schema::ACLRole& role = *reply.mutable_role();
  role = request.role();
  if (!request.id().empty() && role.id() != request.id())
    co_return bad_request("ACL role ID does not match request path");
  std::vector<std::string> faults;
  if (!acl::is_plain_name(role.name())) faults.push_back(acl::invalid_name(role.name()));
  if (role.description().size() > kLongestAclText)
    faults.push_back(std::format("description longer than {}", kLongestAclText));
  if (role.policies().empty()) faults.emplace_back("at least one policy should be specified");
  STEPPE_CO_TRY_VOID(refuse_faults("role", faults));
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await naming_.take(call.deadline()));
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto before = snapshot.item(tables::kAclRoles, role.id());
  if (!role.id().empty() && !before) co_return bad_request("cannot find role " + role.id());
  if (const auto named = role_by_name(snapshot, role.name()); named && named->id() != role.id())
    co_return bad_request(std::format("role with name {} already exists", role.name()));
  role.clear_policies();
  for (const schema::ACLLink& link : request.role().policies()) {
    if (!snapshot.item(tables::kAclPolicies, link.name())) co_return bad_request("cannot find policy " + link.name());
    if (!std::ranges::contains(role.policies(), link.name(), &schema::ACLLink::name))
      role.add_policies()->set_name(link.name());
  }
  if (!before) role.set_id(Uuid::random(core_.rng).text());
  ItemBatch batch;
  batch.put(tables::kAclRoles, role.id(), role);
  if (request.has_cas()) batch.if_index(request.cas());
  STEPPE_CO_TRY_VOID(as_conflict(co_await commit(std::move(batch), reply), "role", request.cas()));
  role.set_modify_index(reply.meta().index());
  role.set_create_index(before ? before->create_index() : role.modify_index());
  co_return Outcome<>();
}

template <class Request>
AclMethods::Done AclMethods::serve(Done (AclMethods::*method)(const Request&, const Call&, Reply&),
                                   const Request& request, const Call& call, Reply& reply) {
  if (!core_.settings.acl.enabled) {
    if (shows_token_without_acls(request, call, reply)) co_return Outcome<>();
    co_return bad_request("ACL support disabled");
  }
  STEPPE_CO_TRY_VOID(co_await led(core_, *this, method, request, call, reply));
  if (call.row().kind == endpoint::Kind::kWrite && reply.meta().index() != 0)
    core_.log.info("access control was changed", {{"method", call.row().name}, {"by", call.identity().name()}});
  co_return Outcome<>();
}

void AclMethods::add_methods(endpoint::Dispatcher& dispatcher) {
  const auto add = [&]<Method... M>(auto member) {
    const auto handler = [this, member](const auto& request, const Call& call, Reply& reply) {
      return this->serve(member, request, call, reply);
    };
    (dispatcher.add<M>(core_.loop, handler), ...);
  };
  using enum Method;
  add.operator()<kACLListTokens, kACLGetToken, kACLResolveToken, kACLListPolicies, kACLGetPolicy, kACLGetClaimPolicies,
                 kACLListRoles, kACLGetRole, kACLListAuthMethods, kACLGetAuthMethod, kACLListBindingRules,
                 kACLGetBindingRule, kServerReplicateACL>(&AclMethods::read);
  add.operator()<kACLDeleteTokens, kACLDeletePolicies, kACLDeleteRolesByID, kACLDeleteAuthMethods,
                 kACLDeleteBindingRules>(&AclMethods::remove);
  add.operator()<kACLBootstrap>(&AclMethods::bootstrap);
  add.operator()<kACLUpsertTokens>(&AclMethods::upsert_token);
  add.operator()<kACLUpsertOneTimeToken>(&AclMethods::make_one_time);
  add.operator()<kACLExchangeOneTimeToken>(&AclMethods::exchange_one_time);
  add.operator()<kACLUpsertPolicies>(&AclMethods::put_policy);
  add.operator()<kACLUpsertRoles>(&AclMethods::put_role);
  add.operator()<kACLUpsertAuthMethods>(&AclMethods::put_method);
  add.operator()<kACLUpsertBindingRules>(&AclMethods::put_rule);
  add.operator()<kACLLogin>(&AclMethods::login);
  add.operator()<kACLOIDCAuthURL>(&AclMethods::begin_visit);
  add.operator()<kACLOIDCCompleteAuth>(&AclMethods::end_visit);
  dispatcher.add<kServerIntroduceOwnNode>(core_.loop, [this](const auto& request, const Call&, auto& reply) {
    return introduce_own_node(core_, request, reply);
  });
}

AclEndpoint::AclEndpoint(Core& core) : methods_(std::make_unique<AclMethods>(core)) {}
AclEndpoint::~AclEndpoint() = default;
void AclEndpoint::add_methods(endpoint::Dispatcher& dispatcher) { methods_->add_methods(dispatcher); }

}  // namespace steppe::server

#include <algorithm>
#include <format>

#include "agent/acl/policy.h"
#include "agent/endpoint/denial.h"
#include "agent/server/access/acl_methods.h"
#include "agent/server/core/page.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;

namespace {

bool manages(const endpoint::Call& call) { return call.identity().allows(endpoint::Capability::kManagement, {}); }

bool is_anonymous(const endpoint::Call& call) {
  return call.identity().accessor().empty() && call.identity().workload() == nullptr;
}

schema::ACLToken token_of_caller(const state::Snapshot& snapshot, const endpoint::Call& call) {
  auto token = tables::kAclTokens.find(snapshot, call.identity().accessor()).value_or(schema::ACLToken());
  if (is_anonymous(call)) token.add_policies(std::string(kAnonymousPolicy));
  return token;
}

// A page of a kind's rows. `show` makes a row what lists have of it, before a filter sees it; false: it is left out.
template <class Row, state::Storage kStorage>
Outcome<> list_acl_rows(const state::Snapshot& snapshot, const state::ItemTable<Row, kStorage>& table,
                        const schema::QueryOptions& query, schema::QueryMeta* meta,
                        google::protobuf::RepeatedPtrField<Row>* out,
                        const std::type_identity_t<std::function<bool(Row&)>>& show) {
  out->Clear();
  STEPPE_TRY(Page page, Page::open(query, *Row::descriptor()));
  const auto order = page.reverse() ? state::Order::kReverse : state::Order::kForward;
  const std::string& from = page.reverse() ? query.next_token() : std::max(query.prefix(), query.next_token());
  snapshot.each_item(table, from, order, [&](const state::ItemView& item) {
    if (!item.id().starts_with(query.prefix())) return page.reverse();
    Row row = table.decode_or_blank(item);
    if (show(row) && page.take(item.id(), [&]() -> const Row& { return row; })) *out->Add() = std::move(row);
    return !page.done();
  });
  return page.finish(meta);
}

// Oldest first. No index has that order, so each page looks at the keys of all; only its own rows are decoded.
Outcome<> list_tokens_by_age(const state::Snapshot& snapshot, const schema::QueryOptions& query,
                             schema::ACLReply& reply, const std::function<bool(schema::ACLToken&)>& show) {
  reply.clear_tokens();
  STEPPE_TRY(Page page, Page::open(query, *schema::ACLToken::descriptor(), age_key_of_token));
  std::vector<state::ItemView> items;
  state::each_item_below(snapshot, tables::kAclTokens, "", [&](const state::ItemView& item) {
    items.push_back(item);
    return true;
  });
  std::ranges::stable_sort(items, {}, &state::ItemView::create_index);
  if (page.reverse()) std::ranges::reverse(items);
  for (const state::ItemView& item : items) {
    const std::string token = std::format("{}.{}", item.create_index(), item.id());
    const auto decode = [&] {
      auto row = tables::kAclTokens.decode_or_blank(item);
      show(row);
      return row;
    };
    if (page.take(age_key_of_token(token), token, decode)) *reply.add_tokens() = decode();
    if (page.done()) break;
  }
  return page.finish(reply.mutable_meta());
}

Outcome<> look_at_roles(const state::Snapshot& snapshot, const schema::ACLReadRequest& request,
                        const endpoint::Call& call, schema::ACLReply& reply) {
  const schema::ACLToken own = token_of_caller(snapshot, call);
  const auto readable = [&](const schema::ACLRole& role) {
    return manages(call) || std::ranges::contains(own.roles(), role.id(), &schema::ACLLink::id);
  };
  if (call.row().method == Method::kACLListRoles)
    return list_acl_rows(snapshot, tables::kAclRoles, request.query(), reply.mutable_meta(), reply.mutable_roles(),
                         readable);
  reply.clear_role();
  const auto role =
      request.id().empty() ? role_by_name(snapshot, request.name()) : tables::kAclRoles.find(snapshot, request.id());
  if (role ? !readable(*role) : !manages(call)) return endpoint::needs_management(call.identity());
  if (role) *reply.mutable_role() = *role;
  return {};
}

Outcome<> look_at_auth_methods(const state::Snapshot& snapshot, const schema::ACLReadRequest& request, Method method,
                               schema::ACLReply& reply) {
  if (method == Method::kACLGetAuthMethod) {
    reply.clear_method();
    if (auto row = tables::kAuthMethods.find(snapshot, request.id())) *reply.mutable_method() = *row;
    return {};
  }
  // Anybody may list them, to log in.
  const auto stub = [](schema::ACLAuthMethod& whole) {
    schema::ACLAuthMethod shown;
    shown.set_name(whole.name());
    shown.set_type(whole.type());
    shown.set_is_default(whole.is_default());
    shown.set_create_index(whole.create_index());
    shown.set_modify_index(whole.modify_index());
    whole = std::move(shown);
    return true;
  };
  return list_acl_rows(snapshot, tables::kAuthMethods, request.query(), reply.mutable_meta(), reply.mutable_methods(),
                       stub);
}

Outcome<> look_at_binding_rules(const state::Snapshot& snapshot, const schema::ACLReadRequest& request, Method method,
                                schema::ACLReply& reply) {
  if (method == Method::kACLListBindingRules) {
    return list_acl_rows(snapshot, tables::kBindingRules, request.query(), reply.mutable_meta(), reply.mutable_rules(),
                         [](schema::ACLBindingRule&) { return true; });
  }
  reply.clear_rule();
  if (auto row = tables::kBindingRules.find(snapshot, request.id())) *reply.mutable_rule() = *row;
  return {};
}

}  // namespace

void show_role_links(const state::Snapshot& snapshot, schema::ACLToken& token) {
  google::protobuf::RepeatedPtrField<schema::ACLLink> links;
  links.Swap(token.mutable_roles());
  for (schema::ACLLink& link : links) {
    const auto role = tables::kAclRoles.find(snapshot, link.id());
    if (!role) continue;
    link.set_name(role->name());
    *token.add_roles() = link;
  }
  token.clear_digest();
}

Outcome<> AclMethods::look_at_tokens(const state::Snapshot& snapshot, const Read& request, const Call& call,
                                     Reply& reply) {
  if (call.row().method == Method::kACLListTokens) {
    const auto stub = [&](schema::ACLToken& token) {
      show_role_links(snapshot, token);
      token.clear_expiration_ttl();
      return token.global() || !request.global();
    };
    if (request.query().prefix().empty() && !request.global())
      return list_tokens_by_age(snapshot, request.query(), reply, stub);
    return list_acl_rows(snapshot, tables::kAclTokens, request.query(), reply.mutable_meta(), reply.mutable_tokens(),
                         stub);
  }
  reply.clear_token();
  const std::string_view own = call.identity().accessor();
  const std::string_view wanted = request.id().empty() ? own : request.id();
  if ((wanted != own || is_anonymous(call)) && !manages(call)) return endpoint::needs_management(call.identity());
  const auto item = snapshot.item(tables::kAclTokens, wanted);
  if (!item) return {};
  STEPPE_TRY(const Keyring::Opened opened, core_.keyring->open_item(tables::kAclTokens, *item));
  schema::ACLToken& token = *reply.mutable_token();
  token = tables::kAclTokens.decode_or_blank(*item);
  token.set_secret_id(opened.secret.reveal());
  show_role_links(snapshot, token);
  return {};
}

Outcome<> AclMethods::look_at_policies(const state::Snapshot& snapshot, const Read& request, const Call& call,
                                       Reply& reply) {
  const endpoint::Workload* task = call.identity().workload();
  const std::set<std::string> own = task != nullptr ? records_.policies_of_workload(snapshot, *task)
                                                    : policies_of_token(snapshot, token_of_caller(snapshot, call));
  const Method method = call.row().method;
  const bool all = manages(call) && method != Method::kACLGetClaimPolicies;
  if (method != Method::kACLGetPolicy) {
    const auto stub = [&](schema::ACLPolicy& policy) {
      policy.clear_rules();
      return all || own.contains(policy.name());
    };
    return list_acl_rows(snapshot, tables::kAclPolicies, request.query(), reply.mutable_meta(),
                         reply.mutable_policies(), stub);
  }
  reply.clear_policy();
  if (!all && !own.contains(request.id())) return endpoint::needs_management(call.identity());
  if (auto policy = tables::kAclPolicies.find(snapshot, request.id())) {
    policy->set_rules_json(acl::policy_json(policy->rules()).value_or(""));
    *reply.mutable_policy() = *policy;
  }
  return {};
}

Outcome<uint64_t> AclMethods::look(const state::Snapshot& snapshot, const Read& request, const Call& call,
                                   Reply& reply) {
  const Method method = call.row().method;
  switch (method) {
    case Method::kServerReplicateACL: return look_for_region(snapshot, request, reply);
    case Method::kACLResolveToken: {
      STEPPE_TRY(*reply.mutable_grant(), records_.grant({.digest = request.id(), .jwt = Secret(request.jwt())}));
      return acl_version(snapshot);
    }
    case Method::kACLListTokens:
    case Method::kACLGetToken:
      STEPPE_TRY_VOID(look_at_tokens(snapshot, request, call, reply));
      return snapshot.item_index(tables::kAclTokens);
    case Method::kACLListRoles:
    case Method::kACLGetRole:
      STEPPE_TRY_VOID(look_at_roles(snapshot, request, call, reply));
      return snapshot.item_index(tables::kAclRoles);
    case Method::kACLListAuthMethods:
    case Method::kACLGetAuthMethod:
      STEPPE_TRY_VOID(look_at_auth_methods(snapshot, request, method, reply));
      return snapshot.item_index(tables::kAuthMethods);
    case Method::kACLListBindingRules:
    case Method::kACLGetBindingRule:
      STEPPE_TRY_VOID(look_at_binding_rules(snapshot, request, method, reply));
      return snapshot.item_index(tables::kBindingRules);
    default:
      STEPPE_TRY_VOID(look_at_policies(snapshot, request, call, reply));
      return snapshot.item_index(tables::kAclPolicies);
  }
}

}  // namespace steppe::server

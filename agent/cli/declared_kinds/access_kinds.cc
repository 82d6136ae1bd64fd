// Policies, roles, auth methods and binding rules.
#include <algorithm>
#include <format>

#include "agent/acl/auth_method.h"
#include "agent/acl/policy.h"
#include "agent/cli/declared_blocks/block_writer.h"
#include "agent/cli/declared_blocks/cluster_blocks.h"
#include "agent/cli/declared_blocks/spellings.h"
#include "agent/cli/declared_blocks/variable_call.h"
#include "agent/cli/declared_kinds/api_kind.h"
#include "agent/cli/declared_kinds/kinds.h"
#include "agent/schema/codec.h"
#include "init/base/text.h"

namespace steppe::cli::declared::kinds {
namespace {

std::vector<std::string> linked_names(const Json& value, std::string_view member) {
  std::vector<std::string> names;
  for (const Json& link : items_at(value, member)) names.push_back(at(link, "Name").text());
  return names;
}

Json sorted_set(const std::vector<std::string>& names) {
  const std::set<std::string> unique(names.begin(), names.end());
  return json_texts({unique.begin(), unique.end()});
}

// Returns the caller's token for a removal, and else nothing.
io::Task<Result<Json>> check_access_change(Session& session, const Change& change) {
  if (change.action == Action::kRemove) co_return co_await fetch_json(session, "/v1/acl/token/self");
  if (change.action != Action::kCreate) co_return Json();

  STEPPE_CO_TRY(const Json methods, co_await fetch_json(session, "/v1/acl/auth-methods"));
  if (is_absent(methods))
    co_return Error(Code::kInvalid, "this cluster has no ACLs: turn them on, or take this out of the folder");
  co_return Json();
}

const BlockKeys& policy_keys() {
  static const BlockKeys kKeys = [] {
    BlockKeys keys = cluster_block("policy").keys;
    keys.push_back(key("rules", "Rules"));
    return keys;
  }();
  return kKeys;
}

// Git and editors change the ends of lines and files.
Json policy_of(const Json& row) {
  std::string rules = std::string(trim(at(row, "Rules").text())) + "\n";
  std::erase(rules, '\r');

  Json policy = row;
  slot(policy, "Rules").set_text(rules);
  return policy;
}

Result<Blocks> read_policies(Folder& folder) {
  STEPPE_TRY(const Blocks headers, blocks_in(folder, "policy"));
  std::map<std::string, Block> unused;
  for (const Block& header : headers) {
    const Json& job = at(header.value, "JobACL");
    for (const auto& [part, whole] : {std::pair{"JobID", "Namespace"}, {"Group", "JobID"}, {"Task", "Group"}}) {
      if (!at(job, part).text().empty() && at(job, whole).text().empty())
        return {Code::kInvalid, header.origin + ": a task needs its group, a group its job, and a job its namespace"};
    }
    unused[at(header.value, "Name").text()] = header;
  }

  Blocks blocks;
  for (const std::string& path : spec_files(folder, "policies")) {
    const std::string file = path.substr(path.rfind('/') + 1);
    STEPPE_TRY(const std::string name,
               spelling::acl_name(file.substr(0, file.find('.'))).wrap(path + ": the file's name"));
    STEPPE_TRY(const std::string rules, folder.read(path));
    STEPPE_TRY_VOID(acl::parse_policy(rules).wrap(path));

    Json policy = unused[name].value;
    unused.erase(name);
    slot(policy, "Name").set_text(name);
    slot(policy, "Rules").set_text(rules);
    blocks.push_back({.value = policy_of(policy), .origin = path});
  }

  if (unused.empty()) return blocks;
  const auto& [name, header] = *unused.begin();
  return {Code::kInvalid,
          std::format("{}: policies/{}.hcl is missing: add it, or remove this block", header.origin, name)};
}

void write_policy(const Json& policy, Export& out) {
  const std::string& rules = at(policy, "Rules").text();
  out.files[std::format("policies/{}.{}", file_name_of(at(policy, "Name").text()),
                        rules.starts_with('{') ? "json" : "hcl")] = rules;

  const BlockType& header = cluster_block("policy");
  if (!body_text(header.keys, policy).empty()) out.blocks.push_back(block_text(header, policy));
}

Step check_policy(Session& session, Change& change) {
  for (const std::string& space : texts_at(declaration(change.live), "DeletedNamespaces")) {
    if (change.wanted == nullptr) break;
    if (!session.declared.contains({"namespace", "", space})) {
      change.notes.push_back(
          std::format("it gives nothing in {}, which was deleted, until it is written again", space));
      continue;
    }
    change.action = Action::kUpdate;
    change.details.push_back("~ it applies to the new namespace " + space);
  }

  STEPPE_CO_TRY_VOID(co_await check_access_change(session, change));
  if (change.action == Action::kCreate || change.action == Action::kUpdate) {
    const std::string rules = at(declaration(change.wanted), "Rules").text();
    STEPPE_CO_TRY_VOID(acl::check_new_policy(rules, at(declaration(change.live), "Rules").text()));
    STEPPE_CO_TRY_VOID(acl::parse_policy(rules, &change.notes));
  }
  co_return Result<>();
}

constexpr ApiKind kPolicy{
    .name = "policy",
    .stage = Stage::kAccess,
    .in_nomad = true,
    .file = {policy_keys, read_policies, write_policy},
    .named_by = "Name",
    .list = "/v1/acl/policies",
    .detail = "/v1/acl/policy/{Name}",
    .put = "/v1/acl/policy/{Name}",
    .remove = "/v1/acl/policy/{Name}",
    .declaration_of = policy_of,
    .check = check_policy,
};

// A role whose policies were all deleted gives nothing, and cannot be created.
bool has_no_policy(const Json& role) { return texts_at(role, "Policies").empty(); }

// A role keeps the names of deleted policies, with which it could not be written again.
io::Task<Result<Rows>> fetch_roles(Session& session) {
  STEPPE_CO_TRY(const Json roles, co_await fetch_json(session, "/v1/acl/roles"));
  STEPPE_CO_TRY(const Json policies, co_await fetch_json(session, "/v1/acl/policies"));
  const std::vector<std::string> existing = linked_names(policies, "");

  Rows rows = items_at(roles, "");
  for (Json& role : rows) {
    std::vector<std::string> names = linked_names(role, "Policies");
    std::erase_if(names, [&](const std::string& name) {
      return !std::ranges::contains(existing, name) && !session.declared.contains({"policy", "", name});
    });
    slot(role, "Policies") = sorted_set(names);
  }
  co_return rows;
}

Result<> sort_policies(Json& role) {
  slot(role, "Policies") = sorted_set(texts_at(role, "Policies"));
  return {};
}

std::vector<Key> policies_of(const Json& role) {
  std::vector<Key> keys;
  for (const std::string& name : texts_at(role, "Policies")) keys.push_back({"policy", "", name});
  return keys;
}

void link_policies(Json& role) {
  for (Json& policy : *slot(role, "Policies").mutable_list()->mutable_items()) policy = json_with("Name", policy);
}

Step check_role(Session& session, Change& change) {
  STEPPE_CO_TRY_VOID(co_await check_access_change(session, change));
  co_return Result<>();
}

constexpr ApiKind kRole{
    .name = "role",
    .stage = Stage::kAccess,
    .in_nomad = true,
    .block = "role",
    .named_by = "Name",
    .put = "/v1/acl/role/{ID}",
    .remove = "/v1/acl/role/{ID}",
    .carried = "ID",
    .fetch = fetch_roles,
    .is_built_in = has_no_policy,
    .validate = sort_policies,
    .needs = policies_of,
    .check = check_role,
    .prepare = link_policies,
};

// A token does not say which login has made it, but all such tokens expire.
Step check_login(Session& session, Change& change) {
  STEPPE_CO_TRY(const Json token, co_await check_access_change(session, change));
  if (!is_absent(at(token, "ExpirationTime")))
    change.kept_because = "your token expires, so it may come from this login";
  co_return Result<>();
}

Result<> refuse_faults(const std::vector<std::string>& faults) {
  if (faults.empty()) return {};
  return {Code::kInvalid, join(faults, "; ")};
}

Json auth_method_of(const Json& row) {
  Json method = row;
  Json& secret = slot(method, "Config.OIDCClientSecret");
  secret = secret.text().empty() ? Json() : secret_at({"auth-method", at(row, "Name").text()}, "client_secret");
  return method;
}

std::string client_assertion_of(const Json& method) {
  if (is_absent(at(method, "Config.OIDCClientAssertion"))) return "";
  return std::format("The client assertion of the auth method {}: give it a client secret.", at(method, "Name").text());
}

Result<> validate_auth_method(Json& value) {
  Json plain = value;
  for (Json* secret : variable_slots(plain)) secret->set_text("redacted");

  schema::ACLAuthMethod method;
  STEPPE_TRY_VOID(schema::read_json(schema::write_json(plain), &method));
  return refuse_faults(acl::check_auth_method(method, Duration::zero(), Duration::max()));
}

constexpr ApiKind kAuthMethod{
    .name = "auth method",
    .stage = Stage::kAccess,
    .in_nomad = true,
    .block = "auth_method",
    .named_by = "Name",
    .list = "/v1/acl/auth-methods",
    .detail = "/v1/acl/auth-method/{Name}",
    .put = "/v1/acl/auth-method",
    .remove = "/v1/acl/auth-method/{Name}",
    .declaration_of = auth_method_of,
    .left_out = client_assertion_of,
    .validate = validate_auth_method,
    .keeps_secrets = [](const Json&, const Json&) { return true; },
    .kept_secret = "redacted",
    .check = check_login,
};

Result<> validate_binding_rule(Json& value) {
  schema::ACLBindingRule rule;
  STEPPE_TRY_VOID(schema::read_json(schema::write_json(value), &rule));
  return refuse_faults(acl::check_binding_rule(rule));
}

// The selector is no part of the name: a narrower one must replace the wider one also without -prune.
constexpr ApiKind kBindingRule{
    .name = "binding rule",
    .stage = Stage::kAccess,
    .in_nomad = true,
    .block = "binding_rule",
    .named_by = "AuthMethod BindType BindName",
    .list = "/v1/acl/binding-rules",
    .detail = "/v1/acl/binding-rule/{ID}",
    .put = "/v1/acl/binding-rule/{ID}",
    .remove = "/v1/acl/binding-rule/{ID}",
    .carried = "ID",
    .validate = validate_binding_rule,
    .needs = [](const Json& rule) { return std::vector<Key>{{"auth method", "", at(rule, "AuthMethod").text()}}; },
    .check = check_login,
};

}  // namespace

std::vector<Kind> access_kinds() {
  return {kind_of<kPolicy>(), kind_of<kRole>(), kind_of<kAuthMethod>(), kind_of<kBindingRule>()};
}

}  // namespace steppe::cli::declared::kinds

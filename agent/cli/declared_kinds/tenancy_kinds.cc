// Quotas, node pools and namespaces, in the files of their `apply` commands.
#include <algorithm>
#include <format>

#include "agent/cli/core/spec_file.h"
#include "agent/cli/declared_blocks/block_writer.h"
#include "agent/cli/declared_blocks/spellings.h"
#include "agent/cli/declared_kinds/api_kind.h"
#include "agent/cli/node/pool_file.h"
#include "agent/schema/codec.h"
#include "agent/schema/tenancy.pb.h"
#include "init/base/text.h"

namespace steppe::cli::declared::kinds {
namespace {

using enum Takes;

// The way through the message checks the types, and spells the members as the servers do.
Result<Blocks> read_specs(Folder& folder, std::string_view directory, std::string_view type,
                          google::protobuf::Message&& message) {
  Blocks blocks;
  for (const std::string& path : spec_files(folder, directory)) {
    STEPPE_TRY(const std::string text, read_spec({folder.full_path(path), type, path.ends_with(".json")}));
    STEPPE_TRY_VOID(schema::read_json(text, &message, {.unknown_keys = schema::UnknownKeys::kReject}).wrap(path));
    STEPPE_TRY(Json value, json_of(message));
    blocks.push_back({.value = std::move(value), .origin = path});
  }
  return blocks;
}

std::string spec_path(std::string_view directory, const Json& value, std::string_view suffix = "hcl") {
  return std::format("{}/{}.{}", directory, file_name_of(at(value, "Name").text()), suffix);
}

// clang-format off

const BlockKeys& quota_keys() {
  static const BlockKeys kKeys{
      key("name", "Name"),
      key("description", "Description"),
      nested("limit", "Limits", kBlocks, {
          key("region", "Region"),
          nested("region_limit", "RegionLimit", kBlock, {
              key("cpu", "CPU", kCount),
              key("cores", "Cores", kCount),
              key("memory", "MemoryMB", kCount),
              key("memory_max", "MemoryMaxMB", kCount),
              nested("storage", "Storage", kBlock, {
                  key("variables", "VariablesMB", kCount),
                  key("host_volumes", "HostVolumesMB", kCount),
                  key("content", "ContentMB", kCount)})})})};
  return kKeys;
}

const BlockKeys& pool_keys() {
  static const BlockKeys kKeys{
      key("description", "Description"),
      key("node_identity_ttl", "NodeIdentityTTL", kText, "24h0m0s"),
      key("meta", "Meta", kPairs),
      nested("scheduler_config", "SchedulerConfiguration", kBlock, {
          key("scheduler_algorithm", "SchedulerAlgorithm"),
          key("memory_oversubscription_enabled", "MemoryOversubscriptionEnabled", kFlag).omitted(IfOmitted::kUnset)})};
  return kKeys;
}

const BlockKeys& namespace_keys() {
  static const BlockKeys kChoice{
      key("default", "Default"),
      key("allowed", "Allowed", kTexts).omitted(IfOmitted::kUnset),
      key("denied", "Denied", kTexts)};
  static const BlockKeys kKeys{
      key("name", "Name"),
      key("description", "Description"),
      key("quota", "Quota"),
      nested("capabilities", "Capabilities", kBlock, {
          key("enabled_task_drivers", "EnabledTaskDrivers", kTexts),
          key("disabled_task_drivers", "DisabledTaskDrivers", kTexts),
          key("enabled_network_modes", "EnabledNetworkModes", kTexts),
          key("disabled_network_modes", "DisabledNetworkModes", kTexts)}),
      nested("node_pool_config", "NodePoolConfiguration", kBlock, kChoice),
      nested("vault", "VaultConfiguration", kBlock, kChoice),
      nested("consul", "ConsulConfiguration", kBlock, kChoice),
      key("meta", "Meta", kPairs),
      key("required_extra_claims", "RequiredExtraClaims", kPairs),
      key("optional_extra_claims", "OptionalExtraClaims", kPairs)};
  return kKeys;
}

// clang-format on

Result<Blocks> read_quotas(Folder& folder) { return read_specs(folder, "quotas", "QuotaSpec", schema::QuotaSpec()); }
void write_quota(const Json& quota, Export& out) {
  out.files[spec_path("quotas", quota)] = body_text(quota_keys(), quota);
}

Result<> take_older_quota_key(Json& quota) {
  for (Json& limit : *slot(quota, "Limits").mutable_list()->mutable_items()) {
    Json& variables = slot(limit, "RegionLimit.Storage.VariablesMB");
    if (variables.integer() == 0) variables.set_integer(at(limit, "VariablesLimit").integer());
  }
  return {};
}

// A namespace is never pruned, so one that has left the folder may still have the quota.
Step check_quota(Session& session, Change& change) {
  if (change.action != Action::kRemove) co_return Result<>();

  STEPPE_CO_TRY(const Json spaces, co_await fetch_json(session, "/v1/namespaces"));
  for (const Json& space : spaces.list().items()) {
    const std::string& name = at(space, "Name").text();
    if (at(space, "Quota").text() == change.live->name && !session.declared.contains({"namespace", "", name}))
      change.kept_because = std::format("the namespace {} has it", name);
  }
  co_return Result<>();
}

constexpr ApiKind kQuota{
    .name = "quota",
    .stage = Stage::kTenancy,
    .in_nomad = true,
    .file = {quota_keys, read_quotas, write_quota},
    .named_by = "Name",
    .list = "/v1/quotas",
    .put = "/v1/quota",
    .remove = "/v1/quota/{Name}",
    .validate = take_older_quota_key,
    .check = check_quota,
};

// A pool's file has Go's durations, without days.
Json pool_of(const Json& row) {
  Json pool = row;
  Json& ttl = slot(pool, "NodeIdentityTTL");
  const Duration span = parse_duration(ttl.text()).value_or(Duration(ttl.integer()));
  ttl = span == Duration::zero() ? Json() : json_text(format_duration(span));
  return pool;
}

bool is_built_in_pool(const Json& pool) {
  return at(pool, "Name").text() == "default" || at(pool, "Name").text() == "all";
}

Result<Blocks> read_pools(Folder& folder) {
  Blocks blocks;
  for (const std::string& path : spec_files(folder, "pools")) {
    STEPPE_TRY(const schema::NodePoolView pool, read_pool_file(folder.full_path(path), path.ends_with(".json")));
    STEPPE_TRY(const Json value, json_of(pool));
    if (is_built_in_pool(value))
      return {Code::kInvalid, std::format("{}: the pool {} is built in, and cannot be changed", path, pool.name())};
    blocks.push_back({.value = pool_of(value), .origin = path});
  }
  return blocks;
}

void write_pool(const Json& pool, Export& out) {
  // Its HCL has templates, and no quoted keys.
  const std::string text = block_text({"node_pool", {key("NAME", "Name")}, pool_keys()}, pool);
  if (!text.contains("${") && !text.contains("%{") && !text.contains("\n    \"")) {
    out.files[spec_path("pools", pool)] = text;
    return;
  }

  Json declared = json_with("Name", at(pool, "Name"));
  for (const BlockKey& key : pool_keys()) slot(declared, key.member) = at(pool, key.member);
  out.files[spec_path("pools", pool, "json")] = schema::write_json(declared, {.style = json::Style::kPretty}) + "\n";
}

Step check_pool(Session& session, Change& change) {
  if (change.action != Action::kRemove) co_return Result<>();

  STEPPE_CO_TRY(const Json nodes,
                co_await fetch_json(session, route_of("/v1/node/pool/{Name}/nodes", declaration(change.live))));
  if (!nodes.list().items().empty()) change.kept_because = "it has nodes";
  co_return Result<>();
}

Step declare_pool(Session&, const Object& pool, schema::FolderObject& out) {
  Json members = json_with("Name", json_text(pool.name));
  slot(members, "SchedulerConfiguration") = at(declaration(&pool), "SchedulerConfiguration");
  co_return schema::read_json(schema::write_json(members), out.mutable_pool());
}

constexpr ApiKind kPool{
    .name = "node pool",
    .stage = Stage::kTenancy,
    .in_nomad = true,
    .file = {pool_keys, read_pools, write_pool},
    .named_by = "Name",
    .list = "/v1/node/pools",
    .put = "/v1/node/pool/{Name}",
    .remove = "/v1/node/pool/{Name}",
    .declaration_of = pool_of,
    .is_built_in = is_built_in_pool,
    .check = check_pool,
    .declare = declare_pool,
};

Result<Blocks> read_namespaces(Folder& folder) {
  return read_specs(folder, "namespaces", "Namespace", schema::NamespaceView());
}
void write_namespace(const Json& space, Export& out) {
  out.files[spec_path("namespaces", space)] = body_text(namespace_keys(), space);
}

bool is_untouched_default(const Json& space) {
  return shown_fields(namespace_keys(), space) ==
         Fields{{"name", R"("default")"}, {"description", R"("Default shared namespace")"}};
}

Result<> validate_namespace(Json& space) {
  STEPPE_TRY_VOID(spelling::acl_name(at(space, "Name").text()).wrap("name"));
  return {};
}

Step declare_namespace(Session&, const Object& space, schema::FolderObject& out) {
  co_return schema::read_json(schema::write_json(declaration(&space)), out.mutable_space());
}

constexpr ApiKind kNamespace{
    .name = "namespace",
    .stage = Stage::kTenancy,
    .in_nomad = true,
    .file = {namespace_keys, read_namespaces, write_namespace},
    .named_by = "Name",
    .list = "/v1/namespaces",
    .put = "/v1/namespace",
    .is_built_in = is_untouched_default,
    .left_out = [](const Json&) { return std::string("ACL tokens, and the configuration and metadata of each node."); },
    .validate = validate_namespace,
    .needs = [](const Json& space) { return std::vector<Key>{{"quota", "", at(space, "Quota").text()}}; },
    .declare = declare_namespace,
};

}  // namespace

std::vector<Kind> tenancy_kinds() { return {kind_of<kQuota>(), kind_of<kPool>(), kind_of<kNamespace>()}; }

}  // namespace steppe::cli::declared::kinds

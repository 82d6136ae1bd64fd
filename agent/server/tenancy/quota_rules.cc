#include "agent/server/tenancy/quota_rules.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/schema/tenancy.pb.h"
#include "agent/server/content/rows.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/tenancy/variable_rules.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "init/base/bytes.h"

namespace steppe::server {
namespace {

constexpr int64_t kQuotaMib = int64_t{1} << 20;

const schema::QuotaLimit* limit_in_region(const schema::QuotaSpec& quota, std::string_view region) {
  const auto found = std::ranges::find(quota.limits(), region, &schema::QuotaLimit::region);
  return found == quota.limits().end() ? nullptr : &*found;
}

scheduler::QuotaAmount allocs_under_quota(const state::Snapshot& snapshot, std::string_view quota) {
  scheduler::QuotaAmount used;
  for (const std::string& space : namespaces_under(snapshot, quota)) {
    snapshot.each_job(state::job_key(space, ""), state::Order::kForward, [&](const state::JobView& job) {
      if (job.ns() != space) return false;
      for (const state::AllocView& alloc : snapshot.allocs_by_job(space, job.id(), state::Incarnation::kAny)) {
        if (!alloc.terminal()) used.add(scheduler::QuotaAmount::of(alloc.usage()));
      }
      return true;
    });
  }
  return used;
}

int64_t variable_bytes_under_quota(const state::Snapshot& snapshot, std::string_view quota) {
  int64_t bytes = 0;
  for (const std::string& space : namespaces_under(snapshot, quota)) {
    each_variable(snapshot, {.space = space}, [&](const VariableRow& row) {
      bytes += std::ssize(row.item.value());
      return true;
    });
  }
  return bytes;
}

// The last one counts as a whole.
int64_t in_quota_mib(int64_t bytes) { return (bytes + kQuotaMib - 1) / kQuotaMib; }

}  // namespace

std::optional<schema::QuotaSpec> find_quota(const state::Snapshot& snapshot, std::string_view name) {
  return tables::kQuotas.find(snapshot, name);
}

std::string quota_name_of(const state::Snapshot& snapshot, std::string_view space) {
  if (snapshot.item_index(tables::kQuotas) == 0) return {};
  const auto found = find_namespace(snapshot, space);
  return found ? found->quota() : std::string();
}

std::vector<std::string> namespaces_under(const state::Snapshot& snapshot, std::string_view quota) {
  std::vector<std::string> names;
  for (const schema::NamespaceView& space : all_namespaces(snapshot)) {
    if (space.quota() == quota) names.push_back(space.name());
  }
  return names;
}

int64_t content_bytes_under_quota(const state::Snapshot& snapshot, std::string_view quota) {
  uint64_t bytes = 0;
  for (const std::string& space : namespaces_under(snapshot, quota)) bytes += content::pushed_bytes(snapshot, space);
  return static_cast<int64_t>(bytes);
}

std::vector<std::string> check_quota(const schema::QuotaSpec& quota) {
  std::vector<std::string> errors = check_name_and_description(quota.name(), quota.description());
  if (quota.limits().empty()) errors.emplace_back("must provide at least one quota limit");
  std::set<std::string> regions;
  for (const schema::QuotaLimit& limit : quota.limits()) {
    if (limit.region().empty()) errors.emplace_back("a limit must name its region");
    else if (!regions.insert(limit.region()).second)
      errors.push_back(std::format("region \"{}\" has more than one limit", limit.region()));
    if (!limit.has_region_limit()) errors.emplace_back("a limit must have a region_limit");
    const schema::QuotaResources& most = limit.region_limit();
    for (const auto& [given, key] : {std::pair{!most.devices().empty(), "device"},
                                     {most.numa().has_object(), "numa"},
                                     {most.secrets_mb() != 0, "secrets"},
                                     {!most.node_pools().empty(), "node_pool"},
                                     {most.storage().host_volumes_mb() != 0, "host_volumes"}}) {
      if (given) errors.push_back(std::format("this version cannot limit \"{}\"", key));
    }
  }
  return errors;
}

std::optional<scheduler::Quota> quota_for(const state::Snapshot& snapshot, std::string_view space,
                                          std::string_view region) {
  const auto quota = find_quota(snapshot, quota_name_of(snapshot, space));
  const schema::QuotaLimit* limit = quota ? limit_in_region(*quota, region) : nullptr;
  if (limit == nullptr) return std::nullopt;
  const schema::QuotaResources& most = limit->region_limit();
  return scheduler::Quota{.name = quota->name(),
                          .limit = {most.cpu(), most.cores(), most.memory_mb(), most.memory_max_mb()},
                          .used = allocs_under_quota(snapshot, quota->name())};
}

schema::QuotaUsage usage_of_quota(const state::Snapshot& snapshot, const schema::QuotaSpec& quota,
                                  std::string_view region) {
  schema::QuotaUsage usage;
  usage.set_name(quota.name());
  usage.set_create_index(quota.create_index());
  usage.set_modify_index(std::max({quota.modify_index(), snapshot.table_index(state::Table::kAllocs),
                                   snapshot.item_index(tables::kNamespaces), snapshot.item_index(tables::kVariables),
                                   snapshot.item_index(tables::kContentBlobs)}));
  const schema::QuotaLimit* limit = limit_in_region(quota, region);
  if (limit == nullptr) return usage;
  schema::QuotaLimit& shown = (*usage.mutable_used())[base64(as_bytes(limit->hash()))];
  shown.set_region(limit->region());
  shown.set_hash(limit->hash());
  const scheduler::QuotaAmount used = allocs_under_quota(snapshot, quota.name());
  schema::QuotaResources& out = *shown.mutable_region_limit();
  out.set_cpu(used.cpu);
  out.set_cores(used.cores);
  out.set_memory_mb(used.memory_mb);
  out.set_memory_max_mb(used.memory_max_mb);
  out.mutable_storage()->set_variables_mb(in_quota_mib(variable_bytes_under_quota(snapshot, quota.name())));
  out.mutable_storage()->set_content_mb(in_quota_mib(content_bytes_under_quota(snapshot, quota.name())));
  shown.set_variables_limit(out.storage().variables_mb());
  return usage;
}

Result<> check_room_for_variables(const state::Snapshot& snapshot, std::string_view space, std::string_view region,
                                  int64_t more_bytes) {
  const auto quota = find_quota(snapshot, quota_name_of(snapshot, space));
  const schema::QuotaLimit* limit = quota ? limit_in_region(*quota, region) : nullptr;
  const int64_t most = limit == nullptr ? 0 : limit->region_limit().storage().variables_mb();
  if (most == 0 || more_bytes <= 0) return {};
  const int64_t needed = in_quota_mib(variable_bytes_under_quota(snapshot, quota->name()) + more_bytes);
  if (needed <= most) return {};
  return Error(Code::kExhausted, std::format("quota \"{}\": variables exhausted ({} MiB needed > {} limit)",
                                             quota->name(), needed, most));
}

Result<> check_room_for_content(const state::Snapshot& snapshot, std::string_view space, std::string_view region,
                                int64_t more_bytes) {
  const auto quota = find_quota(snapshot, quota_name_of(snapshot, space));
  const schema::QuotaLimit* limit = quota ? limit_in_region(*quota, region) : nullptr;
  const int64_t most = limit == nullptr ? 0 : limit->region_limit().storage().content_mb();
  if (most == 0 || more_bytes <= 0) return {};

  const int64_t needed = in_quota_mib(content_bytes_under_quota(snapshot, quota->name()) + more_bytes);
  if (needed <= most) return {};
  return Error(Code::kExhausted,
               std::format("quota \"{}\": content exhausted ({} MiB needed > {} limit)", quota->name(), needed, most));
}

}  // namespace steppe::server

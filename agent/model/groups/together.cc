#include "agent/model/groups/together.h"

#include <algorithm>
#include <set>

#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/private_ports.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/groups/task_check.h"
#include "agent/model/hub/model_source.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::model {

bool stays_together(const schema::Job& job) { return job_settings::kTogether.of(job).is_on(); }

uint64_t instance_count(const schema::Job& job) {
  return stays_together(job) ? job_settings::kInstances.of(job).number.value_or(1) : 1;
}

uint64_t instance_of_alloc(const schema::Job& job, std::string_view alloc_name) {
  const size_t open = alloc_name.rfind('[');
  if (open == std::string_view::npos) return 0;
  return parse_uint(alloc_name.substr(open + 1, alloc_name.size() - open - 2)).value_or(0) % instance_count(job);
}

uint64_t count_per_instance(const schema::Job& job, const schema::TaskGroup& group) {
  const uint64_t instances = instance_count(job);
  return (static_cast<uint64_t>(std::max<int64_t>(group.count(), 0)) + instances - 1) / instances;
}

std::vector<std::string> networks_of(const schema::TaskGroup& group) {
  std::set<std::string> networks;
  for (const std::string_view name : job_settings::kNetworks.of(group).list()) networks.insert(lower(name));
  if (networks.empty()) return {std::string(job_settings::kNetworks.fallback)};
  return {networks.begin(), networks.end()};
}

std::vector<GroupName> names_of(const schema::TaskGroup& group) {
  std::set<GroupName> names;
  for (const std::string& network : networks_of(group)) {
    names.insert({network, lower(group.name())});

    for (const std::string_view alias : job_settings::kAliases.of(group).list()) {
      const size_t colon = alias.find(':');
      if (colon == std::string_view::npos) names.insert({network, lower(alias)});
      else if (lower(alias.substr(0, colon)) == network) names.insert({network, lower(alias.substr(colon + 1))});
    }
  }
  return {names.begin(), names.end()};
}

std::string needed_features(const schema::Job& job, const schema::TaskGroup& group) {
  std::vector<std::string> features;
  if (needs_docker_feature(job, group)) features.emplace_back(kDockerFeature);
  if (std::ranges::any_of(group.tasks(), asks_for_check)) features.emplace_back(kCheckFeature);
  if (std::ranges::any_of(group.tasks(), hub::has_model)) features.emplace_back(hub::kModelsFeature);
  if (runs_once(job, group) || !dependencies_of(group).empty() || std::ranges::any_of(group.tasks(), is_awaited))
    features.emplace_back(kOrderFeature);
  if (job_settings::kPrivatePorts.of(group).is_given) features.emplace_back(kPrivatePortsFeature);
  if (std::ranges::any_of(group.tasks(), needs_image_port)) features.emplace_back(kImagePortFeature);
  if (stays_together(job)) features.emplace_back(kTogetherFeature);
  return join(features, ",");
}

}  // namespace steppe::model

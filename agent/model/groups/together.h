#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace steppe::schema {
class Job;
class TaskGroup;
}  // namespace steppe::schema

// A job can keep its groups on one node, in a network of their own (decision 0360). It says so by meta keys, which
// Nomad parses too. A job may have several such sets, and each allocation belongs to one by its index. Pure.
namespace steppe::model {

// A node lists in this attribute which of the settings of groups and checks it acts on. An earlier release
// would ignore them in silence.
inline constexpr const char* kJobFeaturesAttribute = "steppe.job_features";
inline constexpr const char *kTogetherFeature = "together", *kOrderFeature = "order", *kCheckFeature = "healthcheck";

bool stays_together(const schema::Job& job);
// At least 1.
uint64_t instance_count(const schema::Job& job);
uint64_t instance_of_alloc(const schema::Job& job, std::string_view alloc_name);
// How many allocations of the group each instance has.
uint64_t count_per_instance(const schema::Job& job, const schema::TaskGroup& group);

// In lower case. Without the key, it is "default".
std::vector<std::string> networks_of(const schema::TaskGroup& group);

struct GroupName {
  std::string network, name;  // in lower case
  auto operator<=>(const GroupName&) const = default;
};
// The group's own name and its aliases, on each network that they hold on. Sorted.
std::vector<GroupName> names_of(const schema::TaskGroup& group);

// What the group needs in kJobFeaturesAttribute, with commas between. Empty for most.
std::string needed_features(const schema::Job& job, const schema::TaskGroup& group);

}  // namespace steppe::model

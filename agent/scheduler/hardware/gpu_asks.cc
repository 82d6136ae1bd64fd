#include "agent/scheduler/hardware/gpu_asks.h"

#include <algorithm>
#include <map>

#include "agent/model/devices/device_asks.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "drivers/api/cuda_requirements.h"
#include "init/base/text.h"

namespace steppe::scheduler {
namespace {

bool is_on_ids(const schema::Constraint& constraint) { return constraint.l_target() == "${device.ids}"; }

std::vector<std::string> cards_by_address(const schema::RequestedDevice& ask, const schema::Node& node) {
  std::map<std::string, std::string> cards;
  for (const schema::NodeDeviceResource& group : node.node_resources().devices()) {
    if (group.type() != "gpu" || !model::device_name_matches(ask.name(), {group.vendor(), group.type(), group.name()}))
      continue;

    // A card's first share has its plain id.
    for (const schema::NodeDevice& instance : group.instances()) {
      if (instance.has_locality()) cards.emplace(instance.locality().pci_bus_id(), instance.id());
    }
  }

  std::vector<std::string> ids;
  ids.reserve(cards.size());
  for (auto& [address, id] : cards) ids.push_back(std::move(id));
  return ids;
}

}  // namespace

std::string unmet_by_driver(const schema::Task& task, const schema::NodeDeviceResource& group) {
  const auto& of_image = task.image_pin().gpu_requirements();
  if (of_image.empty() || group.vendor() != "nvidia") return "";

  std::vector<std::string> env(of_image.begin(), of_image.end());
  for (const auto& [name, value] : task.env()) {
    if (!cuda::is_requirement(name)) continue;
    if (value.contains("${")) return "";
    env.emplace_back(name).append("=").append(value);
  }

  return cuda::unmet_requirement(env, [&](std::string_view name) {
    const auto found = group.attributes().find(std::string(name));
    return found == group.attributes().end() ? "" : found->second.string_value();
  });
}

schema::RequestedDevice without_card_ids(const schema::RequestedDevice& ask) {
  schema::RequestedDevice out = ask;
  auto& all = *out.mutable_constraints();
  all.erase(std::remove_if(all.begin(), all.end(), is_on_ids), all.end());
  return out;
}

schema::RequestedDevice with_card_ids(const schema::RequestedDevice& ask, const schema::Node& node) {
  schema::RequestedDevice out = ask;
  if (std::ranges::none_of(ask.constraints(), is_on_ids)) return out;

  const std::vector<std::string> cards = cards_by_address(ask, node);
  for (schema::Constraint& constraint : *out.mutable_constraints()) {
    if (!is_on_ids(constraint) || !constraint.operand().starts_with("set_contains")) continue;

    std::vector<std::string> ids;
    for (const std::string_view word : split(constraint.r_target(), ',')) {
      const uint64_t index = parse_uint(trim(word)).value_or(cards.size());
      ids.emplace_back(index < cards.size() ? cards[index] : word);
    }
    constraint.set_r_target(join(ids, ","));
  }
  return out;
}

}  // namespace steppe::scheduler

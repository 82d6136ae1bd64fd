#include "agent/scheduler/hardware/device_ledger.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <format>

#include "agent/model/devices/device_asks.h"
#include "agent/model/groups/shared_gpu.h"
#include "agent/scheduler/hardware/gpu_asks.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "init/base/text.h"

namespace steppe::scheduler {
namespace {

enum class Quantity : uint8_t { kNone, kBytes, kByteRate, kHertz, kWatt };

struct Unit {
  std::string_view name;
  Quantity quantity;
  double factor;
};

constexpr double kKibi = 1024.0;
// Longer names first where one is the tail of another ("MiB/s" before "MiB", "mW" and "MW" before "W").
constexpr std::array kUnits{
    Unit{"KiB/s", Quantity::kByteRate, kKibi},
    Unit{"MiB/s", Quantity::kByteRate, kKibi * kKibi},
    Unit{"GiB/s", Quantity::kByteRate, kKibi * kKibi * kKibi},
    Unit{"TiB/s", Quantity::kByteRate, kKibi * kKibi * kKibi * kKibi},
    Unit{"PiB/s", Quantity::kByteRate, kKibi * kKibi * kKibi * kKibi * kKibi},
    Unit{"EiB/s", Quantity::kByteRate, kKibi * kKibi * kKibi * kKibi * kKibi * kKibi},
    Unit{"kB/s", Quantity::kByteRate, 1e3},
    Unit{"KB/s", Quantity::kByteRate, 1e3},
    Unit{"MB/s", Quantity::kByteRate, 1e6},
    Unit{"GB/s", Quantity::kByteRate, 1e9},
    Unit{"TB/s", Quantity::kByteRate, 1e12},
    Unit{"PB/s", Quantity::kByteRate, 1e15},
    Unit{"EB/s", Quantity::kByteRate, 1e18},
    Unit{"KiB", Quantity::kBytes, kKibi},
    Unit{"MiB", Quantity::kBytes, kKibi * kKibi},
    Unit{"GiB", Quantity::kBytes, kKibi * kKibi * kKibi},
    Unit{"TiB", Quantity::kBytes, kKibi * kKibi * kKibi * kKibi},
    Unit{"PiB", Quantity::kBytes, kKibi * kKibi * kKibi * kKibi * kKibi},
    Unit{"EiB", Quantity::kBytes, kKibi * kKibi * kKibi * kKibi * kKibi * kKibi},
    Unit{"kB", Quantity::kBytes, 1e3},
    Unit{"KB", Quantity::kBytes, 1e3},
    Unit{"MB", Quantity::kBytes, 1e6},
    Unit{"GB", Quantity::kBytes, 1e9},
    Unit{"TB", Quantity::kBytes, 1e12},
    Unit{"PB", Quantity::kBytes, 1e15},
    Unit{"EB", Quantity::kBytes, 1e18},
    Unit{"MHz", Quantity::kHertz, 1e6},
    Unit{"GHz", Quantity::kHertz, 1e9},
    Unit{"mW", Quantity::kWatt, 1e-3},
    Unit{"KW", Quantity::kWatt, 1e3},
    Unit{"kW", Quantity::kWatt, 1e3},
    Unit{"MW", Quantity::kWatt, 1e6},
    Unit{"GW", Quantity::kWatt, 1e9},
    Unit{"W", Quantity::kWatt, 1.0},
};

const Unit* find_unit(std::string_view name) {
  const auto* it = std::ranges::find(kUnits, name, &Unit::name);
  return it == kUnits.end() ? nullptr : it;
}

struct Number {
  double base = 0;  // in the base unit of its quantity
  Quantity quantity = Quantity::kNone;
};

std::optional<Number> number_of(const schema::Attribute& attribute) {
  Number out;
  if (attribute.has_int_value()) {
    out.base = static_cast<double>(attribute.int_value());
  } else if (attribute.has_float_value()) {
    out.base = attribute.float_value();
  } else {
    return std::nullopt;
  }
  if (const Unit* unit = find_unit(attribute.unit())) {
    out.base *= unit->factor;
    out.quantity = unit->quantity;
  } else if (!attribute.unit().empty()) {
    return std::nullopt;
  }
  return out;
}

std::string text_of(const schema::Attribute& attribute) {
  if (attribute.has_string_value()) return attribute.string_value();
  if (attribute.has_bool_value()) return attribute.bool_value() ? "true" : "false";
  if (attribute.has_int_value()) return std::format("{}{}", attribute.int_value(), attribute.unit());
  if (attribute.has_float_value()) return std::format("{}{}", attribute.float_value(), attribute.unit());
  return {};
}

// Less, equal or greater; nullopt when the two cannot be compared.
std::optional<int> compare(const schema::Attribute& left, const schema::Attribute& right) {
  if (left.has_bool_value() && right.has_bool_value()) return left.bool_value() == right.bool_value() ? 0 : 2;
  if (left.has_string_value() && right.has_string_value()) {
    const int order = left.string_value().compare(right.string_value());
    return order < 0 ? -1 : order > 0;
  }
  const auto a = number_of(left);
  const auto b = number_of(right);
  if (!a || !b || a->quantity != b->quantity) return std::nullopt;
  return a->base < b->base ? -1 : a->base > b->base;
}

// What a target of a device constraint is on a device group.
std::optional<schema::Attribute> resolve_device_target(std::string_view target, const schema::NodeDeviceResource& group) {
  if (!target.starts_with("${")) return parse_attribute(target);
  if (!target.ends_with("}")) return std::nullopt;
  const std::string_view key = target.substr(2, target.size() - 3);
  schema::Attribute out;
  if (key == "device.model") {
    out.set_string_value(group.name());
  } else if (key == "device.vendor") {
    out.set_string_value(group.vendor());
  } else if (key == "device.type") {
    out.set_string_value(group.type());
  } else if (key == "device.ids") {
    std::string ids;
    for (const auto& instance : group.instances()) ids += (ids.empty() ? "" : ",") + instance.id();
    out.set_string_value(ids);
  } else if (key.starts_with("device.attr.")) {
    const auto it = group.attributes().find(std::string(key.substr(12)));
    if (it == group.attributes().end()) return std::nullopt;
    return it->second;
  } else {
    return std::nullopt;
  }
  return out;
}

bool target_holds(model::ConstraintChecker& checker, std::string_view operand, std::string_view left,
                  std::string_view right, const schema::NodeDeviceResource& group) {
  return check_attribute(checker, operand, resolve_device_target(left, group), resolve_device_target(right, group));
}

// A shared device is listed once for each share: "ID", "ID::2". A request for two wants two devices.
std::string_view device_of(std::string_view share) { return share.substr(0, share.find("::")); }

// A constraint that lists ids selects those instances, not only their group.
bool id_is_asked(const schema::RequestedDevice& ask, std::string_view id) {
  return std::ranges::all_of(ask.constraints(), [&](const schema::Constraint& constraint) {
    if (constraint.l_target() != "${device.ids}" || !constraint.operand().starts_with("set_contains")) return true;
    return std::ranges::any_of(split(constraint.r_target(), ','), [&](std::string_view one) { return trim(one) == device_of(id); });
  });
}

uint64_t count_of(const schema::RequestedDevice& ask) { return ask.has_count() ? ask.count() : 1; }

using Grants = std::vector<schema::AllocatedDeviceResource>;

// Of a shared request's affinity for cards that nobody uses: the most that a job can give one of its own.
constexpr double kIdleWeight = 100;

schema::AllocatedDeviceResource empty_grant(const schema::NodeDeviceResource& group) {
  schema::AllocatedDeviceResource grant;
  grant.set_vendor(group.vendor());
  grant.set_type(group.type());
  grant.set_name(group.name());
  return grant;
}

bool is_shared(GpuUse use, const schema::NodeDeviceResource& group) {
  return use == GpuUse::kShared && group.type() == "gpu";
}

bool fits_request(model::ConstraintChecker& checker, const schema::RequestedDevice& ask,
                  const schema::NodeDeviceResource& group) {
  if (!device_id_matches(ask.name(), group)) return false;
  return std::ranges::all_of(ask.constraints(), [&](const schema::Constraint& constraint) {
    return target_holds(checker, constraint.operand(), constraint.l_target(), constraint.r_target(), group);
  });
}

bool serves(model::ConstraintChecker& checker, const schema::Task& task, const schema::RequestedDevice& ask,
            const schema::NodeDeviceResource& group) {
  return fits_request(checker, ask, group) && unmet_by_driver(task, group).empty();
}

std::string why_missing(model::ConstraintChecker& checker, const schema::Task& task,
                        const schema::RequestedDevice& ask, const schema::Node& node) {
  for (const auto& group : node.node_resources().devices()) {
    const std::string unmet = fits_request(checker, ask, group) ? unmet_by_driver(task, group) : "";
    if (!unmet.empty()) return "missing devices: " + unmet;
  }
  return "missing devices";
}

uint64_t instances_in(const Grants& grants) {
  uint64_t count = 0;
  for (const auto& grant : grants) count += static_cast<uint64_t>(grant.device_ids_size());
  return count;
}

uint64_t matching_instances(model::ConstraintChecker& checker, const schema::Task& task,
                            const schema::RequestedDevice& ask, const schema::Node& node) {
  uint64_t count = 0;
  for (const auto& group : node.node_resources().devices()) {
    if (serves(checker, task, ask, group)) count += static_cast<uint64_t>(group.instances_size());
  }
  return count;
}

}  // namespace

schema::Attribute parse_attribute(std::string_view text) {
  schema::Attribute out;
  if (text == "true" || text == "false") {
    out.set_bool_value(text == "true");
    return out;
  }
  std::string_view digits = text;
  std::string_view unit;
  for (const Unit& candidate : kUnits) {
    if (text.size() > candidate.name.size() && text.ends_with(candidate.name)) {
      digits = trim(text.substr(0, text.size() - candidate.name.size()));
      unit = candidate.name;
      break;
    }
  }
  const char* end = digits.data() + digits.size();
  int64_t whole = 0;
  if (auto [at, error] = std::from_chars(digits.data(), end, whole); error == std::errc{} && at == end) {
    out.set_int_value(whole);
    out.set_unit(std::string(unit));
    return out;
  }
  double fraction = 0;
  if (auto [at, error] = std::from_chars(digits.data(), end, fraction);
      error == std::errc{} && at == end && std::isfinite(fraction)) {
    out.set_float_value(fraction);
    out.set_unit(std::string(unit));
    return out;
  }
  out.set_string_value(std::string(text));
  return out;
}

bool check_attribute(model::ConstraintChecker& checker, std::string_view operand,
                     const std::optional<schema::Attribute>& left, const std::optional<schema::Attribute>& right) {
  if (operand == "is_set") return left.has_value();
  if (operand == "is_not_set") return !left.has_value();
  if (operand == "!=" || operand == "not") {
    if (!left && !right) return false;
    if (left.has_value() != right.has_value()) return true;
    const auto order = compare(*left, *right);
    return order && *order != 0;
  }
  if (!left || !right) return false;
  const bool ordered = operand == "<" || operand == "<=" || operand == ">" || operand == ">=";
  if (ordered || operand == "=" || operand == "==" || operand == "is" || operand.empty()) {
    const auto order = compare(*left, *right);
    if (!order) return false;
    if (!ordered) return *order == 0;
    if (*order == 2) return false;  // bools have no order
    if (operand == "<") return *order < 0;
    if (operand == "<=") return *order <= 0;
    return operand == ">" ? *order > 0 : *order >= 0;
  }
  const std::string left_text = text_of(*left);
  const std::string right_text = text_of(*right);
  return checker.check(operand, left_text, right_text);
}

bool device_id_matches(std::string_view requested, const schema::NodeDeviceResource& group) {
  return model::device_name_matches(requested, {group.vendor(), group.type(), group.name()});
}

std::string missing_devices(model::ConstraintChecker& checker, const std::vector<const schema::Task*>& tasks,
                            const schema::Node& node, GpuUse use) {
  // Instances are handed out first fit; with overlapping requests that may refuse what a matching would allow, never the
  // reverse. A pick that fails later says so.
  std::vector<uint64_t> left;
  for (const auto& group : node.node_resources().devices()) {
    left.push_back(static_cast<uint64_t>(group.instances_size()));
  }
  for (const schema::Task* task : tasks) {
    for (const auto& written : task->resources().devices()) {
      const schema::RequestedDevice ask = without_card_ids(written);
      if (model::asks_for_all(*task, ask)) {
        if (matching_instances(checker, *task, ask, node) < count_of(ask)) return why_missing(checker, *task, ask, node);
        continue;
      }
      bool found = false;
      for (int i = 0; i < node.node_resources().devices_size() && !found; ++i) {
        const schema::NodeDeviceResource& group = node.node_resources().devices(i);
        if (left[static_cast<size_t>(i)] < count_of(ask) || !serves(checker, *task, ask, group)) continue;
        if (!is_shared(use, group)) left[static_cast<size_t>(i)] -= count_of(ask);
        found = true;
      }
      if (!found) return why_missing(checker, *task, ask, node);
    }
  }
  return "";
}

DeviceLedger::DeviceLedger(const schema::Node& node) : node_(&node) {}

void DeviceLedger::hold(const schema::AllocatedDeviceResource& device) {
  held_[{device.vendor(), device.type(), device.name()}].insert(device.device_ids().begin(), device.device_ids().end());
}

void DeviceLedger::hold(const schema::AllocatedResources& resources) {
  for (const auto& [name, task] : resources.tasks()) {
    for (const auto& device : task.devices()) hold(device);
  }
}

void DeviceLedger::hold_pick(const Pick& pick) {
  for (const auto& device : pick.devices) hold(device);
}

static bool is_far(const schema::NodeDevice& instance, uint64_t numa_node) {
  return instance.locality().has_numa_node() && instance.locality().numa_node() != numa_node;
}

bool DeviceLedger::is_near(const Pick& pick, uint64_t numa_node) const {
  for (const auto& group : node_->node_resources().devices()) {
    for (const auto& instance : group.instances()) {
      const auto has_it = [&](const auto& given) {
        return std::ranges::contains(given.device_ids(), instance.id(), model::held_instance);
      };
      if (is_far(instance, numa_node) && std::ranges::any_of(pick.devices, has_it)) return false;
    }
  }
  return true;
}

DeviceLedger DeviceLedger::only_near(uint64_t numa_node, const std::vector<std::string>& names) const {
  DeviceLedger near = *this;
  for (const auto& group : node_->node_resources().devices()) {
    const auto matches = [&](const std::string& name) { return device_id_matches(name, group); };
    if (!names.empty() && std::ranges::none_of(names, matches)) continue;

    for (const auto& instance : group.instances()) {
      if (is_far(instance, numa_node)) near.held_[{group.vendor(), group.type(), group.name()}].insert(instance.id());
    }
  }
  return near;
}

std::vector<DeviceLedger::Offer> DeviceLedger::offers(const schema::RequestedDevice& ask,
                                                      const schema::NodeDeviceResource& group, GpuUse use) const {
  static const std::multiset<std::string> kNone;
  const auto found = held_.find({group.vendor(), group.type(), group.name()});
  const std::multiset<std::string>& taken = found == held_.end() ? kNone : found->second;
  const bool shares = is_shared(use, group);

  std::vector<Offer> out;
  for (const auto& instance : group.instances()) {
    if (!instance.healthy() || taken.contains(instance.id()) || !id_is_asked(ask, instance.id())) continue;
    const std::string as_shared = instance.id() + std::string(model::kSharedGpuSuffix);
    const bool has_sharers = taken.contains(as_shared);
    if (has_sharers && !shares) continue;

    // All who share a card hold the same one of its instances.
    const auto is_same = [&](std::string_view id) { return device_of(id) == device_of(instance.id()); };
    const auto known = std::ranges::find_if(out, is_same, &Offer::id);
    if (known != out.end() && has_sharers) known->id = as_shared;
    if (known != out.end()) continue;

    if (shares) out.push_back({as_shared, static_cast<size_t>(std::ranges::count_if(taken, is_same))});
    else out.push_back({instance.id()});
  }
  std::ranges::stable_sort(out, {}, &Offer::users);
  return out;
}

Grants DeviceLedger::take_all(model::ConstraintChecker& checker, const schema::Task& task,
                              const schema::RequestedDevice& ask, GpuUse use,
                              const std::set<std::string, std::less<>>& own) {
  Grants out;
  for (const auto& group : node_->node_resources().devices()) {
    if (!serves(checker, task, ask, group)) continue;

    schema::AllocatedDeviceResource grant = empty_grant(group);
    for (const Offer& offer : offers(ask, group, use)) {
      if (!own.contains(device_of(offer.id))) grant.add_device_ids(offer.id);
    }
    hold(grant);
    if (!grant.device_ids().empty()) out.push_back(std::move(grant));
  }
  return out;
}

std::string DeviceLedger::take_some(model::ConstraintChecker& checker, const schema::Task& task,
                                    const schema::RequestedDevice& ask, GpuUse use, Pick& out) {
  std::optional<schema::AllocatedDeviceResource> chosen;
  double chosen_weight = 0, total = 0;
  bool matched = false;
  for (const auto& group : node_->node_resources().devices()) {
    if (!serves(checker, task, ask, group)) continue;
    matched = true;
    const std::vector<Offer> free = offers(ask, group, use);
    if (free.size() < count_of(ask)) continue;

    schema::AllocatedDeviceResource grant = empty_grant(group);
    size_t users = 0;
    for (size_t i = 0; i < count_of(ask); ++i) {
      grant.add_device_ids(free[i].id);
      users += free[i].users;
    }

    total = is_shared(use, group) ? kIdleWeight : 0;
    double weight = total / static_cast<double>(1 + users);
    for (const auto& affinity : ask.affinities()) {
      total += std::abs(static_cast<double>(affinity.weight()));
      if (target_holds(checker, affinity.operand(), affinity.l_target(), affinity.r_target(), group))
        weight += static_cast<double>(affinity.weight());
    }
    if (chosen && weight <= chosen_weight) continue;
    chosen = std::move(grant);
    chosen_weight = weight;
  }
  if (!chosen) return matched ? std::format("devices: {} in use or unhealthy", ask.name()) : "devices: no devices match request";

  hold(*chosen);
  out.devices.push_back(*std::move(chosen));
  out.matched_weight += chosen_weight;
  out.total_weight += total;
  return "";
}

bool DeviceLedger::add_free(model::ConstraintChecker& checker, const schema::Task& task, GpuUse use,
                            schema::AllocatedTaskResources& given) {
  const int before = given.devices_size();
  for (const auto& ask : task.resources().devices()) {
    if (!model::asks_for_all(task, ask)) continue;

    std::set<std::string, std::less<>> own;
    for (const auto& grant : given.devices()) {
      for (const std::string& id : grant.device_ids()) own.emplace(device_of(id));
    }
    for (auto& grant : take_all(checker, task, with_card_ids(ask, *node_), use, own))
      *given.add_devices() = std::move(grant);
  }
  return given.devices_size() > before;
}

DeviceLedger::Pick DeviceLedger::pick(model::ConstraintChecker& checker, const schema::Task& task, GpuUse use) const {
  Pick out;
  DeviceLedger trial = *this;
  for (const auto& written : task.resources().devices()) {
    const schema::RequestedDevice ask = with_card_ids(written, *node_);
    if (!model::asks_for_all(task, ask)) {
      std::string refusal = trial.take_some(checker, task, ask, use, out);
      if (!refusal.empty()) return {.refusal = std::move(refusal)};
      continue;
    }

    const Grants all = trial.take_all(checker, task, ask, use, {});
    if (instances_in(all) < count_of(ask)) return {.refusal = std::format("devices: {} in use or unhealthy", ask.name())};
    out.devices.insert(out.devices.end(), all.begin(), all.end());
    if (use == GpuUse::kShared) {
      out.matched_weight += kIdleWeight / static_cast<double>(1 + users_of(all));
      out.total_weight += kIdleWeight;
    }
  }
  return out;
}

size_t DeviceLedger::users_of(const Grants& grants) const {
  size_t users = 0;
  for (const auto& grant : grants) {
    const auto taken = held_.find({grant.vendor(), grant.type(), grant.name()});
    if (taken == held_.end()) continue;

    for (const std::string& id : grant.device_ids())
      users += static_cast<size_t>(std::ranges::count(taken->second, device_of(id), device_of));
  }
  return users;
}

}  // namespace steppe::scheduler

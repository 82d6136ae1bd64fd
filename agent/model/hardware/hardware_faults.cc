#include "agent/model/hardware/hardware_faults.h"

#include <algorithm>
#include <array>
#include <format>
#include <tuple>

#include "agent/schema/node.pb.h"

namespace steppe::model {
namespace {

constexpr std::string_view kFaultAttributes = "unique.hardware.fault.";
constexpr size_t kMostFaultsReported = 64;

constexpr std::array<std::string_view, 11> kFaultKindNames{
    "drive_worn",  "drive_failing", "array_degraded",   "bond_degraded", "memory_corrected", "memory_failing",
    "overheating", "undervoltage",  "connection_table", "state_damaged", "data_damaged"};
static_assert(kFaultKindNames.size() == static_cast<size_t>(health::FaultKind::kDataDamaged) + 1);

}  // namespace

std::vector<health::Fault> hardware_faults(const schema::Node& node) {
  std::vector<health::Fault> faults;
  for (const auto& [key, cause] : node.attributes()) {
    if (!key.starts_with(kFaultAttributes)) continue;

    const std::string_view rest = std::string_view(key).substr(kFaultAttributes.size());
    const size_t dot = rest.find('.');
    const auto* const kind = std::ranges::find(kFaultKindNames, rest.substr(0, dot));
    if (kind == kFaultKindNames.end() || dot == std::string_view::npos) continue;
    faults.push_back(
        {static_cast<health::FaultKind>(kind - kFaultKindNames.begin()), std::string(rest.substr(dot + 1)), cause});
  }

  std::ranges::sort(faults, {}, [](const health::Fault& one) { return std::tie(one.kind, one.part); });
  return faults;
}

bool has_damaged_partition(const schema::Node& node) {
  return std::ranges::any_of(hardware_faults(node), [](const health::Fault& fault) {
    return fault.kind == health::FaultKind::kStateDamaged || fault.kind == health::FaultKind::kDataDamaged;
  });
}

void describe_hardware_faults(const std::vector<health::Fault>& faults, schema::Node& node) {
  auto& attributes = *node.mutable_attributes();
  for (auto at = attributes.begin(); at != attributes.end();)
    at = at->first.starts_with(kFaultAttributes) ? attributes.erase(at) : std::next(at);

  for (size_t i = 0; i < std::min(faults.size(), kMostFaultsReported); ++i) {
    const std::string_view kind = kFaultKindNames.at(static_cast<size_t>(faults[i].kind));
    attributes[std::format("{}{}.{}", kFaultAttributes, kind, faults[i].part)] = faults[i].cause;
  }
}

}  // namespace steppe::model

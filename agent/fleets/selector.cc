#include "agent/fleets/selector.h"

#include <google/protobuf/util/message_differencer.h>

#include <format>

#include "agent/schema/fleets.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/state/tables/tables.h"
#include "init/base/bytes.h"

namespace steppe::fleets {

std::string hardware_class(const schema::MachineHardware& hardware) {
  uint32_t mark = 0;
  for (const std::string& device : hardware.pci()) mark = crc32c(as_bytes(device), mark);
  const std::string& model = hardware.product().empty() ? hardware.board() : hardware.product();
  const std::string name(trim(hardware.vendor() + " " + model));
  return (name.empty() ? "unknown" : name) + (hardware.pci().empty() ? "" : std::format(" #{:04x}", mark & 0xffff));
}

bool selects(const state::Snapshot& snapshot, const schema::NodeSelector& selector, const state::NodeView& node) {
  if (!one_matches(selector.nodes(), node.name()) && !std::ranges::contains(selector.nodes(), node.id().text()))
    return false;

  schema::MachineReport report;
  if (!selector.hardware().empty() && !tables::kMachines.read(snapshot, node.id().text(), report)) return false;

  const state::NodeMeta meta = selector.meta().empty() ? state::NodeMeta() : state::meta_of(snapshot, node);
  return matches(selector, node, meta, report.hardware());
}

bool selects_all(const schema::NodeSelector& selector) { return selector.ByteSizeLong() == 0; }

bool same_selector(const schema::NodeSelector& a, const schema::NodeSelector& b) {
  google::protobuf::util::MessageDifferencer differencer;
  differencer.set_repeated_field_comparison(google::protobuf::util::MessageDifferencer::AS_SET);
  return differencer.Compare(a, b);
}

}  // namespace steppe::fleets

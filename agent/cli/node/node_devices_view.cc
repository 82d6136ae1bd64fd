#include "agent/cli/node/node_devices_view.h"

#include <format>

#include "agent/cli/core/command.h"
#include "agent/cli/core/show.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/stats.pb.h"
#include "agent/schema/value.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

const schema::Value& value_member(const schema::Value& value, std::string_view key) {
  const auto found = value.object().fields().find(key);
  return found == value.object().fields().end() ? schema::Value::default_instance() : found->second;
}

// "61 C", "512/8192 MiB", or a text.
std::string stat_text(const schema::HostStats& stats, const std::string& id, const std::string& name) {
  for (const schema::DeviceGroupStats& group : stats.device_stats()) {
    const auto instance = group.instance_stats().find(id);
    if (instance == group.instance_stats().end()) continue;
    const schema::Value& stat = value_member(value_member(instance->second.stats(), "Attributes"), name);
    std::vector<std::string> numbers;
    for (const char* key : {"FloatNumeratorVal", "IntNumeratorVal", "FloatDenominatorVal", "IntDenominatorVal"}) {
      const schema::Value& number = value_member(stat, key);
      if (number.has_number()) numbers.push_back(std::format("{:.0f}", number.number()));
      if (number.has_integer()) numbers.push_back(std::to_string(number.integer()));
    }
    if (numbers.empty()) return value_member(stat, "StringVal").text();
    return std::format("{} {}", join(numbers, "/"), value_member(stat, "Unit").text());
  }
  return "";
}

std::string group_name(const schema::NodeDeviceResource& group) {
  return std::format("{}/{}/{}", group.vendor(), group.type(), group.name());
}

std::string attribute_text(const schema::Attribute& attribute) {
  if (attribute.has_string_value()) return attribute.string_value();
  if (attribute.has_bool_value()) return attribute.bool_value() ? "true" : "false";
  const std::string number =
      attribute.has_int_value() ? std::to_string(attribute.int_value()) : std::format("{}", attribute.float_value());
  return attribute.unit().empty() ? number : number + " " + attribute.unit();
}

}  // namespace

std::string device_table(const schema::Node& node, const schema::HostStats& stats) {
  std::vector<Row> rows{{"Slot", "Device", "Healthy", "Load", "Temperature", "Power", "Fan", "Memory"}};
  std::string notes;
  for (const schema::NodeDeviceResource& group : node.node_resources().devices()) {
    for (const schema::NodeDevice& device : group.instances()) {
      if (device.id().contains("::")) continue;  // a further share of a device that is listed
      const std::string& slot = device.locality().pci_bus_id().empty() ? device.id() : device.locality().pci_bus_id();
      const auto stat = [&](const char* name, std::string_view otherwise = "-") {
        const std::string text = stat_text(stats, device.id(), name);
        return text.empty() ? std::string(otherwise) : text;
      };
      rows.push_back({slot, group_name(group), show_flag(device.healthy()), stat("GPU utilization"),
                      stat("Temperature"), stat("Power usage"), stat("Fan duty", stat("Fan speed")),
                      stat("Memory state")});
      for (const std::string& note : {device.health_description(), stat("Profile", "")}) {
        if (!note.empty()) notes += std::format("\n{}: {}", slot, note);
      }
    }
  }
  if (rows.size() == 1) return "";
  return table(rows) + (notes.empty() ? "" : "\n" + notes);
}

std::string device_attribute_tables(const schema::Node& node) {
  std::vector<std::string> blocks;
  for (const schema::NodeDeviceResource& group : node.node_resources().devices()) {
    std::vector<Row> rows{{"Device Group", group_name(group)}};
    for (const auto& [name, attribute] : sorted(group.attributes())) rows.push_back({name, attribute_text(attribute)});
    for (const schema::NodeDevice& device : group.instances()) {
      if (!device.id().contains("::"))
        rows.push_back({"ID", std::string(trim(device.id() + " " + device.locality().pci_bus_id()))});
    }
    blocks.push_back(key_values(rows));
  }
  return join(blocks, "\n\n");
}

}  // namespace steppe::cli

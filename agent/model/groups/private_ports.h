#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace steppe::schema {
class Node;
class Task;
class TaskGroup;
}  // namespace steppe::schema

// Whom the ports of a group admit (decision 0472), and which of them an image decides. Pure.
namespace steppe::model {

// In kJobFeaturesAttribute.
inline constexpr const char* kPrivatePortsFeature = "private-ports";
inline constexpr const char* kRoutedPortsFeature = "routed-ports";  // It closes those of job files too.
inline constexpr const char* kImagePortFeature = "image-port";
// Says why a node could not write its filter.
inline constexpr const char* kPortGuardFaultAttribute = "unique.firewall.private_ports_fault";

enum class PortScope : uint8_t {
  kOpen,  // by the job's own word
  kMembers,
  kIngress,
  // These follow from routes (agent/ingress/port_scopes.h), and are open while no ingress is in service.
  kRouted,  // as kIngress, unless the ingress refuses the port's routes
  kLogin,  // as kIngress
};

// What the group's steppe_private_ports says, by label.
std::map<std::string, PortScope> private_ports_of(const schema::TaskGroup& group);
// Whether the node has a working filter, and that feature.
bool guards_ports(const schema::Node& node, std::string_view feature = kPrivatePortsFeature);

struct ImagePort {
  std::string label;
  bool is_optional = false;  // The task also starts if its image does not expose exactly one port.
};
std::optional<ImagePort> image_port_of(const schema::Task& task);
bool needs_image_port(const schema::Task& task);
bool is_image_port(const schema::TaskGroup& group, const std::string& label);

// What is wrong with the group's steppe_private_ports and its tasks' steppe_image_port.
std::vector<std::string> port_setting_errors(const schema::TaskGroup& group);

}  // namespace steppe::model

#include "agent/volumes/offers.h"

#include <format>

namespace steppe::volumes {

std::string namesake_key(std::string_view space, std::string_view name) { return std::format("{}/{}", space, name); }

std::string name_in_key(const std::string& key) { return key.substr(key.rfind('/') + 1); }

const schema::ClientHostVolumeConfig* find_offer(const schema::Node& node, std::string_view space,
                                                 const std::string& name) {
  const auto& offers = node.host_volumes();
  const auto namesake = offers.find(namesake_key(space, name));
  if (namesake != offers.end() && !namesake->second.id().empty()) return &namesake->second;

  // A key is no second name for a volume: `host_volume` rules and single writers go by the name.
  const auto plain = offers.find(name);
  if (plain == offers.end() || (name.contains('/') && !plain->second.id().empty())) return nullptr;
  return &plain->second;
}

const schema::ClientHostVolumeConfig* find_own_offer(const schema::Node& node, std::string_view space,
                                                     const std::string& name) {
  const schema::ClientHostVolumeConfig* offer = find_offer(node, space, name);
  return offer != nullptr && (offer->namespace_().empty() || offer->namespace_() == space) ? offer : nullptr;
}

}  // namespace steppe::volumes

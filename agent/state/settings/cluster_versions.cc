#include "agent/state/settings/cluster_versions.h"

#include "agent/state/settings/cluster_settings.h"

namespace steppe::cluster_settings {

std::vector<std::string> lacking_at(uint32_t cluster_version) {
  std::vector<std::string> lacking;
  for (const Feature& feature : kFeatures) {
    if (feature.cluster_version > cluster_version) lacking.emplace_back(feature.name);
  }
  for (const Setting* setting : all()) {
    if (setting->cluster_version > cluster_version) lacking.push_back("the setting " + std::string(setting->name));
  }
  return lacking;
}

}  // namespace steppe::cluster_settings

#include "agent/os/netboot/rows.h"

#include "agent/os/rollout/rows.h"
#include "agent/state/items.h"

namespace steppe::netboot {

std::optional<schema::NetbootSettings> stored_settings(const state::Snapshot& snapshot) {
  schema::NetbootSettings settings;
  if (!rollout::read_row(snapshot, kSettingsItems, kSettingsId, settings)) return std::nullopt;
  return settings;
}

std::vector<schema::NetbootRule> stored_rules(const state::Snapshot& snapshot) {
  std::vector<schema::NetbootRule> all;
  snapshot.each_item(kRuleItems, {}, state::Order::kForward, [&](const state::ItemView& row) {
    if (!all.emplace_back().ParseFromString(row.value())) all.pop_back();
    return true;
  });
  return all;
}

std::optional<schema::NetbootRule> rule_for(const state::Snapshot& snapshot, const std::vector<std::string>& ids,
                                            std::string_view public_key) {
  std::optional<schema::NetbootRule> best;
  for (const std::string& id : ids) {
    schema::NetbootRule rule;
    if (!rollout::read_row(snapshot, kRuleItems, id, rule)) continue;
    if (rule.verdict() == kDenied) return rule;
    const bool this_start = !public_key.empty() && rule.approved_key() == public_key;
    if (this_start || (!best && rule.verdict() == kAllowed)) best = std::move(rule);
  }
  return best;
}

std::string refusal_to_start(const state::Snapshot& snapshot, const schema::NetbootSettings& settings,
                             const std::vector<std::string>& ids) {
  const std::optional<schema::NetbootRule> rule = rule_for(snapshot, ids);
  if (rule) return rule->verdict() == kDenied ? "this machine is denied" : "";
  return settings.unknown() == kUnknownRefused ? "this machine is not on the list of those that are allowed" : "";
}

const schema::NetbootImage* offered_image(const schema::NetbootSettings& settings, std::string_view name) {
  if (name == "amd64" || name == "x86_64") name = "x86-64";
  for (const schema::NetbootImage& image : settings.images()) {
    if (image.digest() == name || image.arch() == name) return &image;
  }
  return nullptr;
}

}  // namespace steppe::netboot

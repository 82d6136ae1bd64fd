#include "agent/os/netboot/rows.h"

#include "agent/fleets/selector.h"
#include "agent/os/netboot/installed_machines.h"
#include "agent/os/rollout/behind.h"
#include "agent/os/rollout/profile_rows.h"
#include "agent/os/rollout/rows.h"
#include "agent/state/items.h"
#include "agent/state/tables/tables.h"
#include "init/upgrade/version.h"

namespace steppe::netboot {

std::string pool_of(const schema::NetbootIdentity& identity) {
  return identity.node_pool().empty() ? "default" : identity.node_pool();
}

std::optional<schema::NetbootSettings> stored_settings(const state::Snapshot& snapshot) {
  return tables::kNetbootSettings.find(snapshot, kSettingsId);
}

std::vector<schema::NetbootRule> stored_rules(const state::Snapshot& snapshot) {
  return tables::kNetbootRules.list(snapshot);
}

std::optional<schema::NetbootRule> rule_for(const state::Snapshot& snapshot, const std::vector<std::string>& ids,
                                            std::string_view public_key) {
  std::optional<schema::NetbootRule> best;
  for (const std::string& id : ids) {
    schema::NetbootRule rule;
    if (!tables::kNetbootRules.read(snapshot, id, rule)) continue;
    if (rule.verdict() == kDenied) return rule;
    const bool this_start = !public_key.empty() && rule.approved_key() == public_key;
    if (this_start || (!best && rule.verdict() == kAllowed)) best = std::move(rule);
  }
  return best;
}

schema::NetbootIdentity identity_for(const schema::NetbootSettings& settings,
                                     const std::optional<schema::NetbootRule>& rule) {
  schema::NetbootIdentity identity = settings.identity();
  if (rule) identity.MergeFrom(rule->identity());
  return identity;
}

bool rule_admits(const state::Snapshot& snapshot, const schema::NetbootSettings& settings,
                 const std::vector<std::string>& ids, std::string_view public_key) {
  const std::optional<schema::NetbootRule> rule = rule_for(snapshot, ids, public_key);
  if (!rule || rule->verdict() == kDenied) return false;
  if (rule->approved_key() == public_key) return true;

  // Its other cards may have the same address in every machine, as that of a management controller has.
  const std::optional<InstalledMachine> installed = installed_by_cards(snapshot, {rule->id(), ids.front()});
  if (installed && !installed->shown.offered()) return false;
  return !rollout::pool_has_secrets(snapshot, pool_of(identity_for(settings, rule)));
}

bool holds_its_name(const state::Snapshot& snapshot, const schema::NetbootRule& rule, WallTime now) {
  constexpr Duration kTimeToBoot = std::chrono::minutes(15);
  if (rule.verdict() != kApproved || now < WallTime{rule.modify_time()} + kTimeToBoot) return true;

  bool is_held = false;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (node.name() != rule.identity().name()) return true;
    const WallTime changed = WallTime{} + std::chrono::seconds(node.status_updated_at());
    is_held = node.status() != state::NodeStatus::kDown || now < changed + kTimeToBoot;
    return !is_held;
  });
  return is_held;
}

std::string refusal_to_admit(const state::Snapshot& snapshot, const schema::NetbootSettings& settings,
                             const std::vector<std::string>& ids) {
  const std::optional<schema::NetbootRule> rule = rule_for(snapshot, ids);
  if (rule) return rule->verdict() == kDenied ? "this machine is denied" : "";
  return settings.unknown() == kUnknownRefused ? "this machine is not on the list of those that are allowed" : "";
}

std::string refusal_to_start(const state::Snapshot& snapshot, const schema::NetbootSettings& settings,
                             const std::vector<std::string>& ids) {
  const std::optional<InstalledMachine> installed = installed_by_cards(snapshot, ids);
  if (!installed) return refusal_to_admit(snapshot, settings, ids);
  if (!installed->shown.offered())
    return "this machine starts from its disk, until: steppe netboot offer " + ids.front();

  // The offer stands in for a place on the list.
  return rule_for(snapshot, ids) ? refusal_to_admit(snapshot, settings, ids) : "";
}

const schema::NetbootImage* offered_image(const schema::NetbootSettings& settings, std::string_view name) {
  // iPXE for a BIOS may be a 32-bit program on any processor.
  if (name == "amd64" || name == "x86_64" || name == "i386") name = "x86-64";
  for (const schema::NetbootImage& image : settings.images()) {
    if (image.digest() == name || image.arch() == name) return &image;
  }
  return nullptr;
}

std::optional<schema::NetbootImage> rolled_out_image(const state::Snapshot& snapshot, std::string_view digest) {
  schema::Image published;
  if (!tables::kImages.read(snapshot, digest, published)) return std::nullopt;
  if (!snapshot.item(tables::kOfferedImages, digest)) return std::nullopt;

  schema::NetbootImage image;
  image.set_digest(published.digest());
  image.set_version(published.version());
  image.set_arch(published.arch());
  image.set_size(published.size());
  return image;
}

std::optional<schema::NetbootImage> image_for(const state::Snapshot& snapshot, const schema::NetbootSettings& settings,
                                              const std::vector<std::string>& ids, std::string_view arch) {
  const schema::NetbootImage* usual = offered_image(settings, arch);
  if (usual == nullptr) return std::nullopt;

  for (const std::string& id : ids) {
    const auto pin = snapshot.item(tables::kNetbootPins, id);
    std::optional<schema::NetbootImage> pinned = pin ? rolled_out_image(snapshot, pin->value()) : std::nullopt;
    if (pinned && pinned->arch() == usual->arch()) return pinned;
  }
  return *usual;
}

std::string version_superseding(const state::Snapshot& snapshot, const schema::NetbootImage& offered) {
  const std::vector<schema::Image> images = rollout::stored_images(snapshot);
  for (const schema::Rollout& baseline : rollout::baselines_in(rollout::stored_rollouts(snapshot))) {
    for (const schema::Image& image : images) {
      if (image.arch() != offered.arch() || !rollout::rolls_out(baseline, image.digest())) continue;
      if (upgrade::compare_versions(image.version(), offered.version()) > 0) return image.version();
    }
  }
  return "";
}

std::optional<Installation> installation_for(const state::Snapshot& snapshot, const schema::NetbootIdentity& identity) {
  const std::string pool = pool_of(identity);
  const std::string datacenter = identity.datacenter().empty() ? "dc1" : identity.datacenter();
  const std::vector<schema::Profile> profiles = rollout::stored_profiles(snapshot);

  const schema::NetbootInstall* disk = nullptr;
  bool chooses_extensions = false;
  for (const rollout::Layer& layer : rollout::target_layers(profiles)) {
    const schema::RolloutSpec& spec = layer.version->spec();
    const bool selected = spec.meta().empty() && spec.hardware().empty() &&
                          fleets::one_matches(spec.node_pools(), pool) &&
                          fleets::one_matches(spec.datacenters(), datacenter) &&
                          fleets::one_matches(spec.node_classes(), identity.node_class());
    if (!selected) continue;

    if (disk == nullptr && layer.version->has_install()) disk = &layer.version->install();
    chooses_extensions = chooses_extensions || layer.version->chooses_extensions();
  }
  return disk == nullptr ? std::nullopt : std::optional(Installation{*disk, chooses_extensions});
}

}  // namespace steppe::netboot

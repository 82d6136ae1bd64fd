#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/os/rollout/readmission.h"
#include "agent/schema/netboot.pb.h"
#include "agent/state/snapshot.h"
#include "init/base/clock.h"

// This room's rows of the item table (agent/state/items.h), and what follows from them. Pure.
namespace steppe::netboot {

using rollout::kAllowed, rollout::kApproved, rollout::kDenied, rollout::kKeyId;

inline constexpr std::string_view kSettingsId = "settings";
inline constexpr std::string_view kConfigId = "config";  // of tables::kNetbootSecrets
inline constexpr std::string_view kUnknownWait = "wait", kUnknownRefused = "refuse";
inline constexpr uint16_t kDefaultPort = 4650;

std::optional<schema::NetbootSettings> stored_settings(const state::Snapshot& snapshot);
std::vector<schema::NetbootRule> stored_rules(const state::Snapshot& snapshot);

// The rule that counts for a machine with these ids: one that denies it, else the approval of this very key, else the
// first that allows it.
std::optional<schema::NetbootRule> rule_for(const state::Snapshot& snapshot, const std::vector<std::string>& ids,
                                            std::string_view public_key = {});

// What the machine is told of itself. It has no name unless its rule gives one.
schema::NetbootIdentity identity_for(const schema::NetbootSettings& settings,
                                     const std::optional<schema::NetbootRule>& rule);
std::string pool_of(const schema::NetbootIdentity& identity);

// Tells whether a rule admits the start that has this public key. Anybody can claim a listed address. So the list
// admits nobody to a pool whose profiles have secrets, nor in the place of an installed machine that was not offered
// the network.
bool rule_admits(const state::Snapshot& snapshot, const schema::NetbootSettings& settings,
                 const std::vector<std::string>& ids, std::string_view public_key);

// An approval for one start holds its name only while its machine may be joining, is up, or may be rebooting.
bool holds_its_name(const state::Snapshot& snapshot, const schema::NetbootRule& rule, WallTime now);

// Why such a machine may not even wait for approval; empty: it may.
std::string refusal_to_admit(const state::Snapshot& snapshot, const schema::NetbootSettings& settings,
                             const std::vector<std::string>& ids);
// Why it is not told what to start; empty: it is.
std::string refusal_to_start(const state::Snapshot& snapshot, const schema::NetbootSettings& settings,
                             const std::vector<std::string>& ids);

// By its digest, or its processor as images, Debian or iPXE call it. Null: no such one is offered.
const schema::NetbootImage* offered_image(const schema::NetbootSettings& settings, std::string_view name);

// Returns an image that a rollout has made network boot offer. It lacks the kernel's arguments.
std::optional<schema::NetbootImage> rolled_out_image(const state::Snapshot& snapshot, std::string_view digest);
// Returns the image that a rollout has given the machine with these ids, or else the one for its processor.
std::optional<schema::NetbootImage> image_for(const state::Snapshot& snapshot, const schema::NetbootSettings& settings,
                                              const std::vector<std::string>& ids, std::string_view arch);

// Returns a later version for the same processor that a rollout has completed with, or empty.
std::string version_superseding(const state::Snapshot& snapshot, const schema::NetbootImage& offered);

// Says what the profiles ask of a machine that is admitted.
struct Installation {
  schema::NetbootInstall disk;
  bool chooses_extensions = false;
};
std::optional<Installation> installation_for(const state::Snapshot& snapshot, const schema::NetbootIdentity& identity);

}  // namespace steppe::netboot

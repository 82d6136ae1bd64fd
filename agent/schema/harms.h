#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

// What a write may do only if its request names it (decision 0512, agent/endpoint/harms.h).
namespace steppe::schema {

class Harm;

enum class HarmKind : uint8_t {
  kDeleteData,
  kDeleteBackups,
  kReplaceProject,
  kShareName,
  kMoveSecrets,
  kTakeOverTarget,
  kLoseQuorum,
  kLoseManagement,
  kDrainOldNode,
  kTurnOffProtection,
  kPruneMost,
};

// By HarmKind. Scripts name them, so a name never changes. tests/integration/security/harms.sh fails until it tries each.
inline constexpr std::array<std::string_view, 11> kHarmNames{
    "delete-data", "delete-backups",  "replace-project", "share-name",          "move-secrets", "take-over-target",
    "lose-quorum", "lose-management", "drain-old-node",  "turn-off-protection", "prune-most",
};

constexpr std::string_view harm_name(HarmKind kind) { return kHarmNames[static_cast<size_t>(kind)]; }

using Harms = std::vector<Harm>;

// `subject` is what is harmed, such as "default/shop". Consent to an ID covers that subject alone, so a harm that can
// grow has one entry for each part. `text` is a sentence or two: what would happen, and how to avoid it.
Harm make_harm(HarmKind kind, std::string_view subject, std::string text);

}  // namespace steppe::schema

#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/log.pb.h"
#include "agent/state/snapshot.h"
#include "init/base/result.h"

// Every setting of a cluster. Founding a cluster, the API, `cluster settings` and docs/reference/cluster-settings.md all
// read the table in cluster_settings.cc. Pure.
namespace steppe::cluster_settings {

enum class Unit : uint8_t { kSwitch, kMebibytes };  // A switch is 0 or 1.

// A bool or uint64 field of a row.
struct StoredField {
  std::string_view table, row;
  int number = 0;
  // Returns a blank message if the row is absent or damaged.
  std::unique_ptr<google::protobuf::Message> (*load)(const state::Snapshot&, std::string_view row) = nullptr;
};

struct Setting {
  std::string_view name;
  Unit unit = Unit::kSwitch;
  uint64_t in_new_clusters = 1;  // is also the recommended value
  uint64_t in_existing_clusters = 0;
  // Another value than `in_existing_clusters` needs this cluster version. A setting that the previous release cannot
  // run names a version that it lacks, so that the way back stays open until the owner finalizes.
  uint32_t cluster_version = 0;
  StoredField field;
  std::string_view help;

  // Absent in an existing cluster whose owner has not chosen.
  std::optional<uint64_t> stored(const state::Snapshot& snapshot) const;
  uint64_t value(const state::Snapshot& snapshot) const { return stored(snapshot).value_or(in_existing_clusters); }
  bool is_on(const state::Snapshot& snapshot) const { return value(snapshot) != 0; }

  // kInvalid names the setting and what it takes.
  Result<uint64_t> parse(std::string_view text) const;
  // parse() reads it back.
  std::string text(uint64_t value) const;
};

extern const Setting kWaitForHomes, kStandbyCopies, kOwnNamesFirst, kPinImages, kKeptPulls, kPrivatePorts,
    kTaskSchedules, kCatchUp, kRolloutRebalance, kProjectVerdicts;

std::span<const Setting* const> all();

struct Choice {
  const Setting* setting;
  uint64_t value;
};

std::vector<Choice> choices_of_new_cluster();

// kInvalid: the value is too large, or the cluster's version is too low for it.
Result<> check(const state::Snapshot& snapshot, const Choice& choice);

// A row's other fields stay as they are. A write fails if its row has changed since the snapshot.
std::vector<schema::ItemWrite> writes_for(const state::Snapshot& snapshot, const std::vector<Choice>& choices);

}  // namespace steppe::cluster_settings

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

// Every setting of a cluster. The API, `cluster settings` and docs/reference/cluster-settings.md all read the table in
// cluster_settings.cc. Pure.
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
  uint64_t default_value = 1;
  StoredField field;
  std::string_view help;

  // Absent if nobody has chosen.
  std::optional<uint64_t> stored(const state::Snapshot& snapshot) const;
  uint64_t value(const state::Snapshot& snapshot) const { return stored(snapshot).value_or(default_value); }
  bool is_on(const state::Snapshot& snapshot) const { return value(snapshot) != 0; }

  // kInvalid names the setting and what it takes.
  Result<uint64_t> parse(std::string_view text) const;
  // parse() reads it back.
  std::string text(uint64_t value) const;
};

extern const Setting kWaitForHomes, kStandbyCopies, kPinImages, kKeptPulls, kPrivatePorts, kCatchUp;

std::span<const Setting* const> all();

struct Choice {
  const Setting* setting;
  uint64_t value;
};

// A row's other fields stay as they are. A write fails if its row has changed since the snapshot.
std::vector<schema::ItemWrite> writes_for(const state::Snapshot& snapshot, const std::vector<Choice>& choices);

}  // namespace steppe::cluster_settings

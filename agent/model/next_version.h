#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "init/base/clock.h"

namespace steppe::schema {
class Allocation;
class TaskGroup;
}  // namespace steppe::schema

// An allocation works until its node is ready for the job's next version (decision 0290).
//
// The scheduler asks by an entry in the allocation's AllocStates, and the node answers by a task event. Older servers
// store both unchanged.
namespace steppe::model {

// Only a node with this attribute is asked.
inline constexpr const char* kPreparesUpdatesAttribute = "unique.steppe.prepares_updates";
inline constexpr const char* kPreparingUpdateEvent = "Preparing Update";
// This is the DesiredDescription of an allocation that a newer version replaces.
inline constexpr const char* kStoppedForUpdate = "alloc is being updated due to job update";

void ask_for_version(schema::Allocation& alloc, uint64_t version, WallTime now);
std::optional<uint64_t> asked_version(const schema::Allocation& alloc);

struct UpdateReport {
  enum class Stage : uint8_t { kDownloading, kLocked, kReady, kFailed };
  uint64_t version = 0;
  Stage stage = Stage::kDownloading;
  std::string message = {};
  WallTime time = {};
  bool failing = false;  // a try has failed, and the node tries again
};

void add_update_report(const UpdateReport& report, schema::Allocation& status);
std::optional<UpdateReport> update_report(const schema::Allocation& alloc);

// Whether a node that runs `before` has to download anything for `after`. Each allocation fetches its own artifacts.
bool needs_downloads(const schema::TaskGroup& before, const schema::TaskGroup& after);

}  // namespace steppe::model

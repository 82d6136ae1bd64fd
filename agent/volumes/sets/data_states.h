#pragma once

#include <cstdint>
#include <string_view>

// The states of a data set, and what may begin in each (decision 0450). Pure.
namespace steppe::volumes {

// Where several apply, the last counts.
enum class DataState : uint8_t {
  kSound,
  kMoving,      // One of its volumes is on its way to another node.
  kStrayed,     // It has started away from the files that its standby copy holds.
  kFailing,     // A disk of its node fails.
  kSplit,       // Its instances have their data on different nodes.
  kLost,        // Its node is up, and lacks its files.
  kAway,        // Its node is down.
  kHomeless,    // It has never started, or its home was released or removed.
  kRestoring,   // A backup is being fetched or loaded.
  kInstalling,  // A standby copy or a fetched backup is taking the place of its volumes.
};

enum class DataAction : uint8_t {
  kRun,
  kCopy,
  kBackUp,
  kMove,
  kFailOver,
  kFailOverUnasked,
  kHandOver,
  kRestore,
  kImport,
  kChoose,  // `job home keep`, `release` or `accept`
};

bool allows(DataState state, DataAction action);
// The names are part of the API.
std::string_view name_of(DataState state);

}  // namespace steppe::volumes

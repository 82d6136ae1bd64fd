#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "agent/schema/backups.pb.h"

// The words that servers and nodes share for the move of a volume. agent/server/volumes/move_rules.h has the protocol.
namespace steppe::volumes {

inline constexpr const char *kMoveRunning = "running", *kMoveComplete = "complete", *kMoveFailed = "failed";

// Says what a node's copy of the volume is to one move.
enum class CopyState : uint8_t {
  kLive,      // Tasks may use it.
  kEmpty,     // Tasks may use it, and it has no files.
  kMissing,   // The node has no such volume.
  kIncoming,  // The move fills it, and no task has had it.
  kArrived,   // The move has filled it, and tasks may use it.
  kFrozen,    // The move reads it, and no task may start with it.
  kMoved,     // The target has its data.
  kBusy,      // It is incoming or frozen for another move.
  kOutdated,  // Another move has taken its data away.
  kBase,      // It is outdated, and the move may start from its files.

  // The leader uses these for a node that gives no answer.
  kSilent,
  kDown,
  kPurged,
};
// The names are stored and sent. An unknown one reads as kBusy, which allows nothing.
const char* name_of(CopyState state);
CopyState copy_state_named(std::string_view name);

// These are the verbs of a MoveOrder.
namespace order {
inline constexpr const char *kList = "list", *kInspect = "inspect";
inline constexpr const char *kFreeze = "freeze", *kThaw = "thaw", *kRetire = "retire";
inline constexpr const char *kReceive = "receive", *kOpen = "open", *kDiscard = "discard";
inline constexpr const char *kBeginPass = "begin-pass", *kDescribe = "describe", *kRead = "read";
inline constexpr const char *kCompare = "compare", *kWrite = "write";
inline constexpr const char* kDownload = "download";  // It concerns the order's allocations, and no volume.
}  // namespace order

// A node has this attribute if it takes orders.
inline constexpr const char* kRecordsMovesAttribute = "storage.records_moves";
// A node has this attribute if it transfers host paths, holes and all extended attributes, and takes order::kDownload.
inline constexpr const char* kTransfersAllAttribute = "storage.transfers_all";
// A node has one attribute with this prefix for each record of a copy. Its value is "STATE MOVE-ID".
inline constexpr std::string_view kCopyAttributes = "unique.storage.copy.";
std::string copy_attribute(const schema::VolumeMove& move);
// Takes its place for a dynamic volume if another namespace's volume of that name had the attribute first.
std::string namesake_copy_attribute(const schema::VolumeMove& move);
// A node has one attribute with this prefix for each host volume that is nearly full. Its value is "space" or "inodes".
inline constexpr std::string_view kFullVolumeAttributes = "unique.storage.full_volume.";
inline constexpr int kFullVolumePercent = 90;

// In an order to delete a host volume, this state lets the node drop its record even if the files stay.
inline constexpr const char* kForgotten = "forgotten";

// A named volume has no row, so its id says where it is.
std::string named_volume_id(std::string_view node_id, std::string_view space, std::string_view name);
// Returns the id of the move's data on a node, if that data has no row.
std::string rowless_id(std::string_view node_id, const schema::VolumeMove& move);
// In ids, this comes before the name of a host volume of a node's configuration. No named volume has a slash.
inline constexpr std::string_view kConfiguredVolumePrefix = "host-volume/";
// Returns the kind of the move's data, as a home names it.
std::string moved_kind(const schema::VolumeMove& move);
// A volume's latest move is stored under the volume's id.
const std::string& move_key(const schema::VolumeMove& move);
bool has_work_left(const schema::VolumeMove& move);

}  // namespace steppe::volumes

#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace steppe::schema {
class Allocation;
class Job;
class TaskGroup;
}  // namespace steppe::schema

// The storage that a group's text names, and which of it ties an instance to a node. Pure.
namespace steppe::model {

// These words are stored, and shown to people.
inline constexpr const char* kNamedVolume = "named volume";
inline constexpr const char* kHostVolume = "host volume";
inline constexpr const char* kHostPath = "host path";
inline constexpr const char* kStickyDisk = "sticky disk";

struct GroupData {
  std::string kind;
  std::string name = {};  // may still hold ${...}
  std::string target = {};  // in the task
  bool writable = true;
  bool sticky = false;  // the `volume` block says so
  bool per_alloc = false;
};

// Has one entry for each mount, and one for a sticky disk.
std::vector<GroupData> group_data(const schema::TaskGroup& group);
// Returns the mount that a named volume of a home stands for, if it is a VOLUME of one of the group's images
// (groups/image_volumes.h) and the task mounts nothing else at its path.
std::optional<GroupData> image_volume_data(const schema::Job& job, const schema::TaskGroup& group,
                                           const std::string& name);
// Whether group_data() has entries, or a node may find some in an image.
bool may_have_data(const schema::Job& job, const schema::TaskGroup& group);
bool has_sticky_disk(const schema::TaskGroup& group);
bool has_sticky_volume(const schema::TaskGroup& group);

// Whether a host path is the system's own, or a usual place of logs, caches or temporary files.
bool is_transient_path(std::string_view path);
// False for what the meta key `steppe_cache` of the job, group or a task names, and for a host path or an image's VOLUME
// in a transient place. A volume that the owner has named is worth keeping wherever it is mounted.
bool is_worth_keeping(const schema::Job& job, const schema::TaskGroup& group, const GroupData& data);
// The same, but false for the binds and VOLUMEs of a project with several instances, which tie none of them to a node.
bool is_lasting(const schema::Job& job, const schema::TaskGroup& group, const GroupData& data);
// Whether the group's text has a writable volume or host path that lasts.
bool writes_lasting_files(const schema::Job& job, const schema::TaskGroup& group);

// Warns of storage that does not do what the job's author probably expects.
std::vector<std::string> data_warnings(const schema::Job& job);

// A detail of task events: what a task waits for before it may start.
inline constexpr const char* kHeldBackFor = "held_back_for";
// Beside kHeldBackFor: the task waits for data that its node no longer finds.
inline constexpr const char* kDataMissing = "data_missing";
// A task event has this detail when its allocation was stopped before it had taken over its sticky disk.
inline constexpr const char* kDiskNotTaken = "disk_not_taken";
// Whether the allocation has had its group's sticky disk, going by its task states.
bool has_held_disk(const schema::Allocation& alloc);

}  // namespace steppe::model

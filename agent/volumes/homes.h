#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/model/group_data.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/state/snapshot.h"

// The servers' rows about where data is (decision 0240). Pure, and for any thread.
//
// An instance is the allocations of one name in a service job. It has a copy on each node where it has written to local
// storage. The copy with the highest revision is its home, unless the owner has released it or removed its node. All
// other copies are outdated. Nodes record their own copies and report them again when the rows differ, so a restore
// cannot turn a home back.
//
// A volume or changed host path that no service has written to on its node has a home without a job. It takes the place
// of an instance (decision 0550).
namespace steppe::volumes {

// The values of HomeData.fault.
inline constexpr const char *kPathEmpty = "empty", *kOtherFileSystem = "other-file-system";
// The values of Home.tie.
inline constexpr const char *kTieWaits = "waits", *kTiePrefers = "prefers", *kTieSameContent = "same-content";
// The only value of HomeCopy.status that is stored: the cluster was rebuilt, and the node has not reported this copy
// since. Its instance waits for it, whatever its group.
inline constexpr const char* kUnconfirmed = "unconfirmed";

std::string home_key(const schema::Home& home);
std::optional<schema::Home> find_home(const state::Snapshot& snapshot, const state::AllocView& alloc);
// Returns the id of its job, or model::volume_owner() of its volume.
std::string owner_of(const schema::Home& home);
// Takes what owner_of() returns.
std::vector<schema::Home> homes_of_job(const state::Snapshot& snapshot, std::string_view space, std::string_view job);
// Those with a copy on the node, also an outdated one. copy_on() gives its data.
std::vector<schema::Home> homes_on(const state::Snapshot& snapshot, std::string_view node_id);
std::vector<schema::Home> homes_of_job_on(const state::Snapshot& snapshot, std::string_view node_id,
                                          std::string_view space, std::string_view job);
// The other homes of its namespace with a copy on the node, whose newest copy has this data too.
std::vector<schema::Home> namesakes_on(const state::Snapshot& snapshot, std::string_view node_id,
                                       const schema::Home& home, const schema::HomeData& data);
// Those whose newest copy has this data.
std::vector<schema::Home> homes_with(const state::Snapshot& snapshot, std::string_view space,
                                     const model::GroupData& data);

// These point into `home`, and are null when there is no such copy.
const schema::HomeCopy* copy_on(const schema::Home& home, std::string_view node_id);
schema::HomeCopy* copy_on(schema::Home& home, std::string_view node_id);
const schema::HomeCopy* home_copy(const state::Snapshot& snapshot, const schema::Home& home);
// Whether the allocation runs at its instance's home, or without one at that of a group that it stays together with.
bool is_at_home(const state::Snapshot& snapshot, const state::AllocView& alloc);

// The part of a copy that this version of the group still uses, and that the owner has not deleted.
std::vector<schema::HomeData> used_data(const state::Snapshot& snapshot, const schema::HomeCopy& copy,
                                        const schema::Job& job, const schema::TaskGroup& group);
bool is_same_data(const schema::HomeData& one, const schema::HomeData& other);
// Whether a mount in a group's text may mean this data.
bool names_data(const model::GroupData& asked, const schema::HomeData& data);
// Whether it is a named or dynamic volume.
bool is_managed_volume(const schema::HomeData& data);
// False if its node has found it empty, and no task has been able to write to it since.
bool may_have_files(const schema::HomeData& data);
// "named volume pg and sticky disk"
std::string describe_data(std::span<const schema::HomeData> data);

// Whether this is a host path that still has the content which it had before the instance first started on it.
bool is_unchanged(const schema::HomeData& data);
// Whether `other` has, or began with, the content of this unchanged host path.
bool has_same_content(const schema::HomeData& data, const schema::HomeCopy& other);

// ---- Loss ----

// Whether a task may have emptied the path, which has this inode now. A task cannot replace the directory that it mounts.
bool task_may_have_emptied(const schema::HomeData& known, uint64_t inode);

enum class Loss : uint8_t {
  kNone,
  kMissing,  // A path at its home is empty or on another file system.
  kStartedEmpty,  // It has started without the data that it had.
  kNodeRemoved,  // Its home was removed from the cluster.
  kVolumeDeleted,  // Its dynamic volume was deleted while its home was down.
  kReleased,  // The owner lets it start without a home that is down, removed or emptied.
};
// How the instance has lost its data. kNone once the owner has restored the data or accepted the loss, and for an
// instance that no job has.
Loss loss_of(const state::Snapshot& snapshot, const schema::Home& home);
// Nothing may copy or back up the volumes of such a home.
bool has_lost_data(const state::Snapshot& snapshot, const schema::Home& home);
// The volumes and host paths of the newest copy that the instance's job names, also deleted ones. Empty if no job has
// the instance. A job that is stopped or scaled to 0 has its first. A home without a job has its volume, unless that is
// empty or another home's.
std::vector<schema::HomeData> data_at_stake(const state::Snapshot& snapshot, const schema::Home& home);
// What its copies and backups are to hold: the data at stake, and the volumes that its job has left there.
std::vector<schema::HomeData> data_to_save(const state::Snapshot& snapshot, const schema::Home& home);
// Whether the owner has deleted this dynamic volume.
bool was_deleted(const state::Snapshot& snapshot, std::string_view space, const schema::HomeCopy& copy,
                 const schema::HomeData& data);

// ---- Changes ----

// Replaces the entry of the same kind and name, or adds one.
void put_data(schema::HomeCopy& copy, const schema::HomeData& data);
void sort_copies(schema::Home& home);
// Makes the copy on this node the home. Its revision is at least `floor` afterwards. Requires that it exists.
void make_newest(schema::Home& home, const std::string& node_id, uint64_t floor = 0);
// Adds the copy that the move of `source` has made, unless that node has a newer one. `source` is not part of `home`.
void follow_move(const state::Snapshot& snapshot, schema::Home& home, const schema::HomeCopy& source);
// Records that a failover or a restore has put the data on `arrived.node_id`. That becomes the newest copy, whatever the
// node has recorded before, and the loss ends. Other copies stay, and are not released. Of `arrived`, the node's id and
// name count, and of its data the kind, name, volume id and path. Store it with writes_for() of
// agent/server/homes/home_changes.h, which also ends sticky claims on other nodes.
void put_restored_copy(const state::Snapshot& snapshot, schema::Home& home, const schema::HomeCopy& arrived);
// The writes for a finished import into `volume` on the node. It restores that volume for each instance that has lost
// it. An instance with other lost volumes goes on waiting for those. Call it again on a new snapshot after kExists.
std::vector<schema::ItemWrite> writes_after_import(const state::Snapshot& snapshot, std::string_view space,
                                                   const std::string& node_id, const schema::HomeData& volume);
// The writes that store `home`, or erase it if it has no copies. They fail with kExists if its row has changed since
// the snapshot, and there are none if it is stored as it is.
std::vector<schema::ItemWrite> home_writes(const state::Snapshot& snapshot, const schema::Home& home);

struct MovedVolume {
  std::string space;
  std::string kind;  // model::kNamedVolume or model::kHostVolume
  std::string name;
};
// The writes for the log entry that completes a move, or takes one back. An instance is at home on the target once all
// its named and dynamic volumes are there. Call it once for an entry, and again on a new snapshot after kExists.
std::vector<schema::ItemWrite> rehome(const state::Snapshot& snapshot, std::span<const MovedVolume> moved,
                                      const std::string& from_node, const std::string& to_node);

}  // namespace steppe::volumes

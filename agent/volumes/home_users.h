#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/job.pb.h"
#include "agent/volumes/homes.h"

// Which jobs use a home's data, and what they say of its copies and backups. Pure, and for any thread.
namespace steppe::volumes {

struct GroupOfJob {
  schema::Job job;
  int position = 0;

  const schema::TaskGroup& group() const { return job.task_groups(position); }
};

// Returns the group of its instance. For a home without a job, returns the groups that have mounted its volume and still
// name it.
std::vector<GroupOfJob> groups_using(const state::Snapshot& snapshot, const schema::Home& home);
// Whether the group may mount the data. With `Access::kWrite`, it must be able to write to it.
enum class Access : uint8_t { kAny, kWrite };
bool mounts(const schema::Job& job, const schema::TaskGroup& group, const schema::HomeData& data, Access access);

// The list has a limit, past which the oldest user goes. Returns whether this one is new.
bool add_user(schema::Home& home, const schema::HomeUser& user);
// Whether only system jobs have used it. Such a volume belongs to its node.
bool is_of_every_node(const schema::Home& home);

// Absent: the jobs do not say. Of several jobs, one that says "on" counts, and "off" only if all say it.
struct OwnersWord {
  std::optional<bool> backups = {}, copy = {};
};
OwnersWord owners_word(const state::Snapshot& snapshot, const schema::Home& home);
std::optional<bool> common_word(const std::vector<std::optional<bool>>& words);
// Stores owners_word() in the home, and whether its job stays together, for the time when its jobs are gone. Returns
// whether that has changed it.
bool note_owners_word(const state::Snapshot& snapshot, schema::Home& home);

// What a word in a command or route means: a job with the volumes that it uses, or else a volume. "volume NAME" is
// always a volume.
struct NamedHomes {
  std::vector<schema::Home> homes = {};
  std::string volume = {};  // is set if the word is no job
};
NamedHomes homes_named(const state::Snapshot& snapshot, std::string_view space, std::string_view word);
// Returns a word for which homes_named() has this home.
std::string word_for(const state::Snapshot& snapshot, const schema::Home& home);
// Whether `-instance` with this word means the home. That of a volume is also named by its node.
bool is_named_instance(const schema::Home& home, std::string_view word);

}  // namespace steppe::volumes

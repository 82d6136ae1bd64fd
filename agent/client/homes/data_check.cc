#include "agent/client/homes/data_check.h"

#include "agent/volumes/homes.h"

namespace steppe::client {
namespace {

// A change of the agent's own mounts can show the same directory under another mount point.
bool is_on_other_file_system(const schema::HomeData& known, const schema::HomeData& now) {
  if (known.mount_point().empty()) return false;
  if (!known.file_system().empty() && !now.file_system().empty() && known.file_system() != now.file_system())
    return true;
  return known.mount_point() != now.mount_point() && (known.inode() == 0 || known.inode() != now.inode());
}

bool is_other_volume(const schema::HomeData& known, const schema::HomeData& now) {
  return !known.moved_to().empty() || (!known.volume_id().empty() && known.volume_id() != now.volume_id());
}

bool was_emptied(const schema::HomeData& known, const TaskData& now) {
  return now.probed && !now.has_files && known.held_files() && volumes::task_may_have_emptied(known, now.place.inode());
}

}  // namespace

std::string fault_of(const schema::HomeData& known, const TaskData& now) {
  if (!now.probed || is_other_volume(known, now.place)) return "";
  const bool elsewhere = is_on_other_file_system(known, now.place);

  if (now.has_files) {
    // The owner has pointed the job's name for the data at another path.
    const bool relocated = known.path() != now.place.path();
    return known.held_files() && elsewhere && !now.shared && !relocated ? volumes::kOtherFileSystem : "";
  }

  if (elsewhere) return known.held_files() || !now.shared ? volumes::kOtherFileSystem : "";
  if (now.shared) return "";
  if (!known.fault().empty() && known.mount_point().empty()) return known.fault();
  if (volumes::task_may_have_emptied(known, now.place.inode())) return "";

  const bool has_moved = !known.moved_to().empty() && now.place.inode() == 0;
  return known.held_files() && !has_moved ? volumes::kPathEmpty : "";
}

schema::HomeData continued_data(const schema::HomeData& known, const TaskData& now) {
  if (is_other_volume(known, now.place) || (!now.probed && known.path().empty())) return now.place;

  schema::HomeData data = now.probed ? now.place : known;
  data.clear_fault();
  data.set_empties(known.empties() || was_emptied(known, now));
  data.set_digest(known.digest());
  data.set_changed(known.changed() || (now.probed && !known.digest().empty() && known.digest() != now.place.digest()));
  return data;
}

schema::HomeData observed_data(const schema::HomeData& known, const TaskData& now) {
  if (!now.probed || is_on_other_file_system(known, now.place)) return known;

  schema::HomeData data = now.has_files ? continued_data(known, now) : known;
  data.set_empties(known.empties() || was_emptied(known, now));
  data.set_path(known.path());
  data.set_in_use(known.in_use());
  return data;
}

schema::HomeData rested_data(const schema::HomeData& known, const TaskData& now) {
  if (!now.probed || is_on_other_file_system(known, now.place)) return known;
  if (!now.has_files && known.held_files() && !volumes::task_may_have_emptied(known, now.place.inode())) return known;

  schema::HomeData data = known;
  data.set_empties(known.empties() || was_emptied(known, now));
  data.clear_in_use();
  data.set_held_files(now.has_files);
  if (now.place.inode() != 0) {
    data.set_inode(now.place.inode());
    data.set_mount_point(now.place.mount_point());
    data.set_file_system(now.place.file_system());
  }
  return data;
}

schema::HomeData data_after_reboot(const schema::HomeData& known) {
  schema::HomeData data = known;
  if (known.held_files() && !known.empties()) data.clear_in_use();
  return data;
}

bool is_worth_a_look(const schema::HomeData& known) {
  if (known.kind() == model::kStickyDisk || known.path().empty()) return false;
  if (!known.fault().empty() || !known.moved_to().empty()) return false;
  return !known.held_files() || volumes::is_unchanged(known) || (known.in_use() && !known.empties());
}

}  // namespace steppe::client

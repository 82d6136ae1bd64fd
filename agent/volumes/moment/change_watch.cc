#include "agent/volumes/moment/change_watch.h"

#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstring>

#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::volumes {
namespace {

constexpr uint32_t kNameEvents = IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO;
constexpr uint32_t kWatchedEvents = kNameEvents | IN_MODIFY | IN_ATTRIB | IN_CLOSE_WRITE;
constexpr size_t kStepsBetweenReads = 32, kMaxPathsInScope = 200'000;

// The limit is shared with all other processes of the agent's user.
uint64_t watch_allowance() {
  const std::string limit = kernel::read_host_file("/proc/sys/fs/inotify/max_user_watches").value_or("");
  return parse_uint(trim(limit)).value_or(0) / 2;
}

}  // namespace

void ChangeWatch::watch_directory(const std::string& path, const kernel::Fd& opened, uint64_t max_watches) {
  // By its path, a task could swap in another directory.
  const std::string same = "/proc/thread-self/fd/" + std::to_string(opened.get());
  const int watch = ::inotify_add_watch(events_.get(), same.c_str(), kWatchedEvents);
  if (watch >= 0 && directories_.size() < max_watches) {
    directories_.emplace(watch, path);
    return;
  }

  give_up();
  events_.reset();
}

void ChangeWatch::index_names(const TreeScan& scan) {
  std::unordered_map<uint64_t, uint64_t> name_counts;
  for (const ScannedFile& file : scan.files) {
    if (file.stamp.device != top_.device) return give_up();
    ++name_counts[file.stamp.inode];
  }

  for (const ScannedFile& file : scan.files) {
    if (S_ISDIR(file.stamp.type)) continue;
    const uint64_t count = name_counts.at(file.stamp.inode);
    names_.emplace(file.stamp.inode, file.path);
    if (count > 1) linked_.emplace(file.path, file.stamp.inode);
    if (count != file.links) note_path(file.path);
  }
}

Result<TreeScan> ChangeWatch::begin(const kernel::Beneath& tree) {
  events_ = kernel::Fd(::inotify_init1(IN_CLOEXEC | IN_NONBLOCK));
  lost_ = !events_.valid();

  const uint64_t max_watches = watch_allowance();
  Result<TreeScan> scan = scan_and_visit(tree, [&](const ScannedFile& file, const kernel::Fd& opened) {
    if (S_ISDIR(file.stamp.type) && !lost_) watch_directory(file.path, opened, max_watches);
    keep_up();
  });
  if (!scan.ok()) give_up();
  if (lost_) return scan;

  top_ = scan->files.front().stamp;
  index_names(*scan);
  return scan;
}

void ChangeWatch::note_path(const std::string& path) {
  if (!scope_.covers(path)) scope_.files.insert(path);
}

void ChangeWatch::note_inode(uint64_t inode) {
  if (!noted_inodes_.insert(inode).second) return;
  for (auto [name, end] = names_.equal_range(inode); name != end; ++name) note_path(name->second);
}

void ChangeWatch::note_event(const std::string& directory, const std::string& name, uint32_t mask) {
  if (name.empty()) return note_path(directory);

  const std::string path = directory == "." ? name : directory + "/" + name;
  if ((mask & kNameEvents) == 0) return note_path(path);
  scope_.subtrees.insert(path);
  note_path(directory);
}

// Reads only what is queued now, so that a busy writer cannot keep it going.
void ChangeWatch::read_events() {
  int queued = 0;
  if (lost_ || ::ioctl(events_.get(), FIONREAD, &queued) != 0) return give_up();
  if (queued == 0) return;

  std::string events(static_cast<size_t>(queued), '\0');
  if (::read(events_.get(), events.data(), events.size()) != queued) return give_up();

  for (size_t at = 0; at < events.size();) {
    inotify_event event{};
    std::memcpy(&event, &events[at], sizeof event);
    const std::string name = event.len == 0 ? "" : &events[at + sizeof event];
    at += sizeof event + event.len;

    if ((event.mask & (IN_Q_OVERFLOW | IN_UNMOUNT)) != 0) return give_up();
    for (auto [directory, end] = directories_.equal_range(event.wd); directory != end; ++directory)
      note_event(directory->second, name, event.mask);
  }
  if (scope_.files.size() + scope_.subtrees.size() > kMaxPathsInScope) give_up();
}

void ChangeWatch::keep_up() {
  if (++steps_ % kStepsBetweenReads == 0) read_events();
}

// A file may have been written through a name that is gone by now.
void ChangeWatch::note_former_links() {
  std::vector<uint64_t> inodes;
  const auto collect = [&](auto link, auto end) {
    for (; link != end; ++link) inodes.push_back(link->second);
  };
  for (const std::string& path : scope_.files) collect(linked_.lower_bound(path), linked_.upper_bound(path));
  for (const std::string& path : scope_.subtrees) {
    collect(linked_.lower_bound(path), linked_.upper_bound(path));
    collect(linked_.lower_bound(path + "/"), linked_.lower_bound(path + "0"));  // '0' follows '/'.
  }

  for (const uint64_t inode : inodes) note_inode(inode);
}

Result<TreeScan> ChangeWatch::scan_changes(const kernel::Beneath& tree) {
  read_events();
  while (!lost_) {
    note_former_links();
    STEPPE_TRY(TreeScan scan, scan_part(tree, scope_));
    if (scan.files.front().stamp.inode != top_.inode) give_up();

    // A new hard link brings the file's older names into the scope, which is then scanned again.
    for (const ScannedFile& file : scan.files) {
      if (file.stamp.device != top_.device) give_up();
      note_inode(file.stamp.inode);
    }
    files_in_scope_ = scan.files.size();
    if (!lost_ && scope_.files.size() == scan.scope->files.size()) return scan;
  }
  return scan_tree(tree);
}

Result<TreeScan> ChangeWatch::scan_everything(const kernel::Beneath& tree) {
  return scan_and_visit(tree, [this](const ScannedFile&, const kernel::Fd&) { keep_up(); });
}

}  // namespace steppe::volumes

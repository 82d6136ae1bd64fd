#pragma once

#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include "agent/volumes/moment/tree_scan.h"

// Tells which part of a tree may have changed since it was scanned, by an inotify(7) watch on each directory. That
// scope only grows, so a new or renamed directory needs no watch: all below it is in the scope.
//
//   change                                        how it comes into the scope
//   write, truncate, attributes, names            by its event
//   through a mapping or AIO, file closed since   by IN_CLOSE_WRITE, which follows the last close or munmap
//   the same, file still open or mapped           by no event: the caller must call note_inode()
//   through another name in the tree              all names of a file are in the scope if one is
//   through a name outside the tree               such files are in the scope from the start
//   through a new link that is outside or gone    it does not: the caller must compare a full scan with scope()
//
// The watch is *lost* if the kernel drops events, watches run out, or the tree spans file systems. It does not keep the
// tree from being unmounted. The calls block, and so does the destructor. One thread at a time.
namespace steppe::volumes {

class ChangeWatch {
 public:
  // Scans the whole tree and begins to watch it. Once, first.
  Result<TreeScan> begin(const kernel::Beneath& tree);
  // Scans the scope, or the whole tree if the watch is lost.
  Result<TreeScan> scan_changes(const kernel::Beneath& tree);
  Result<TreeScan> scan_everything(const kernel::Beneath& tree);
  // Keeps the kernel's queue from overflowing. It is cheap, and is to be called between small steps of long work.
  void keep_up();

  void note_path(const std::string& path);
  // The numbers of other files do no harm.
  void note_inode(uint64_t inode);
  void give_up() { lost_ = true; }

  bool is_lost() const { return lost_; }
  const ScanScope& scope() const { return scope_; }
  size_t files_at_start() const { return names_.size(); }
  size_t files_in_scope() const { return files_in_scope_; }  // as of the last scan_changes()

 private:
  void watch_directory(const std::string& path, const kernel::Fd& opened, uint64_t max_watches);
  void index_names(const TreeScan& scan);
  void read_events();
  void note_event(const std::string& directory, const std::string& name, uint32_t mask);
  void note_former_links();

  kernel::Fd events_;
  std::multimap<int, std::string> directories_;  // by watch descriptor; a bind mount gives one several paths
  FileStamp top_;
  ScanScope scope_;
  std::unordered_multimap<uint64_t, std::string> names_;  // at the start, by inode; directories are left out
  std::map<std::string, uint64_t> linked_;  // the inodes of those that had several names
  std::set<uint64_t> noted_inodes_;
  size_t steps_ = 0, files_in_scope_ = 0;
  bool lost_ = false;
};

}  // namespace steppe::volumes

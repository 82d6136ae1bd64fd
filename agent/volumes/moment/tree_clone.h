#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "agent/volumes/archive/listing.h"
#include "agent/volumes/moment/file_clone.h"
#include "agent/volumes/moment/tree_scan.h"
#include "init/base/clock.h"

// Keeps a directory equal to another on the same node, and reads only the files that may have changed.
//
// A file is skipped if its stamp is the one that it had before it was last cloned, and that stamp is *settled*:
//
//   condition                                  otherwise
//   its dirty pages were written out first     a write through a mapping of a dirty page changes no time
//   the file system is known to stamp those    tmpfs, for one, does not track writes to mappings
//   the stamp was over a second old            a later write could fall into the same tick of the kernel's clock
//
// The calls block. One thread at a time.
namespace steppe::volumes {

// Whether stamps can settle on the tree's file system.
bool stamps_mapped_writes(const kernel::Beneath& tree);

class TreeClone {
 public:
  using Scanner = std::function<Result<TreeScan>(const kernel::Beneath&)>;
  struct Update {
    bool changed = false;  // the target may differ from what it was
    Duration flushing = {};  // was spent writing out the source's pages
  };

  // `clock` has the kernel's wall time, and outlives this.
  explicit TreeClone(const Clock& clock) : clock_(clock) {}

  // Only this object may have written to `target` since its first call. With Writers::kStopped it does not wait for the
  // disk, so it settles no stamp. After an error, the next call goes on from what was done. Files outside the scope
  // of the scan stay as they are.
  Result<Update> update(const kernel::Beneath& source, const kernel::Beneath& target, Writers writers,
                        const CloneLimits& limits, const Scanner& scanner = scan_tree);

  // Lets the first update skip the files that have the same size and modification time in both trees. That proves
  // nothing, so it is only for a target whose content is verified afterwards. Both scans have the scope of that
  // update.
  void trust_sizes_and_times(const TreeScan& wanted, const TreeScan& present);

  enum class Match : uint8_t {
    kDiffers,
    kSameStamps,  // a writer that has not been paused since the update could have gone unnoticed
    kSameContent,
  };
  // Compares a scan of the source with what the last update has cloned.
  Match match(const TreeScan& scan) const;
  // Returns the paths that have come, gone or got another stamp since.
  std::vector<std::string> differences(const TreeScan& scan) const;
  std::vector<std::string> unsettled_paths() const;
  bool is_settled() const;
  bool has_files() const { return cloned_.size() > 1; }

  bool uses_reflinks() const { return reflinks_.value_or(false); }

 private:
  struct Cloned {
    FileStamp stamp;  // has only a type while the file is incomplete
    std::string first_name = {};
    bool settled = false;

    bool is_of(const ScannedFile& file) const { return stamp == file.stamp && first_name == file.first_name; }
  };
  struct Pass;

  Result<> adopt_target(const kernel::Beneath& target);
  Result<> remove(Pass& pass, const std::string& path);
  std::vector<std::string> vanished_paths(const TreeScan& scan) const;
  Result<> clone_entry(Pass& pass, const ScannedFile& file);
  Result<> make_entry(Pass& pass, const ScannedFile& file);
  Result<> clone_file(Pass& pass, const std::string& path);
  Result<> clone_content(Pass& pass, const std::string& path, const kernel::Fd& source, const kernel::Fd& target);
  Result<> clone_attributes(Pass& pass, const std::string& path);

  const Clock& clock_;
  std::map<std::string, Cloned> cloned_;  // all that the target has; empty until the first update
  std::set<std::string> stale_directories_;  // their attributes have yet to be cloned
  std::optional<bool> reflinks_;  // absent until a file has been tried
};

}  // namespace steppe::volumes

#pragma once

#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "init/base/clock.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client {

// One entry of the ArtifactCache. KEY stands for the namespace, and for the checksum or else the request.
//
//   KEY                    the file
//   KEY.note               what its source has said about it. Its time is that of the last use
//   KEY.whole              the file's record: with this size, inode, time and note it was verified and synced
//   KEY.tree-FORM/files    the file, unpacked in one way. It is synced before it gets this name
//   KEY.tree-FORM/record   its size, and what was left out
//   KEY.INSTANCE.VERSION   this version of an instance uses it. A line for each task that it was fetched ahead for
//   KEY.scratch/           what is being made
//   NAME.fault             the note of a download whose content was of no use to one version of one instance
//
// A view holds a hard link to the record of what it shows. All calls block, and one key has one caller at a time.
class KeptArtifact {
 public:
  static constexpr Duration kFaultLifetime = std::chrono::hours(1);
  static constexpr const char* kTreeFiles = "files";

  // The cache spares the entry while `hold` lives.
  KeptArtifact(kernel::Beneath directory, std::string key, std::shared_ptr<const void> hold)
      : directory_(std::move(directory)), key_(std::move(key)), hold_(std::move(hold)) {}

  std::string path() const { return directory_.name() + "/" + key_; }
  std::string note() const;  // empty if there is none

  struct File {
    kernel::Fd fd;
    uint64_t size = 0;
    kernel::Fd record = {};  // is missing if the file must be verified before it is used
  };
  std::optional<File> find_file() const;
  // Takes a verified file, by a hard link if it can. It may be the entry's own. After that, it outlasts a power cut.
  Result<> keep_file(const kernel::Fd& file, const std::string& note, const std::stop_token& stop) const;

  struct Tree {
    kernel::Beneath files;
    uint64_t size = 0;
    std::vector<std::string> left_out;
    kernel::Fd record;
  };
  std::optional<Tree> find_tree(const std::string& form) const;
  // Takes kTreeFiles out of the scratch directory. After that, it outlasts a power cut.
  Result<> keep_tree(const std::string& form, const std::vector<std::string>& left_out) const;

  // Removes the file, its note and its trees. Views keep what they show.
  Result<> drop_content() const;

  Result<kernel::Beneath> empty_scratch() const;
  Result<> drop_scratch() const;

  std::string find_fault(const std::string& name, WallTime now) const;
  Result<> keep_fault(const std::string& name, const std::string& note) const;

  struct User {
    std::string instance;
    uint64_t version = 0;
    std::string ticket;  // tells the tasks and artifacts of one version apart. One line
  };
  // Without this record, the entry is only evicted sooner.
  void note_use(const User& user) const;
  // A ticket says that the content was fetched ahead, so that one start may use it without asking the source.
  Result<> add_ticket(const User& user) const;
  Result<> remove_ticket(const User& user) const;
  bool has_ticket(const User& user) const;
  bool has_any_ticket() const;

 private:
  std::string name_of(const User& user) const;
  std::string tickets_of(const User& user) const;
  std::vector<std::string> own_names() const;

  kernel::Beneath directory_;
  std::string key_;
  std::shared_ptr<const void> hold_;
};

// The ends of the names above, and the record in a tree's directory.
inline constexpr const char *kNoteSuffix = ".note", *kWholeSuffix = ".whole", *kTreeInfix = ".tree-",
                            *kScratchSuffix = ".scratch", *kFaultSuffix = ".fault", *kTreeRecord = "/record";
inline constexpr size_t kMaxCacheNames = 10'000'000;

}  // namespace steppe::client

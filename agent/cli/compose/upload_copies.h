#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "agent/compose/binds.h"
#include "agent/volumes/seeds/seed.h"
#include "init/sys/kernel/fd.h"

// Each allocation has its own copy of an upload. This turns such copies into the archive of a volume in which their
// binds go on (decision 0505). All calls block.
namespace steppe::cli {

// Holds the content of files, at the offsets that their entries have.
class FileSpool {
 public:
  explicit FileSpool(kernel::Fd file) : file_(std::move(file)) {}

  // Begins the content of `entry`. The calls of add() until the next begin() are its bytes, and end() sets its digest.
  void begin(seeds::Entry& entry) const;
  Result<> add(seeds::Entry& entry, ByteView bytes);
  Result<> end(seeds::Entry& entry) const;

  // Takes a tar archive, and lists what is at and below its entry `top`.
  Result<seeds::Entries> add_archive(const kernel::Fd& tar, std::string_view top);
  // Calls `take` with each piece of the content.
  Result<> read(const seeds::Entry& entry, const std::function<Result<>(std::string_view)>& take) const;

 private:
  kernel::Fd file_;
  uint64_t size_ = 0;
};

struct UploadCopy {
  compose::Bind bind;
  seeds::Entries sent, found;  // by paths that count from the upload
  std::string alloc_id = {};

  // A directory alone does not count, since the node makes one for each mount below the bind.
  bool is_written() const;
};

// The empty file among a volume's records which says that it was made from this allocation's copy.
std::string origin_record(std::string_view alloc_id);

// Writes a tar archive with the files of the copies, which belong to one volume. Its baseline is what they were sent, so
// the node merges the owner's changes as at any later `up`. A file that no service has written is left out if this
// computer no longer has it. kExists names a file that two copies have changed differently.
Result<> write_volume_archive(std::span<const UploadCopy> copies, const FileSpool& spool, const kernel::Fd& into);

}  // namespace steppe::cli

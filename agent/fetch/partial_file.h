#pragma once

#include <functional>
#include <string>

#include "agent/fetch/download_target.h"
#include "init/base/bytes.h"
#include "init/base/clock.h"
#include "init/sys/kernel/fd.h"

namespace steppe::client {

// A downloading child gets its PartialFile as these descriptors, if it gets one.
inline constexpr int kPartialDataFd = 20, kPartialMarkFd = 21;

// Holds the start of a download, so that a later attempt can go on with it. All calls block.
//
// A second file, the mark, says how much of the data is synced, and of which version of the source it is. Whatever
// follows that length is dropped, because a power cut may have left anything there.
class PartialFile final : public DownloadTarget {
 public:
  static constexpr Duration kSavePeriod = std::chrono::seconds(2);

  // Without a `mark`, nothing is saved. A mark that cannot be read gives an empty file. `clock` outlives the result.
  static Result<PartialFile> open(const Clock& clock, kernel::Fd data, kernel::Fd mark);
  // Takes the descriptors above. kNotFound: the child has none.
  static Result<PartialFile> inherited(const Clock& clock);

  uint64_t size() const override { return size_; }
  // Is empty if the source has none. Such a download is not saved.
  const std::string& version() const override { return version_; }
  const kernel::Fd& data() const { return data_; }
  // Whether the last period was so fast that syncing would cost more than downloading again.
  bool is_fast() const { return fast_; }

  Result<> start_over(std::string version) override;
  // Lets any source continue the file, because its digest is checked at the end.
  void trust_digest() { version_ = kCheckedByDigest; }
  // Also saves: once a period, or every 256 MiB of a fast download.
  Result<> append(ByteView bytes) override;
  Result<> save() override;
  Result<> drop_unsaved();
  // Leaves a wait for the disk out of the period, so that a fast link does not pass for a slow one.
  Result<> untimed(const std::function<Result<>()>& work);
  Result<> replay(const std::function<Result<>(ByteView)>& take) const;

 private:
  PartialFile(const Clock& clock, kernel::Fd data, kernel::Fd mark);

  void read_mark();
  Result<> cut_to_size();

  const Clock* clock_;
  kernel::Fd data_, mark_;
  std::string version_;
  uint64_t size_ = 0, saved_ = 0;
  MonoTime period_began_;
  uint64_t period_bytes_ = 0;
  bool fast_ = false;
};

}  // namespace steppe::client

#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/fetch/cluster_content.h"
#include "agent/os/images/store.h"
#include "agent/schema/content.pb.h"

namespace steppe::content {

// The content of one namespace on a node. No other namespace gets a file from here, whatever digest it names.
//
//   HASH/files/DIGITS         an images::Store: files as the servers have them, and deltas on their way
//   HASH/decompressed/DIGITS  the decompressed form that a delta has given, by the digest of the compressed one
//   .downloads/               large files on their way (partial_downloads.h)
//
// A file's time is that of its last use. All calls block, and are thread-safe for different digests.
class NodeFiles {
 public:
  using File = client::ClusterContent::File;
  enum class Forms : uint8_t { kOriginal, kAny };

  NodeFiles(const std::string& root, const std::string& space);

  // Works as images::Store::write().
  endpoint::Outcome<uint64_t> write(const std::string& digest, uint64_t offset, uint64_t size, ByteView piece);
  std::optional<File> open(const std::string& digest, Forms forms);
  Result<client::PartialDownload> claim_partial(const std::string& digest) const;
  // Takes over a whole file whose digest is checked, and returns its path.
  Result<std::string> adopt(const client::PartialDownload& whole, const std::string& digest);
  void remove(const std::string& digest);

  // Returns the digests of the files that were used last, and are large enough to be the base of a delta.
  std::vector<std::string> bases(Forms forms);
  // Makes the file `digest` from a delta that has arrived whole, verifies it, and removes the delta.
  Result<> apply(const schema::ContentDelta& delta, const std::string& digest);

 private:
  void make_directory() const;
  Result<std::string> base_path(const schema::ContentDelta& delta, const kernel::Beneath& scratch);
  Result<> apply_in(const kernel::Beneath& scratch, const schema::ContentDelta& delta, const std::string& digest);

  const std::string directory_;
  images::Store files_, decompressed_;
};

// A smaller file costs less than the list of bases.
inline constexpr uint64_t kSmallestForDelta = 128 << 10;

// Removes the files below `root` that were used longest ago, until all take at most `budget` bytes, and those that were
// not used for 90 days. The digits in `busy` stay, and so does the newest file.
void trim_node_files(const std::string& root, uint64_t budget, const std::set<std::string>& busy, WallTime now);

}  // namespace steppe::content

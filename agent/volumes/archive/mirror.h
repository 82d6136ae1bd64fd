#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/schema/backups.pb.h"
#include "agent/volumes/archive/holes.h"
#include "agent/volumes/archive/listing.h"

// One pass makes a directory equal to one on another node. It repeats these steps until a batch is the last:
//
//   source  describe()   names the next files, with a digest for each block and one entry for each hole
//   target  compare()    makes and removes files, reads its own blocks, and returns the ranges that differ
//   source  read()       adds the data to some of those ranges
//   target  write()      stores them
//
// Batches of attributes follow those of content, because writing changes times and clears set-id bits.
//
// In a volume, sizes and times never excuse a block from being read: a write through a mapping changes neither. A tree
// that only the agent writes may have a DigestCache, which the other end does not notice. With Writers::kStopped the
// target also reads back all that it writes, so a pass that ends has verified the whole copy.
// The target's files are the only progress, and an interrupted pass is followed by a new one. The calls block.
namespace steppe::volumes {

inline constexpr uint64_t kMirrorBlock = Bytes::kib(16).count, kMirrorPiece = Bytes::mib(1).count;
inline constexpr uint64_t kMirrorWindow = Bytes::mib(32).count;  // One batch describes about so much content.
inline constexpr size_t kBlockDigestSize = 32;

// Returns the SHA-256 of each block of the range, and zeros for a block of zeros or beyond the file's end.
Result<std::string> block_digests(const kernel::Fd& file, uint64_t offset, uint64_t length);
// Divides the answer of compare() into batches for read().
std::vector<schema::MirrorBatch> split_into_pieces(const schema::MirrorBatch& wanted);

class DigestCache;

class MirrorSource {
 public:
  static Result<MirrorSource> begin(const std::string& directory, Writers writers,
                                    std::shared_ptr<DigestCache> cache = {});

  const Listing& listing() const { return listing_; }
  Result<schema::MirrorBatch> describe();
  Result<schema::MirrorBatch> read(schema::MirrorBatch wanted) const;

 private:
  Result<> describe_content(const kernel::Beneath& tree, schema::MirroredFile& out);
  Result<> describe_range(const kernel::Beneath& tree, schema::MirroredFile& out) const;
  Result<> describe_attributes(const kernel::Beneath& tree, StatusReader& statuses, schema::MirroredFile& out);
  bool tolerates(const Error& error) const { return writers_ == Writers::kRunning && was_replaced(error); }

  std::string directory_;  // No descriptor is kept, because it would keep the volume from being unmounted.
  Writers writers_ = Writers::kStopped;
  std::shared_ptr<DigestCache> cache_;
  Listing listing_;
  size_t next_content_ = 0, next_attributes_ = 0;
  uint64_t offset_ = 0, batches_ = 0;
};

// The batches are not trusted: nothing is written outside the directory or through a link.
class MirrorTarget {
 public:
  // kExhausted unless the directory has room for a source of so many bytes and files.
  static Result<MirrorTarget> begin(const std::string& directory, Writers writers, Bytes disk, uint64_t files,
                                    std::shared_ptr<DigestCache> cache = {});

  // A file whose owner, exact time or extended attributes cannot be kept then fails no pass, and is in simplified().
  void allow_simpler_attributes() { may_simplify_ = true; }
  const std::vector<std::string>& simplified() const { return simplified_; }

  // The copy is on disk when this has returned for the last batch.
  Result<schema::MirrorBatch> compare(const schema::MirrorBatch& described);
  Result<> write(const schema::MirrorBatch& piece);

 private:
  Result<> remove_unvisited(const kernel::Beneath& tree);
  Result<bool> can_stay(const kernel::Beneath& tree, const schema::MirroredFile& file, const ListedFile& old);
  // Returns the file as it was listed, if it stays.
  Result<std::optional<ListedFile>> make_entry(const kernel::Beneath& tree, const schema::MirroredFile& file);
  Result<> compare_entry(const kernel::Beneath& tree, const schema::MirroredFile& file, schema::MirrorBatch& wanted);
  Result<> finish_entry(const kernel::Beneath& tree, const schema::MirroredFile& file);
  Result<> finish_entries(const kernel::Beneath& tree, const schema::MirrorBatch& described);

  std::string directory_;
  Writers writers_ = Writers::kStopped;
  std::shared_ptr<DigestCache> cache_;
  std::deque<ListedFile> unvisited_;  // The directory had these when the pass began.
  std::deque<ListedFile> unchanged_;  // small files with the right content, whose attributes are yet to come
  std::vector<std::string> unsynced_;
  std::set<uint64_t> kept_inodes_;    // Only files with several names are noted.
  uint64_t batches_ = 0, bytes_owed_ = 0;
  bool may_simplify_ = false;
  std::vector<std::string> simplified_;
};

}  // namespace steppe::volumes

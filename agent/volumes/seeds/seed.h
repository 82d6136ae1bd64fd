#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "init/sys/kernel/beneath.h"

// A seed lists all files that the owner has ever sent for one path of a volume, each in its latest state. Their bytes are
// in packs, of which a new seed adds only those with changed files. Both are content of the cluster, and the job names the
// seed. So a node that has missed some seeds needs only the last (decision 0460).
namespace steppe::seeds {

inline constexpr size_t kMaxEntries = 500'000, kMaxPacks = 4096;
inline constexpr Bytes kMaxSeedText = Bytes::mib(192), kPackSize = Bytes::mib(64);
inline constexpr const char* kPackName = "files.pack";

// A task event has one of these details for a seed, with the seed's source after it. The second has the reason as its value.
inline constexpr const char *kAppliedDetail = "seed_applied ", *kStoppedDetail = "seed_stopped ";

struct Access {
  uint32_t mode = 0755, uid = 0, gid = 0;
  bool operator==(const Access&) const = default;
};

struct Entry {
  enum class Type : char { kFile = 'f', kDirectory = 'd', kLink = 'l', kAbsent = 'x', kSpecial = 's' };

  Type type = Type::kAbsent;  // In a seed, the owner has deleted what is absent.
  Access access = {};
  int64_t modified_ns = 0;
  uint64_t size = 0;
  uint64_t offset = 0;  // in all packs, one after another
  std::string content = {};  // a file's SHA-256, or a link's target

  bool has_content_of(const Entry& other) const { return type == other.type && content == other.content; }
  bool operator==(const Entry&) const = default;
};

// By path, so that a directory comes before its content. The top is "".
using Entries = std::map<std::string, Entry>;

struct Pack {
  std::string digest;
  uint64_t size = 0;
};

enum class OnConflict : char { kStop = 's', kOverwrite = 'o', kKeep = 'k' };

struct Seed {
  std::string origin = {};  // stands for the computer and the folder that the first seed came from
  std::string previous = {};  // the digest of the seed before it, so that no two are equal
  OnConflict on_conflict = OnConflict::kStop;
  std::vector<Pack> packs = {};
  Entries entries = {};

  // Nodes keep this form on their disks, so later releases must read it.
  std::string text() const;
  // Takes untrusted text. No path of the result leads out of its top.
  static Result<Seed> parse(std::string_view text);
  uint64_t packed_bytes() const;
};

// Either may be empty.
std::string join_paths(std::string_view directory, std::string_view path);
std::string parent_path(std::string_view path);

// (blocks) Follows no link, and counts what lies behind one as absent. A file's content is left empty.
Result<Entry> look_at(const kernel::Beneath& tree, const std::string& path);
// (blocks)
Result<std::string> digest_of_file(const kernel::Beneath& tree, const std::string& path);
Result<std::string> digest_of_file(const kernel::Fd& file);
// (blocks) Fails if the file ends before that range does.
Result<std::string> read_exactly(const kernel::Fd& file, uint64_t offset, uint64_t length);
inline constexpr uint64_t kBlockBytes = 256 << 10;

}  // namespace steppe::seeds

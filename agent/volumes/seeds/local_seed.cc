#include "agent/volumes/seeds/local_seed.h"

#include <algorithm>
#include <format>

#include "agent/volumes/seeds/access_list.h"
#include "init/sys/kernel/host_path.h"
#include "init/upgrade/sha256.h"

namespace steppe::seeds {
namespace {

// A larger file is not read again while it has its size and time.
constexpr uint64_t kAlwaysReadBytes = 64 << 10;

Result<kernel::Beneath> folder_above(const std::string& path) { return kernel::Beneath::at(parent_path(path) + "/"); }

std::string from_above(const std::string& top, const std::string& path) {
  return join_paths(top.substr(top.rfind('/') + 1), path);
}

Error changed_meanwhile(const std::string& path) {
  return {Code::kUnavailable,
          std::format("{} has changed while it was read: stop the program that writes there, and try again", path)};
}

void drop_unused_packs(Seed& seed) {
  std::vector<uint64_t> ends;
  ends.reserve(seed.packs.size());
  for (const Pack& pack : seed.packs) ends.push_back((ends.empty() ? 0 : ends.back()) + pack.size);
  const auto pack_at = [&](uint64_t offset) -> size_t { return std::ranges::upper_bound(ends, offset) - ends.begin(); };

  std::set<size_t> used;
  for (const auto& [path, entry] : seed.entries) {
    if (entry.size == 0) continue;
    for (size_t i = pack_at(entry.offset); i <= pack_at(entry.offset + entry.size - 1); ++i) used.insert(i);
  }

  std::vector<uint64_t> dropped_before{0};
  for (Pack& pack : std::exchange(seed.packs, {})) {
    const bool is_used = used.contains(dropped_before.size() - 1);
    dropped_before.push_back(dropped_before.back() + (is_used ? 0 : pack.size));
    if (is_used) seed.packs.push_back(std::move(pack));
  }
  for (auto& [path, entry] : seed.entries) entry.offset -= dropped_before[pack_at(entry.offset)];
}

class Scan {
 public:
  Scan(const ScanOptions& options, const Seed& previous, const kernel::Beneath& above)
      : options_(options), previous_(previous), above_(above), old_bytes_(previous.packed_bytes()), out_{options.path} {
    out_.seed = {.origin = previous.entries.empty() ? options.origin : previous.origin, .packs = previous.packs};
  }

  Result<LocalSeed> run() {
    STEPPE_TRY_VOID(add("", {}));
    if (out_.seed.entries.empty()) return {Code::kInvalid, options_.path + " is neither a file nor a folder"};
    STEPPE_TRY_VOID(close_pack());
    carry_missing();
    STEPPE_TRY_VOID(check_limits());
    drop_unused_packs(out_.seed);
    return std::move(out_);
  }

 private:
  bool is_at_origin() const { return out_.seed.origin == options_.origin; }

  Result<> check_limits() const {
    if (out_.seed.entries.size() <= kMaxEntries && out_.seed.packs.size() <= kMaxPacks) return {};
    return {Code::kExhausted, std::format("at most {} files and {} GiB can be sent: use a named volume, and import it",
                                          kMaxEntries, kMaxPacks * kPackSize.count >> 30)};
  }

  // A link on the way to a nested path becomes a directory of the volume.
  bool is_left_out(const std::string& path, const Entry& entry) const {
    return std::ranges::any_of(options_.nested, [&](const std::string& nested) {
      return kernel::path_lies_in(path, nested) ||
             (entry.type == Entry::Type::kLink && kernel::path_lies_in(nested, path));
    });
  }

  Result<> add(const std::string& path, const Access& of_parent) {
    const std::string local = from_above(options_.path, path);
    STEPPE_TRY(Entry entry, look_at(above_, local));
    if (entry.type == Entry::Type::kAbsent || entry.type == Entry::Type::kSpecial || is_left_out(path, entry))
      return {};

    entry.access.mode = harmless_mode(entry);
    const auto found = previous_.entries.find(path);
    const Entry known = found == previous_.entries.end() ? Entry() : found->second;
    const Access own = entry.access;
    if (entry.type == Entry::Type::kFile) STEPPE_TRY_VOID(take_file(path, known, entry));
    if (!is_at_origin()) entry.access = access_from_elsewhere(path, known, entry, of_parent);
    if (entry != known) ++out_.changed;
    out_.seed.entries[path] = entry;
    STEPPE_TRY_VOID(check_limits());
    if (entry.type != Entry::Type::kDirectory) return {};

    STEPPE_TRY(const auto children, above_.list(local, kMaxEntries));
    for (const kernel::DirectoryEntry& child : children) {
      if (child.name != ".git") STEPPE_TRY_VOID(add(join_paths(path, child.name), own));
    }
    return {};
  }

  // Of a mode, version control keeps only whether a file may be executed.
  Access access_from_elsewhere(const std::string& path, const Entry& known, const Entry& entry,
                               const Access& of_parent) const {
    if (known.type == entry.type) {
      const bool is_same = ((known.access.mode ^ entry.access.mode) & 0100) == 0;
      return {is_same ? known.access.mode : entry.access.mode, known.access.uid, known.access.gid};
    }
    if (path.empty() || entry.access.uid != of_parent.uid) return entry.access;

    const Access& parent = out_.seed.entries.at(parent_path(path)).access;
    return {entry.access.mode, parent.uid, parent.gid};
  }

  Result<> take_file(const std::string& path, const Entry& known, Entry& entry) {
    if (known.type != entry.type || known.size != entry.size) return pack(path, entry);

    entry.content = known.content;
    if (!is_at_origin() || entry.modified_ns != known.modified_ns || entry.size <= kAlwaysReadBytes) {
      STEPPE_TRY(entry.content, digest_of_file(above_, from_above(options_.path, path)));
      if (options_.on_read) options_.on_read(entry.size);
    }
    if (entry.content != known.content) return pack(path, entry);

    entry.modified_ns = known.modified_ns;
    entry.offset = known.offset;
    return {};
  }

  Result<> pack(const std::string& path, Entry& entry) {
    STEPPE_TRY(const kernel::Fd file, above_.open_file(from_above(options_.path, path)));
    if (entry.size > 0) entry.offset = old_bytes_ + out_.new_bytes;
    out_.new_bytes += entry.size;

    upgrade::Sha256 hash;
    for (uint64_t done = 0; done < entry.size;) {
      const uint64_t length = std::min({entry.size - done, kBlockBytes, options_.pack_bytes - open_bytes_});
      STEPPE_TRY(const std::string block, read_exactly(file, done, length).wrap(path));
      hash.add(as_bytes(block));
      open_hash_.add(as_bytes(block));
      if (done == 0 || open_pieces_.empty()) open_pieces_.push_back({path, done});
      open_pieces_.back().length += length;
      open_bytes_ += length;
      done += length;

      if (open_bytes_ == options_.pack_bytes) STEPPE_TRY_VOID(close_pack());
      if (options_.on_read) options_.on_read(length);
    }

    STEPPE_TRY(const upgrade::Digest digest, hash.finish());
    entry.content = as_text(digest);
    return {};
  }

  Result<> close_pack() {
    if (open_bytes_ == 0) return {};

    STEPPE_TRY(const upgrade::Digest digest, std::exchange(open_hash_, {}).finish());
    out_.seed.packs.push_back({"sha256:" + hex(digest), std::exchange(open_bytes_, 0)});
    out_.new_packs[out_.seed.packs.back().digest] = std::exchange(open_pieces_, {});
    return check_limits();
  }

  void carry_missing() {
    Entries& entries = out_.seed.entries;
    for (const auto& [path, entry] : previous_.entries) {
      const auto parent = entries.find(parent_path(path));
      if (entries.contains(path) || parent == entries.end() || is_left_out(path, entry)) continue;
      if (parent->second.type == Entry::Type::kFile || parent->second.type == Entry::Type::kLink) continue;

      if (entry.type != Entry::Type::kAbsent) out_.missing.push_back(path);
      entries[path] = options_.deletes ? Entry() : entry;
    }
  }

  const ScanOptions& options_;
  const Seed& previous_;
  const kernel::Beneath& above_;
  const uint64_t old_bytes_;
  LocalSeed out_;

  // Of the pack that is not full yet.
  upgrade::Sha256 open_hash_;
  std::vector<LocalSeed::Piece> open_pieces_;
  uint64_t open_bytes_ = 0;
};

}  // namespace

Result<LocalSeed> LocalSeed::scan(const ScanOptions& options, const Seed& previous) {
  STEPPE_TRY(const kernel::Beneath above, folder_above(options.path));
  return Scan(options, previous, above).run();
}

Result<> LocalSeed::write_pack(const std::string& digest, const kernel::Fd& into) const {
  STEPPE_TRY(const kernel::Beneath above, folder_above(path));
  upgrade::Sha256 hash;
  for (const Piece& piece : new_packs.at(digest)) {
    STEPPE_TRY(const kernel::Fd file, above.open_file(from_above(path, piece.path)));
    for (uint64_t done = 0; done < piece.length; done += kBlockBytes) {
      STEPPE_TRY(const std::string block,
                 read_exactly(file, piece.offset + done, std::min(kBlockBytes, piece.length - done)).wrap(piece.path));
      hash.add(as_bytes(block));
      STEPPE_TRY_VOID(kernel::write_all(into, "a temporary file", as_bytes(block)));
    }
  }

  STEPPE_TRY(const upgrade::Digest found, hash.finish());
  if ("sha256:" + hex(found) != digest) return changed_meanwhile(path);
  return {};
}

}  // namespace steppe::seeds

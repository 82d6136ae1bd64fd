// The text has a line for the head, each pack and each entry. What may hold any byte is in base64.
//
//   seed 1 ON_CONFLICT ORIGIN PREVIOUS
//   pack DIGEST SIZE
//   TYPE MODE UID GID MODIFIED SIZE OFFSET CONTENT PATH
#include "agent/volumes/seeds/seed.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <format>

#include "agent/lib/content_names/content_names.h"
#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/tree/file_content.h"
#include "init/sys/tree/tree_walk.h"
#include "init/upgrade/sha256.h"

namespace steppe::seeds {
namespace {

using Words = std::vector<std::string_view>;

constexpr size_t kMaxLineBytes = 16 << 10;

Error malformed() { return {Code::kInvalid, "it is no list of files that this release can read"}; }

bool is_letter_of(std::string_view word, std::string_view letters) {
  return word.size() == 1 && letters.contains(word);
}

Result<uint64_t> number_up_to(std::string_view word, uint64_t most) {
  const Result<uint64_t> number = parse_uint(word);
  if (!number.ok() || *number > most) return malformed();
  return *number;
}

Result<> parse_head(const Words& words, Seed& seed) {
  if (words.size() != 5 || words[0] != "seed" || words[1] != "1" || !is_letter_of(words[2], "sok")) return malformed();
  seed.on_conflict = static_cast<OnConflict>(words[2][0]);
  seed.origin = words[3];
  seed.previous = words[4];
  return {};
}

Result<> parse_pack(const Words& words, Seed& seed) {
  if (words.size() != 3 || !content::is_digest(words[1]) || seed.packs.size() == kMaxPacks) return malformed();
  STEPPE_TRY(const uint64_t size, number_up_to(words[2], kPackSize.count));
  seed.packs.push_back({std::string(words[1]), size});
  return {};
}

Result<> parse_entry(const Words& words, Seed& seed) {
  if (words.size() != 9 || !is_letter_of(words[0], "fdlx")) return malformed();

  Entry entry{.type = static_cast<Entry::Type>(words[0][0])};
  STEPPE_TRY(entry.access.mode, number_up_to(words[1], 07777));
  STEPPE_TRY(entry.access.uid, number_up_to(words[2], UINT32_MAX - 1));
  STEPPE_TRY(entry.access.gid, number_up_to(words[3], UINT32_MAX - 1));
  STEPPE_TRY(entry.modified_ns, parse_int(words[4]));
  STEPPE_TRY(entry.size, number_up_to(words[5], kMaxPacks * kPackSize.count));
  STEPPE_TRY(entry.offset, number_up_to(words[6], kMaxPacks * kPackSize.count));
  STEPPE_TRY(entry.content, unbase64_url(words[7]));
  STEPPE_TRY(std::string path, unbase64_url(words[8]));
  if (!path.empty() && !kernel::is_plain_path(path)) return malformed();
  if (entry.modified_ns < 0 || seed.entries.size() == kMaxEntries) return malformed();

  seed.entries[std::move(path)] = std::move(entry);
  return {};
}

}  // namespace

std::string Seed::text() const {
  std::string out = std::format("seed 1 {} {} {}\n", static_cast<char>(on_conflict), origin, previous);
  for (const Pack& pack : packs) out += std::format("pack {} {}\n", pack.digest, pack.size);
  for (const auto& [path, entry] : entries) {
    out += std::format("{} {} {} {} {} {} {} {} {}\n", static_cast<char>(entry.type), entry.access.mode,
                       entry.access.uid, entry.access.gid, entry.modified_ns, entry.size, entry.offset,
                       url_base64(as_bytes(entry.content)), url_base64(as_bytes(path)));
  }
  return out;
}

Result<Seed> Seed::parse(std::string_view text) {
  Seed seed;
  for (bool is_first = true; is_first || !text.empty(); is_first = false) {
    const size_t end = text.find('\n');
    if (end > kMaxLineBytes) return malformed();

    const Words words = split(text.substr(0, end), ' ');
    const auto parse_line = is_first ? parse_head : words[0] == "pack" ? parse_pack : parse_entry;
    STEPPE_TRY_VOID(parse_line(words, seed));
    text.remove_prefix(end + 1);
  }
  return seed;
}

uint64_t Seed::packed_bytes() const {
  uint64_t bytes = 0;
  for (const Pack& pack : packs) bytes += pack.size;
  return bytes;
}

std::string join_paths(std::string_view directory, std::string_view path) {
  return std::format("{}{}{}", directory, directory.empty() || path.empty() ? "" : "/", path);
}

std::string parent_path(std::string_view path) {
  return std::string(path.substr(0, path.contains('/') ? path.rfind('/') : 0));
}

Result<Entry> look_at(const kernel::Beneath& tree, const std::string& path) {
  const Result<kernel::FileInfo> info = tree.stat(path);
  if (!info.ok()) {
    const Error& error = info.error();
    const bool is_behind_link = error.code() == Code::kDenied && error.sys_errno() == 0;
    if (is_behind_link || error.code() == Code::kNotFound || error.sys_errno() == ENOTDIR) return Entry();
    return error;
  }

  Entry entry{Entry::Type::kSpecial, {info->mode, info->uid, info->gid}};
  if (info->type == kernel::FileType::kDirectory) {
    entry.type = Entry::Type::kDirectory;
  } else if (info->type == kernel::FileType::kFile) {
    entry.type = Entry::Type::kFile;
    entry.modified_ns = std::max<int64_t>(info->modified_ns, 0);
    entry.size = info->size.count;
  } else if (info->type == kernel::FileType::kSymlink) {
    entry.type = Entry::Type::kLink;
    STEPPE_TRY(entry.content, kernel::link_target(tree, path));
  }
  return entry;
}

Result<std::string> digest_of_file(const kernel::Beneath& tree, const std::string& path) {
  STEPPE_TRY(const kernel::Fd file, tree.open_file(path));
  return digest_of_file(file);
}

Result<std::string> digest_of_file(const kernel::Fd& file) {
  upgrade::Sha256 hash;
  std::array<std::byte, 32 << 10> block;
  for (uint64_t offset = 0;;) {
    STEPPE_TRY(const size_t count, kernel::read_at(file, offset, block));
    if (count == 0) break;
    hash.add(std::span(block).first(count));
    offset += count;
  }

  STEPPE_TRY(const upgrade::Digest digest, hash.finish());
  return std::string(as_text(digest));
}

Result<std::string> read_exactly(const kernel::Fd& file, uint64_t offset, uint64_t length) {
  std::string bytes(length, '\0');
  STEPPE_TRY(const size_t count, kernel::read_at(file, offset, std::as_writable_bytes(std::span(bytes))));
  if (count != length) return {Code::kInvalid, "the file has become shorter"};
  return bytes;
}

}  // namespace steppe::seeds

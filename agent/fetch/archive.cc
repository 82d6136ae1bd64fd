#include "agent/fetch/archive.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <format>
#include <map>

#include "agent/fetch/sparse_map.h"
#include "init/base/text.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/tree_edit.h"

namespace steppe::client {
namespace {

constexpr size_t kBlock = 512;
constexpr size_t kMaxName = 4096;
constexpr uint64_t kMaxExtension = 1 << 20;  // pax and long name records

std::string shown(std::string_view name) {
  std::string out;
  for (char c : name.substr(0, 200)) out += static_cast<unsigned char>(c) < 0x20 || c == 0x7f ? '?' : c;
  return out;
}

Error corrupt(std::string_view what) { return Error(Code::kCorrupt, std::format("the tar archive is damaged: {}", what)); }

std::string_view text_field(std::string_view block, size_t at, size_t size) {
  std::string_view field = block.substr(at, size);
  return field.substr(0, field.find('\0'));
}

// Octal digits, or GNU's base-256 when the top bit is set.
Result<uint64_t> number_field(std::string_view block, size_t at, size_t size) {
  std::string_view field = block.substr(at, size);
  uint64_t out = 0;
  if (static_cast<unsigned char>(field[0]) & 0x80) {
    if (static_cast<unsigned char>(field[0]) != 0x80) return corrupt("a negative or huge number");
    for (size_t i = 1; i < field.size(); ++i) {
      if (out >> 55) return corrupt("a number is too large");
      out = out << 8 | static_cast<unsigned char>(field[i]);
    }
    return out;
  }
  for (char c : field) {
    if (c == ' ' || c == '\0') continue;
    if (c < '0' || c > '7') return corrupt("a number is no octal number");
    if (out >> 60) return corrupt("a number is too large");
    out = out << 3 | static_cast<uint64_t>(c - '0');
  }
  return out;
}

bool header_sum_ok(std::string_view block) {
  auto stored = number_field(block, 148, 8);
  if (!stored.ok()) return false;
  uint64_t unsigned_sum = 0;
  int64_t signed_sum = 0;
  for (size_t i = 0; i < kBlock; ++i) {
    char c = i >= 148 && i < 156 ? ' ' : block[i];
    unsigned_sum += static_cast<unsigned char>(c);
    signed_sum += static_cast<signed char>(c);
  }
  return *stored == unsigned_sum || static_cast<int64_t>(*stored) == signed_sum;
}

struct Extension {
  std::string path, link;
  std::optional<uint64_t> size, uid, gid;
  std::map<std::string, std::string> attributes, acls;
  size_t attribute_bytes = 0;
  std::optional<SparseMap> sparse;
  uint32_t modified_fraction_ns = 0;
};

// "25 path=some/name\n" records.
Result<> read_pax(std::string_view text, Extension& out) {
  while (!text.empty()) {
    size_t space = text.find(' ');
    if (space == text.npos) return corrupt("a pax record");
    auto length = parse_uint(text.substr(0, space));
    if (!length.ok() || *length <= space + 1 || *length > text.size() || text[*length - 1] != '\n') return corrupt("a pax record");
    std::string_view record = text.substr(space + 1, *length - space - 2);
    size_t equals = record.find('=');
    if (equals == record.npos) return corrupt("a pax record without '='");
    std::string_view key = record.substr(0, equals), value = record.substr(equals + 1);
    if (key == "path") out.path = value;
    if (key == "linkpath") out.link = value;
    if (key == "mtime" && value.contains('.')) {
      std::string digits(value.substr(value.find('.') + 1));
      digits.resize(9, '0');
      out.modified_fraction_ns = static_cast<uint32_t>(parse_uint(digits).value_or(0));
    }
    if (key.starts_with("GNU.sparse.")) {
      if (!out.sparse) out.sparse.emplace();
      STEPPE_TRY_VOID(out.sparse->add_record(key.substr(11), value));
    }
    if (key == "uid") out.uid = parse_uint(value).value_or(UINT64_MAX);
    if (key == "gid") out.gid = parse_uint(value).value_or(UINT64_MAX);
    if (key.starts_with("SCHILY.xattr.")) out.attributes.emplace(key.substr(13), value);
    if (key.starts_with("SCHILY.acl.")) out.acls.emplace(key.substr(11), value);
    if (key.starts_with("SCHILY.")) out.attribute_bytes += record.size();
    if (out.attribute_bytes > kMaxExtension) return Error(Code::kExhausted, "a file of the archive has more than 1 MiB of attributes");
    if (key == "size") {
      auto size = parse_uint(value);
      if (!size.ok()) return corrupt("a pax size");
      out.size = *size;
    }
    text.remove_prefix(*length);
  }
  return {};
}

// "a/../b" is "b". A name that leads above the top keeps its "..".
std::string without_detours(const std::string& name) {
  if (name.size() > kMaxName || !name.contains("..")) return name;
  return std::filesystem::path(name).relative_path().lexically_normal();
}

// kDocker takes what Docker takes in a layer (archive.h). kStrict refuses that, and reads no owners.
enum class Dialect : uint8_t { kStrict, kDocker };

class TarReader {
 public:
  TarReader(ByteSource& from, TarSink& to, const ArchiveLimits& limits, Dialect dialect)
      : from_(from), to_(to), limits_(limits), lenient_(dialect == Dialect::kDocker) {}

  Result<> run() {
    std::array<char, kBlock> block;
    bool any = false;
    while (true) {
      STEPPE_TRY(bool more, read_block(block));
      std::string_view header(block.data(), kBlock);
      if (!more) return any || lenient_ ? Result<>() : corrupt("it is empty");  // many writers leave the end marker out
      if (std::ranges::all_of(header, [](char c) { return c == 0; })) return {};
      if (!header_sum_ok(header)) return corrupt("a header's checksum is wrong (is it a tar archive?)");
      any = true;
      STEPPE_TRY_VOID(entry(header));
    }
  }

 private:
  Result<bool> read_block(std::array<char, kBlock>& block) {
    size_t have = 0;
    while (have < kBlock) {
      STEPPE_TRY(size_t n, from_.read(std::as_writable_bytes(std::span(block)).subspan(have)));
      if (n == 0) {
        if (have == 0) return false;
        return corrupt("it ends in the middle of a header");
      }
      have += n;
    }
    position_ += kBlock;
    return true;
  }

  // Passes `size` bytes and the padding after them.
  template <class F>
  Result<> each_piece(uint64_t size, F take) {
    STEPPE_TRY_VOID(pass_bytes(size, take));
    return skip_padding();
  }

  template <class F>
  Result<> pass_bytes(uint64_t size, F take) {
    std::array<std::byte, 64 << 10> buffer;
    uint64_t left = size;
    position_ += size;
    while (left > 0) {
      STEPPE_TRY(size_t n, from_.read(std::span(buffer).first(static_cast<size_t>(std::min<uint64_t>(left, buffer.size())))));
      if (n == 0) return corrupt("it ends in the middle of a file");
      STEPPE_TRY_VOID(take(ByteView(buffer.data(), n)));
      left -= n;
    }
    return {};
  }

  Result<> skip_padding() {
    std::array<std::byte, kBlock> buffer;
    uint64_t padding = (kBlock - position_ % kBlock) % kBlock;
    position_ += padding;
    while (padding > 0) {
      STEPPE_TRY(size_t n, from_.read(std::span(buffer).first(padding)));
      if (n == 0) return lenient_ ? Result<>() : corrupt("it ends in the middle of a file");
      padding -= n;
    }
    return {};
  }

  Result<std::string> extension_text(uint64_t size) {
    if (size > kMaxExtension) return Error(Code::kExhausted, "an extended header of the archive is larger than 1 MiB");
    std::string out;
    STEPPE_TRY_VOID(each_piece(size, [&](ByteView bytes) {
      out += as_text(bytes);
      return Result<>();
    }));
    return out;
  }

  Result<> entry(std::string_view header) {
    if (++entries_ > limits_.files) return Error(Code::kExhausted, std::format("the archive holds more than {} entries", limits_.files));
    STEPPE_TRY(uint64_t size, number_field(header, 124, 12));
    char type = header[156];
    switch (type) {
      case 'x': {
        STEPPE_TRY(std::string text, extension_text(size));
        return read_pax(text, next_);
      }
      case 'g': {
        STEPPE_TRY_VOID(extension_text(size));
        return {};
      }
      case 'L':
      case 'K': {
        STEPPE_TRY(std::string text, extension_text(size));
        (type == 'L' ? next_.path : next_.link) = text.substr(0, text.find('\0'));
        return {};
      }
      default: break;
    }
    Extension extension = std::exchange(next_, {});
    std::string name = extension.path, link = extension.link;
    if (name.empty()) {
      std::string_view prefix = header.substr(257, 5) == "ustar" ? text_field(header, 345, 155) : "";
      name = prefix.empty() ? std::string(text_field(header, 0, 100)) : std::format("{}/{}", prefix, text_field(header, 0, 100));
    }
    if (link.empty()) link = text_field(header, 157, 100);
    STEPPE_TRY(uint64_t mode, number_field(header, 100, 8));
    if (extension.sparse && !lenient_) return Error(Code::kUnsupported, "sparse files in archives are not supported");
    if (extension.sparse && !extension.sparse->name().empty()) name = extension.sparse->name();
    if (lenient_ && type == '1') link = without_detours(link);
    STEPPE_TRY(name, name_in_archive(lenient_ ? without_detours(name) : name));

    return pass_on(header, extension,
                   {.type = type,
                    .name = name,
                    .link = link,
                    .size = extension.size.value_or(size),
                    .mode = static_cast<uint32_t>(mode & 07777)});
  }

  static Result<> read_owner(std::string_view header, const Extension& extension, TarEntry& entry) {
    STEPPE_TRY(const uint64_t uid, extension.uid ? *extension.uid : number_field(header, 108, 8));
    STEPPE_TRY(const uint64_t gid, extension.gid ? *extension.gid : number_field(header, 116, 8));
    if (std::max(uid, gid) >= UINT32_MAX) return corrupt("an owner's id is too large");
    entry.uid = static_cast<uint32_t>(uid);
    entry.gid = static_cast<uint32_t>(gid);
    return {};
  }

  Result<> pass_on(std::string_view header, Extension& extension, TarEntry entry) {
    if (lenient_) STEPPE_TRY_VOID(read_owner(header, extension, entry));
    entry.modified_s = static_cast<int64_t>(number_field(header, 136, 12).value_or(0));
    entry.attributes = std::move(extension.attributes);
    entry.acls = std::move(extension.acls);
    entry.offset = position_;
    entry.modified_fraction_ns = extension.modified_fraction_ns;
    entry.device_major = static_cast<uint32_t>(number_field(header, 329, 8).value_or(0));
    entry.device_minor = static_cast<uint32_t>(number_field(header, 337, 8).value_or(0));
    // Links have no content, whatever size their header gives. To Docker, neither have devices and directories.
    if (entry.type >= '1' && entry.type <= (lenient_ ? '6' : '2')) entry.size = 0;
    if (entry.size > limits_.bytes.count - std::min(limits_.bytes.count, position_)) {
      return Error(Code::kInvalid, std::format("the archive unpacks to more than {} bytes", limits_.bytes.count));
    }
    STEPPE_TRY_VOID(to_.begin(entry));
    if (extension.sparse) STEPPE_TRY_VOID(pass_sparse(*extension.sparse, entry.size));
    else STEPPE_TRY_VOID(each_piece(entry.size, [&](ByteView bytes) { return to_.data(bytes); }));
    return to_.end(entry);
  }

  Result<> pass_sparse(SparseMap& map, uint64_t stored) {
    // Holes count, since a copy into a volume fills them.
    if (map.size() > limits_.bytes.count - total_) {
      return Error(Code::kInvalid, std::format("the archive unpacks to more than {} bytes", limits_.bytes.count));
    }
    total_ += map.size();

    for (; map.needs_block(); stored -= kBlock) {
      if (stored < kBlock) return corrupt("the map of a sparse file is cut");
      STEPPE_TRY_VOID(pass_bytes(kBlock, [&](ByteView bytes) { return map.add_block(as_text(bytes)); }));
    }
    STEPPE_TRY(const auto extents, map.extents(stored));

    uint64_t end = 0;
    for (const SparseMap::Extent& extent : extents) {
      STEPPE_TRY_VOID(to_.hole(extent.offset - end));
      STEPPE_TRY_VOID(pass_bytes(extent.size, [&](ByteView bytes) { return to_.data(bytes); }));
      end = extent.offset + extent.size;
    }
    STEPPE_TRY_VOID(to_.hole(map.size() - end));
    return skip_padding();
  }

  ByteSource& from_;
  TarSink& to_;
  const ArchiveLimits& limits_;
  const bool lenient_;
  Extension next_;
  uint64_t entries_ = 0, total_ = 0, position_ = 0;
};

// Passes on the entries that an artifact may have, and leaves the others out.
class ArtifactEntries final : public TarSink {
 public:
  ArtifactEntries(ArchiveSink& to, const ArchiveLimits& limits) : to_(to), limits_(limits) {}

  Result<> begin(const TarEntry& entry) override {
    STEPPE_TRY_VOID(implied_.add_parents_of(entry.name));
    links_.erase(entry.name);
    in_file_ = entry.type == '0' || entry.type == '\0' || entry.type == '7';
    if (in_file_) return begin_file(entry);

    if (entry.size > kMaxExtension) return corrupt("a directory or device with content");
    if (entry.type == '5') return entry.name.empty() ? Result<>() : to_.directory(entry.name, (entry.mode & 0777) | 0700);
    if (entry.type == '2') return symbolic_link(entry.name, entry.link);
    if (entry.type == '1') return hard_link(entry);

    to_.leave_out(std::format("{} is no file, directory or link (type '{}')", shown(entry.name), shown({&entry.type, 1})));
    links_.emplace(entry.name, "");
    return {};
  }

  Result<> data(ByteView bytes) override { return in_file_ ? to_.data(bytes) : Result<>(); }
  Result<> end(const TarEntry&) override { return in_file_ ? to_.end_file() : Result<>(); }

 private:
  Result<> begin_file(const TarEntry& entry) {
    if (entry.name.empty()) return corrupt("a file without a name");
    if (entry.size > limits_.bytes.count - total_)
      return Error(Code::kExhausted, std::format("the archive unpacks to more than {} bytes", limits_.bytes.count));

    total_ += entry.size;
    return to_.begin_file(entry.name, entry.mode & 0777);
  }

  Result<> symbolic_link(const std::string& name, const std::string& target) {
    STEPPE_TRY(const bool made, store_link(to_, name, target));
    links_.emplace(name, made ? target : "");
    return {};
  }

  // It may be a second name of a symbolic link, or of what was left out.
  Result<> hard_link(const TarEntry& entry) {
    STEPPE_TRY(const std::string existing, name_in_archive(entry.link));
    if (existing.empty() || entry.name.empty()) return corrupt("a hard link without a name");

    const auto known = links_.find(existing);
    return known == links_.end() ? to_.hard_link(entry.name, existing) : symbolic_link(entry.name, known->second);
  }

  ArchiveSink& to_;
  const ArchiveLimits& limits_;
  ImpliedDirectories implied_{limits_.files};
  std::map<std::string, std::string, std::less<>> links_;  // symbolic ones, and with "" what was left out
  uint64_t total_ = 0;
  bool in_file_ = false;
};

}  // namespace

Result<std::string> clean_entry_name(std::string_view name) {
  if (name.size() > kMaxName) return Error(Code::kDenied, "a name in the archive is longer than 4096 bytes");
  if (name.find('\0') != name.npos) return Error(Code::kDenied, "a name in the archive holds a NUL byte");
  if (name.starts_with('/')) return Error(Code::kDenied, std::format("archive entry {}: absolute names are not unpacked", shown(name)));
  std::string out;
  for (std::string_view part : split(name, '/')) {
    if (part.empty() || part == ".") continue;
    if (part == "..") return Error(Code::kDenied, std::format("archive entry {}: its name leads out of the archive", shown(name)));
    if (!out.empty()) out += '/';
    out += part;
  }
  return out;
}

Result<std::string> name_in_archive(std::string_view name) {
  name.remove_prefix(std::min(name.find_first_not_of('/'), name.size()));
  return clean_entry_name(name);
}

Result<bool> store_link(ArchiveSink& to, const std::string& name, const std::string& target) {
  if (name.empty() || !link_stays_inside(name, target)) {
    to.leave_out(target.empty() ? std::format("{} is a link to what was left out", shown(name))
                                : std::format("{} is a link to {}, which leads out of the archive", shown(name), shown(target)));
    return false;
  }
  STEPPE_TRY_VOID(to.symlink(name, target));
  return true;
}

Result<> ImpliedDirectories::add_parents_of(std::string_view path) {
  for (size_t slash = path.rfind('/'); slash != path.npos && slash > 0; slash = path.rfind('/', slash - 1)) {
    if (!known_.emplace(path.substr(0, slash)).second) return {};  // and with it all above
    if (known_.size() > limit_) return Error(Code::kExhausted, std::format("the archive makes more than {} directories", limit_));
  }
  return {};
}

bool link_stays_inside(std::string_view path, std::string_view target) {
  if (target.empty() || target.starts_with('/') || target.size() > kMaxName) return false;
  int64_t depth = std::ranges::count(path, '/');
  for (std::string_view part : split(target, '/')) {
    if (part.empty() || part == ".") continue;
    depth += part == ".." ? -1 : 1;
    if (depth < 0) return false;
  }
  return true;
}

Result<> unpack_tar(ByteSource& from, ArchiveSink& to, const ArchiveLimits& limits) {
  ArtifactEntries entries(to, limits);  // It counts the bytes itself, without the headers.
  return TarReader(from, entries, {.bytes = {UINT64_MAX}, .files = limits.files}, Dialect::kStrict).run();
}

Result<> read_tar(ByteSource& from, TarSink& to, const ArchiveLimits& limits) {
  return TarReader(from, to, limits, Dialect::kDocker).run();
}

// ---- Into a directory ----

// Before it is made: the outermost part of its name that is new.
void DirectorySink::note(std::string_view path) {
  for (size_t end = path.find('/');; end = path.find('/', end + 1)) {
    std::string_view part = path.substr(0, end);
    if (made_.contains(part)) return;
    if (auto there = into_.stat(part); !there.ok() && there.error().code() == Code::kNotFound) {
      made_.emplace(part);
      return;
    }
    if (end == path.npos) return;
  }
}

void DirectorySink::undo() {
  file_.reset();
  for (const std::string& path : made_) (void)into_.remove_tree(path);
  made_.clear();
}

void DirectorySink::leave_out(std::string what) {
  constexpr size_t kShown = 4;
  if (left_out_count_++ < kShown) left_out_.push_back(std::move(what));
}

std::vector<std::string> DirectorySink::notes() const {
  std::vector<std::string> out = left_out_;
  if (left_out_count_ > out.size()) out.push_back(std::format("{} entries more were left out", left_out_count_ - out.size()));
  return out;
}

Result<> DirectorySink::make_parents(const std::string& path) {
  note(path);
  size_t slash = path.rfind('/');
  return slash == path.npos ? Result<>() : into_.make_directories(path.substr(0, slash), 0755);
}

Result<> DirectorySink::directory(const std::string& path, uint32_t mode) {
  note(path);
  return into_.make_directories(path, mode);
}

Result<> DirectorySink::begin_file(const std::string& path, uint32_t mode) {
  STEPPE_TRY_VOID(make_parents(path));
  // A link that an earlier entry made is replaced, not written through.
  STEPPE_TRY_VOID(kernel::remove_entry(into_, path));
  STEPPE_TRY(file_, into_.open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, mode));
  return {};
}

Result<> DirectorySink::data(ByteView bytes) {
  if (bytes.size() > left_.count) return Error(Code::kExhausted, "what the archive unpacks to is larger than the artifact's limit");
  left_.count -= bytes.size();
  return bulk::write(file_, "artifact", bytes);
}

Result<> DirectorySink::end_file() { return bulk::close(file_, "artifact"); }

Result<> DirectorySink::symlink(const std::string& path, const std::string& target) {
  STEPPE_TRY_VOID(make_parents(path));
  STEPPE_TRY_VOID(kernel::remove_entry(into_, path));
  return into_.symlink(target, path);
}

Result<> DirectorySink::hard_link(const std::string& path, const std::string& existing) {
  STEPPE_TRY(kernel::Fd from, into_.open_file(existing));
  STEPPE_TRY(kernel::FileInfo info, kernel::stat_fd(from, existing));
  if (info.size > left_) return Error(Code::kExhausted, "a hard link's file is larger than what is left of the artifact's limit");
  STEPPE_TRY_VOID(begin_file(path, info.mode & 0777));
  std::array<std::byte, 64 << 10> buffer;
  for (uint64_t at = 0;;) {
    STEPPE_TRY(size_t n, kernel::read_at(from, at, buffer));
    if (n == 0) break;
    STEPPE_TRY_VOID(data({buffer.data(), n}));
    at += n;
  }
  return end_file();
}

}  // namespace steppe::client

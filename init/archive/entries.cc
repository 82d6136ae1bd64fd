#include "init/archive/entries.h"

#include <archive.h>
#include <archive_entry.h>

#include <filesystem>
#include <format>

#include "init/archive/library_reader.h"
#include "init/archive/posix_acl.h"
#include "init/base/text.h"

namespace steppe::archive {
namespace {

constexpr uint64_t kTarBlock = 512;

// The library keeps a sparse file's whole map in memory. An extent has two numbers of up to 20 digits.
constexpr uint64_t kMaxHeaderBytes = 44 * kMaxSparseExtents;

// Watches the bytes of a tar archive on their way to the library.
class TarInput final : public ByteSource {
 public:
  explicit TarInput(ByteSource& from) : from_(from) {}

  Result<size_t> read(ByteSpan into) override {
    if (position_ > limit_) return Error(Code::kExhausted, "a header of the archive is larger than 11 MiB");
    STEPPE_TRY(const size_t count, from_.read(into));

    const size_t last = as_text(into.first(count)).find_last_not_of('\0');
    if (last != std::string_view::npos) zeros_from_ = position_ + last + 1;
    position_ += count;
    has_ended_ = count == 0;
    return count;
  }

  void expect_header() { limit_ = position_ + kMaxHeaderBytes; }
  void expect_content() { limit_ = UINT64_MAX; }
  bool has_ended() const { return has_ended_; }

  // A compressed archive has its checksum at the end, and a zeroed header looks like the end marker.
  Result<> check_end_marker(uint64_t marker) {
    std::vector<std::byte> rest(64 << 10);
    while (!has_ended_ && zeros_from_ <= marker) STEPPE_TRY_VOID(read(rest));

    if (zeros_from_ > marker) return {Code::kCorrupt, "the tar archive has data behind its end"};
    if (position_ < marker + kTarBlock)
      return {Code::kCorrupt, "the file is not a whole tar archive: its end is missing"};
    return {};
  }

 private:
  ByteSource& from_;
  uint64_t position_ = 0, zeros_from_ = 0, limit_ = UINT64_MAX;
  bool has_ended_ = false;
};

// "a/../b" is "b". A name that leads above the top keeps its "..".
std::string without_detours(const std::string& name) {
  if (name.size() > kMaxNameLength || !name.contains("..")) return name;
  return std::filesystem::path(name).relative_path().lexically_normal();
}

char entry_type(::archive_entry* header) {
  if (::archive_entry_hardlink(header) != nullptr) return '1';

  switch (::archive_entry_filetype(header)) {
    case AE_IFREG: return '0';
    case AE_IFLNK: return '2';
    case AE_IFCHR: return '3';
    case AE_IFBLK: return '4';
    case AE_IFDIR: return '5';
    case AE_IFIFO: return '6';
    default: return '?';
  }
}

std::string text_or_empty(const char* text) { return text != nullptr ? text : ""; }

// The bytes of a file that are no holes. The library lists no extents for a file without holes, or without data.
std::optional<uint64_t> sum_of_extents(::archive_entry* header) {
  if (::archive_entry_sparse_reset(header) == 0) return std::nullopt;

  uint64_t sum = 0;
  for (la_int64_t offset = 0, size = 0; ::archive_entry_sparse_next(header, &offset, &size) == ARCHIVE_OK;) sum += size;
  return sum;
}

void read_extended_attributes(::archive_entry* header, TarEntry& entry) {
  const char* name = nullptr;
  const void* value = nullptr;
  size_t size = 0;
  for (int left = ::archive_entry_xattr_reset(header); left > 0; --left) {
    ::archive_entry_xattr_next(header, &name, &value, &size);
    entry.attributes.emplace(name, std::string_view(static_cast<const char*>(value), size));
  }
  read_acls(header, entry);
}

// Passes the entries of an open archive to a sink. A warning of the library is an error here.
class EntryReader {
 public:
  // `input` is null for a zip archive.
  EntryReader(LibraryReader& library, TarInput* input, TarSink& to, const Limits& limits, Dialect dialect)
      : library_(library), input_(input), to_(to), limits_(limits), dialect_(dialect) {}

  Result<> run() {
    for (uint64_t count = 1; !lacks_padding_; ++count) {
      ::archive_entry* header = nullptr;
      if (input_ != nullptr) input_->expect_header();
      const int status = ::archive_read_next_header(library_.get(), &header);
      if (input_ != nullptr) input_->expect_content();
      if (status == ARCHIVE_EOF) break;
      if (status != ARCHIVE_OK) return library_.error();
      if (count > limits_.files)
        return {Code::kExhausted, std::format("the archive holds more than {} entries", limits_.files)};

      STEPPE_TRY(const TarEntry entry, describe(header));
      if (entry.size > limits_.bytes.count - total_)
        return {Code::kInvalid, std::format("the archive unpacks to more than {} bytes", limits_.bytes.count)};
      total_ += entry.size;

      STEPPE_TRY_VOID(to_.begin(entry));
      if (entry.type == '0') STEPPE_TRY_VOID(pass_content(entry.size, sum_of_extents(header)));
      STEPPE_TRY_VOID(to_.end(entry));
    }
    return {};
  }

 private:
  Result<TarEntry> describe(::archive_entry* header) const {
    TarEntry entry{.type = entry_type(header),
                   .name = text_or_empty(::archive_entry_pathname(header)),
                   .link = text_or_empty(::archive_entry_symlink(header)),
                   .offset = static_cast<uint64_t>(::archive_filter_bytes(library_.get(), 0)),
                   .mode = ::archive_entry_perm(header) & 07777,
                   .modified_s = ::archive_entry_mtime(header),
                   .device_major = static_cast<uint32_t>(::archive_entry_rdevmajor(header)),
                   .device_minor = static_cast<uint32_t>(::archive_entry_rdevminor(header)),
                   .modified_fraction_ns = static_cast<uint32_t>(::archive_entry_mtime_nsec(header))};
    if (entry.type == '1') entry.link = text_or_empty(::archive_entry_hardlink(header));
    if (entry.type == '0') entry.size = static_cast<uint64_t>(::archive_entry_size(header));
    if (entry.type == '5' && input_ == nullptr) entry.mode = 0755;
    if (::archive_entry_is_encrypted(header) != 0)
      return Error(Code::kUnsupported, std::format("archive entry {} is encrypted", shown_name(entry.name)));

    if (dialect_ != Dialect::kStrict) {
      const auto uid = static_cast<uint64_t>(::archive_entry_uid(header));
      const auto gid = static_cast<uint64_t>(::archive_entry_gid(header));
      if (std::max(uid, gid) >= UINT32_MAX) return damaged(library_.subject(), "an owner's id is too large");
      entry.uid = static_cast<uint32_t>(uid);
      entry.gid = static_cast<uint32_t>(gid);

      entry.name = without_detours(entry.name);
      if (entry.type == '1') entry.link = without_detours(entry.link);
    }

    STEPPE_TRY(entry.name, name_in_archive(entry.name));
    read_extended_attributes(header, entry);
    return entry;
  }

  Result<> pass_content(uint64_t size, std::optional<uint64_t> stored) {
    const auto misfit = [&] { return damaged(library_.subject(), "a file's content does not fit its size"); };
    uint64_t end = 0, passed = 0;
    while (true) {
      const void* bytes = nullptr;
      size_t count = 0;
      la_int64_t signed_offset = 0;
      const int status = ::archive_read_data_block(library_.get(), &bytes, &count, &signed_offset);
      if (status == ARCHIVE_EOF) break;
      if (status != ARCHIVE_OK) {
        lacks_padding_ = dialect_ == Dialect::kDocker && end == size && input_->has_ended();
        return lacks_padding_ ? Result<>() : library_.error();
      }
      if (count == 0) continue;

      const auto offset = static_cast<uint64_t>(signed_offset);
      if (offset < end || offset > size || count > size - offset) return misfit();
      if (offset > end) STEPPE_TRY_VOID(to_.hole(offset - end));
      STEPPE_TRY_VOID(to_.data({static_cast<const std::byte*>(bytes), count}));
      end = offset + count;
      passed += count;
    }

    // A map with fewer bytes than are stored leaves the library inside the content, between two blocks of the archive.
    const bool is_aligned = input_ == nullptr || ::archive_filter_bytes(library_.get(), 0) % kTarBlock == 0;
    if (passed != stored.value_or(passed) || !is_aligned) return misfit();
    return end < size ? to_.hole(size - end) : Result<>();
  }

  LibraryReader& library_;
  TarInput* input_;
  TarSink& to_;
  const Limits& limits_;
  const Dialect dialect_;
  uint64_t total_ = 0;
  bool lacks_padding_ = false;
};

}  // namespace

Result<> TarSink::hole(uint64_t size) {
  const std::vector<std::byte> zeros(std::min<uint64_t>(size, 64 << 10));
  while (size > 0) {
    const size_t count = std::min<uint64_t>(size, zeros.size());
    STEPPE_TRY_VOID(data(ByteView(zeros).first(count)));
    size -= count;
  }
  return {};
}

Result<> read_tar(ByteSource& from, TarSink& to, const Limits& limits, Dialect dialect) {
  TarInput input(from);
  LibraryReader library(input, "the tar archive");
  STEPPE_TRY_VOID(dialect == Dialect::kDocker
                      ? library.open({::archive_read_support_format_tar, ::archive_read_support_format_empty})
                      : library.open({::archive_read_support_format_tar}));
  STEPPE_TRY_VOID(EntryReader(library, &input, to, limits, dialect).run());
  if (dialect != Dialect::kWhole) return {};
  return input.check_end_marker(static_cast<uint64_t>(::archive_read_header_position(library.get())));
}

Result<> read_zip(RandomSource& from, TarSink& to, const Limits& limits) {
  LibraryReader library(from, "the zip archive");
  STEPPE_TRY_VOID(library.open({::archive_read_support_format_zip_seekable}));
  return EntryReader(library, nullptr, to, limits, Dialect::kStrict).run();
}

Result<std::string> clean_entry_name(std::string_view name) {
  if (name.size() > kMaxNameLength) return Error(Code::kDenied, "a name in the archive is longer than 4096 bytes");
  if (name.contains('\0')) return Error(Code::kDenied, "a name in the archive holds a NUL byte");
  if (name.starts_with('/'))
    return Error(Code::kDenied, std::format("archive entry {}: absolute names are not unpacked", shown_name(name)));

  std::string out;
  for (const std::string_view part : split(name, '/')) {
    if (part.empty() || part == ".") continue;
    if (part == "..")
      return Error(Code::kDenied, std::format("archive entry {}: its name leads out of the archive", shown_name(name)));
    if (!out.empty()) out += '/';
    out += part;
  }
  return out;
}

Result<std::string> name_in_archive(std::string_view name) {
  name.remove_prefix(std::min(name.find_first_not_of('/'), name.size()));
  return clean_entry_name(name);
}

std::string shown_name(std::string_view name) {
  std::string out;
  for (const char c : name.substr(0, 200)) out += static_cast<unsigned char>(c) < 0x20 || c == 0x7f ? '?' : c;
  return out;
}

}  // namespace steppe::archive

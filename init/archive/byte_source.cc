#include "init/archive/byte_source.h"

#include <archive.h>
#include <zlib.h>

#include <array>
#include <climits>

#include "init/archive/library_reader.h"

namespace steppe::archive {
namespace {

constexpr const char* kCompressed = "the archive's compression";

// By zlib itself, because libarchive does not verify gzip's checksum.
class GzipSource final : public ByteSource {
 public:
  explicit GzipSource(ByteSource& from) : from_(from), is_ready_(::inflateInit2(&z_, 16 + MAX_WBITS) == Z_OK) {}
  GzipSource(const GzipSource&) = delete;
  ~GzipSource() override { ::inflateEnd(&z_); }

  Result<size_t> read(ByteSpan into) override {
    if (!is_ready_) return Error(Code::kExhausted, "no memory for gzip");
    const auto room = static_cast<uInt>(std::min<size_t>(into.size(), INT_MAX));
    z_.next_out = reinterpret_cast<Bytef*>(into.data());
    z_.avail_out = room;

    while (z_.avail_out == room) {
      if (z_.avail_in == 0) {
        STEPPE_TRY(z_.avail_in, from_.read(buffer_));
        z_.next_in = reinterpret_cast<Bytef*>(buffer_.data());
      }

      // Several members in a row are one file (RFC 1952, section 2.2), and zeros may pad the end.
      if (has_member_ended_ && (z_.avail_in == 0 || *z_.next_in == 0)) break;
      if (has_member_ended_) ::inflateReset(&z_);

      const int status = ::inflate(&z_, Z_NO_FLUSH);
      has_member_ended_ = status == Z_STREAM_END;
      if (status != Z_OK && !has_member_ended_)
        return damaged(kCompressed, z_.msg != nullptr ? z_.msg : "it ends early");
    }
    return room - z_.avail_out;
  }

 private:
  ByteSource& from_;
  std::array<std::byte, 64 << 10> buffer_;
  z_stream z_{};
  bool is_ready_, has_member_ended_ = false;
};

class FilteredSource final : public ByteSource {
 public:
  FilteredSource(ByteSource& from, LibraryReader::Feature filter) : reader_(from, kCompressed), filter_(filter) {}

  Result<size_t> read(ByteSpan into) override {
    if (!is_open_) STEPPE_TRY_VOID(open());
    if (is_empty_) return size_t{0};

    const la_ssize_t count = ::archive_read_data(reader_.get(), into.data(), into.size());
    if (count < 0) return reader_.error();
    return static_cast<size_t>(count);
  }

 private:
  Result<> open() {
    is_open_ = true;
    STEPPE_TRY_VOID(reader_.open({filter_, ::archive_read_support_format_raw, ::archive_read_support_format_empty}));

    // The library applies a filter as often as it fits, or never. It counts the input as one.
    const int times = ::archive_filter_count(reader_.get()) - 1;
    if (times == 0) return damaged(kCompressed, "the file is not compressed as its name says");
    if (times > 1) return Error(Code::kUnsupported, "the file is compressed twice: compress it once");

    ::archive_entry* entry = nullptr;
    const int status = ::archive_read_next_header(reader_.get(), &entry);
    is_empty_ = status == ARCHIVE_EOF;
    return status == ARCHIVE_OK || is_empty_ ? Result<>() : reader_.error();
  }

  LibraryReader reader_;
  LibraryReader::Feature filter_;
  bool is_open_ = false, is_empty_ = false;
};

class PlainSource final : public ByteSource {
 public:
  explicit PlainSource(ByteSource& from) : from_(from) {}
  Result<size_t> read(ByteSpan into) override { return from_.read(into); }

 private:
  ByteSource& from_;
};

}  // namespace

std::unique_ptr<ByteSource> decompress(ByteSource& from, Compression compression) {
  switch (compression) {
    case Compression::kGzip: return std::make_unique<GzipSource>(from);
    case Compression::kZstd: return std::make_unique<FilteredSource>(from, ::archive_read_support_filter_zstd);
    case Compression::kXz: return std::make_unique<FilteredSource>(from, ::archive_read_support_filter_xz);
    case Compression::kBzip2: return std::make_unique<FilteredSource>(from, ::archive_read_support_filter_bzip2);
    case Compression::kNone: break;
  }
  return std::make_unique<PlainSource>(from);
}

Compression detect_compression(std::string_view first_bytes) {
  if (first_bytes.starts_with("\x1f\x8b")) return Compression::kGzip;
  if (first_bytes.starts_with("\x28\xb5\x2f\xfd")) return Compression::kZstd;
  if (first_bytes.starts_with(std::string_view("\3757zXZ\0", 6))) return Compression::kXz;
  return Compression::kNone;
}

}  // namespace steppe::archive

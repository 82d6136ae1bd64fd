#include "init/archive/library_reader.h"

#include <archive.h>
#include <lzma.h>

#include <cerrno>
#include <cstdio>
#include <format>

#include "init/base/text.h"

namespace steppe::archive {

Error damaged(std::string_view subject, std::string_view why) {
  return {Code::kCorrupt, std::format("{} is damaged: {}", subject, why)};
}

LibraryReader::LibraryReader(ByteSource& from, const char* subject)
    : stream_(&from), subject_(subject), handle_(::archive_read_new()) {}

LibraryReader::LibraryReader(RandomSource& from, const char* subject)
    : file_(&from), subject_(subject), handle_(::archive_read_new()) {}

LibraryReader::~LibraryReader() { ::archive_read_free(handle_); }

Result<size_t> LibraryReader::fill() {
  if (stream_ != nullptr) return stream_->read(buffer_);

  STEPPE_TRY(const size_t count, file_->read_at(file_offset_, buffer_));
  file_offset_ += static_cast<int64_t>(count);
  return count;
}

Result<> LibraryReader::open(std::initializer_list<Feature> features) {
  if (handle_ == nullptr) return {Code::kExhausted, "no memory to read an archive"};
  for (const Feature feature : features) {
    if (feature(handle_) != ARCHIVE_OK) return {Code::kUnsupported, "this build's libarchive lacks a decompressor"};
  }

  const auto read = [](::archive*, void* context, const void** bytes) -> la_ssize_t {
    LibraryReader& self = *static_cast<LibraryReader*>(context);
    const Result<size_t> count = self.fill();
    if (!count.ok()) self.source_error_ = count.error();
    *bytes = self.buffer_.data();
    return count.ok() ? static_cast<la_ssize_t>(*count) : ARCHIVE_FATAL;
  };
  const auto seek = [](::archive*, void* context, la_int64_t offset, int whence) -> la_int64_t {
    LibraryReader& self = *static_cast<LibraryReader*>(context);
    const auto size = static_cast<int64_t>(self.file_->size());
    const int64_t base = whence == SEEK_SET ? 0 : whence == SEEK_CUR ? self.file_offset_ : size;
    if (offset < -base || offset > size - base) return ARCHIVE_FATAL;
    self.file_offset_ = base + offset;
    return self.file_offset_;
  };

  if (file_ != nullptr) ::archive_read_set_seek_callback(handle_, seek);
  return ::archive_read_open(handle_, this, nullptr, read, nullptr) == ARCHIVE_OK ? Result<>() : error();
}

Error LibraryReader::error() const {
  if (source_error_) return *source_error_;
  if (::archive_errno(handle_) == ENOMEM)
    return {Code::kExhausted, "the archive needs too much memory to decompress: the limit is 256 MiB"};

  const char* why = ::archive_error_string(handle_);
  return damaged(subject_, why != nullptr ? to_utf8(trim(why)) : "it ends early");
}

}  // namespace steppe::archive

// libarchive has no option for any of these, so the linker leads its calls here (--wrap).
// NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" {

// Every name is stored by this call. With a converter, a name that is marked as UTF-8 would be lost in the C locale,
// and be normalised to NFC in any other.
int __real_archive_mstring_copy_mbs_len_l(void* to, const char* name, size_t length, void* converter);
int __wrap_archive_mstring_copy_mbs_len_l(void* to, const char* name, size_t length, void* /*converter*/) {
  return __real_archive_mstring_copy_mbs_len_l(to, name, length, nullptr);
}

// Version 3.7.4 loses a first link's target if only a pax record has it, and the header's field is empty. Go writes a
// target without ASCII characters like that.
int __real__archive_entry_copy_symlink_l(void* entry, const char* target, size_t length, void* converter);
int __wrap__archive_entry_copy_symlink_l(void* entry, const char* target, size_t length, void* converter) {
  return __real__archive_entry_copy_symlink_l(entry, target != nullptr ? target : "", length, converter);
}
int __real__archive_entry_copy_hardlink_l(void* entry, const char* target, size_t length, void* converter);
int __wrap__archive_entry_copy_hardlink_l(void* entry, const char* target, size_t length, void* converter) {
  return __real__archive_entry_copy_hardlink_l(entry, target != nullptr ? target : "", length, converter);
}

// The library sets no limit, and a stream may ask for 4 GiB.
lzma_ret __real_lzma_stream_decoder(lzma_stream* stream, uint64_t memory_limit, uint32_t flags);
lzma_ret __wrap_lzma_stream_decoder(lzma_stream* stream, uint64_t memory_limit, uint32_t flags) {
  return __real_lzma_stream_decoder(stream, std::min(memory_limit, steppe::Bytes::mib(256).count), flags);
}
}
// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)

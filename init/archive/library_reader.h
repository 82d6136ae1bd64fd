#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string_view>
#include <vector>

#include "init/archive/byte_source.h"

struct archive;

namespace steppe::archive {

// kCorrupt: "SUBJECT is damaged: WHY".
Error damaged(std::string_view subject, std::string_view why);

// A reader of libarchive that takes its input from a source of ours. It gives names as the bytes that the archive has.
class LibraryReader {
 public:
  using Feature = int (*)(::archive*);  // an archive_read_support_*()

  // `subject` names the input in errors.
  LibraryReader(ByteSource& from, const char* subject);
  LibraryReader(RandomSource& from, const char* subject);
  LibraryReader(const LibraryReader&) = delete;
  ~LibraryReader();

  // Refuses a filter that the library would run as another program.
  Result<> open(std::initializer_list<Feature> features);
  ::archive* get() const { return handle_; }

  // Why the last call failed: the source's own error, or else kCorrupt.
  Error error() const;
  const char* subject() const { return subject_; }

 private:
  Result<size_t> fill();

  ByteSource* stream_ = nullptr;
  RandomSource* file_ = nullptr;
  int64_t file_offset_ = 0;
  const char* subject_;
  ::archive* handle_;
  std::vector<std::byte> buffer_ = std::vector<std::byte>(64 << 10);
  std::optional<Error> source_error_;
};

}  // namespace steppe::archive

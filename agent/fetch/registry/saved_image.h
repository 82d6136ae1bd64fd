#pragma once

#include <map>

#include "agent/fetch/registry/manifest.h"
#include "agent/fetch/registry/reference.h"
#include "init/archive/byte_source.h"
#include "init/sys/kernel/fd.h"

namespace steppe::registry {

// Part of a file, or a pipe up to its end. The descriptor outlives it.
class FileSource final : public archive::ByteSource {
 public:
  FileSource(const kernel::Fd& file, uint64_t offset, uint64_t size) : file_(file), offset_(offset), left_(size) {}
  explicit FileSource(const kernel::Fd& pipe) : file_(pipe), seekable_(false) {}
  Result<size_t> read(ByteSpan into) override;

 private:
  const kernel::Fd& file_;
  uint64_t offset_ = 0, left_ = UINT64_MAX;
  bool seekable_ = true;
};

// Returns where each file of an uncompressed tar lies, also under the names of its links. Blocks.
Result<std::map<std::string, Layer>> find_archive_files(const kernel::Fd& archive);

// The image `wanted`, or the only one, of an uncompressed tar that `docker save` or skopeo wrote (docker-archive or
// oci-archive). Its layers are given by their places in the file. Blocks.
Result<Image> read_saved_image(const kernel::Fd& archive, const Reference& wanted);

}  // namespace steppe::registry

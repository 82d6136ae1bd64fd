#include "agent/machine/untried_image.h"

#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::machine_api {
namespace {

constexpr const char* kUntriedFile = "untried-image";

}  // namespace

std::string untried_image(const std::string& directory) {
  const Result<kernel::Beneath> files = kernel::Beneath::at(directory);
  return files.ok() ? to_utf8(files->read(kUntriedFile, Bytes::kib(1)).value_or("")) : "";
}

Result<> set_untried_image(const std::string& directory, const std::string& digest) {
  if (untried_image(directory) == digest) return {};

  STEPPE_TRY(const kernel::Beneath files, kernel::Beneath::at(directory));
  return files.write(kUntriedFile, as_bytes(digest), 0600, kernel::Beneath::Sync::kYes);
}

}  // namespace steppe::machine_api

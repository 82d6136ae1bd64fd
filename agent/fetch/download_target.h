#pragma once

#include <string>

#include "init/base/bytes.h"
#include "init/base/result.h"

namespace steppe::client {

// This version stands for content whose digest is checked at the end. Its parts may be joined without the server's word
// that they belong together.
inline constexpr const char* kCheckedByDigest = "checked by digest";

// Takes the bytes of a download that may take several requests (resuming_get.h).
class DownloadTarget {
 public:
  virtual ~DownloadTarget() = default;

  virtual uint64_t size() const = 0;
  // Says of which version of the source the bytes are. Without one the download cannot go on.
  virtual const std::string& version() const = 0;

  virtual Result<> start_over(std::string version) = 0;
  virtual Result<> append(ByteView bytes) = 0;
  // Is called when a connection has broken.
  virtual Result<> save() = 0;
};

}  // namespace steppe::client

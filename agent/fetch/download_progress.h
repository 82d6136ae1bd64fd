#pragma once

#include <cstdint>
#include <functional>

namespace steppe::client {

struct DownloadProgress {
  uint64_t arrived = 0;
  uint64_t total = 0;  // 0: not known
};
using OnProgress = std::function<void(DownloadProgress)>;

}  // namespace steppe::client

#pragma once

#include <string_view>

// The services of Compose projects use a GPU together, as under Docker. Each holds its instance by the instance's id
// with this suffix, which any number may do while nobody holds the id itself.
namespace steppe::model {

inline constexpr std::string_view kSharedGpuSuffix = "::shared";

inline bool is_shared_gpu(std::string_view held) { return held.ends_with(kSharedGpuSuffix); }

inline std::string_view held_instance(std::string_view held) {
  return held.substr(0, held.size() - (is_shared_gpu(held) ? kSharedGpuSuffix.size() : 0));
}

}  // namespace steppe::model

#pragma once

#include <string>
#include <string_view>

#include "agent/schema/homes.pb.h"
#include "init/base/result.h"

// A node's records of homes as a file: one frame with a version and a checksum. It is in the directory of allocations,
// which on a machine is on the partition that has the data.
namespace steppe::client {

inline constexpr const char* kHomeFileName = ".homes";
inline constexpr uint32_t kLargestHomeFile = 16u << 20;

std::string encode_home_file(const schema::HomeFile& file);
// Each record of the result has exactly one copy.
Result<schema::HomeFile> decode_home_file(std::string_view bytes);

}  // namespace steppe::client

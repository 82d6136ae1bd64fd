#pragma once

#include <cstdint>
#include <string>

#include "init/base/bytes.h"

// Finds out what a path holds. All of it blocks, and may hang on a share.
namespace steppe::client {

inline constexpr Bytes kMaxDigestedBytes = Bytes::mib(16);
inline constexpr size_t kMaxDigestedEntries = 2000;

// Whether there is a file at or below the path. True in any doubt. Sockets, pipes, and files that end in ".pid" or
// ".lock" do not count, because a program removes them when it stops.
bool holds_files(const std::string& path);

// Returns the SHA-256 of the names, link targets and bytes at and below the path, in hex. Owners, modes and times do not
// count. Empty if the path is over one of the limits above, has a special file, or cannot be read.
std::string content_digest(const std::string& path);

// Returns a number that changes when anything at or below the path is written, without reading a file. 0 where
// content_digest() would be empty. It is comparable only within one process.
uint64_t content_stamp(const std::string& path);

}  // namespace steppe::client

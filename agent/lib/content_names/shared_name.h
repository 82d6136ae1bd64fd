#pragma once

#include <cstdint>
#include <format>
#include <string>

namespace steppe::content {

// A node reports at most so many files to the leader, and as many images.
inline constexpr size_t kMaxHeldFiles = 1024;
// The scheduler prefers a node that has a file of this size. A smaller one is no reason to pack nodes less well.
inline constexpr uint64_t kSmallestPreferredFile = 32 << 20;

// Names a file that neighbours pass on. The same bytes have another name in each namespace and repository, so that the
// right to one name gives no other. `file` is a schema::SharedFile. Neither a digest nor a namespace has a space.
template <class File>
std::string shared_name(const File& file) {
  return std::format("{} {} {}", file.digest(), file.namespace_(), file.repository());
}

}  // namespace steppe::content

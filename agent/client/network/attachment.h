#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "init/sys/kernel/fd.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::network {

inline constexpr const char* kInterface = "eth0";

enum class Mode : uint8_t { kNone, kGroupBridge, kContainerBridge, kCni };

// For TCP and UDP alike.
struct PortMap {
  kernel::IpAddress host;  // size 0: every address of the node
  uint16_t port = 0, to = 0;
};

struct Spec {
  std::string id;  // [A-Za-z0-9._-]; what stands before the first dot is its owner
  Mode mode = Mode::kNone;
  std::vector<PortMap> ports;
  std::string cni_name;
  std::string cni_arguments;  // "KEY=value;KEY=value"
};

// One network namespace. Its record on disk is how the next agent finds it again.
struct Attachment {
  Spec spec;
  kernel::Fd space;
  std::string boot_id;
  uint64_t inode = 0, cookie = 0;
  kernel::IpAddress ipv4, ipv6;  // size 0: none
  std::string cni_config;        // as it was when the plugins were called, and their last result
  std::string cni_result;

  std::string encode() const;  // JSON, format version 1
  static Result<Attachment> decode(std::string_view text);
};

}  // namespace steppe::network

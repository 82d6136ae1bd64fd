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

struct PortMap {
  kernel::IpAddress host;  // size 0: every address of the node
  uint16_t port = 0, to = 0;
  uint8_t protocol = 0;  // IPPROTO_TCP or IPPROTO_UDP; 0: both
  bool is_local = false;  // `host` is a loopback address that the job has chosen, and only the node gets in.
  bool is_borrowed = false;  // Another allocation has reserved the port, so this map displaces no other.
  // Where the group's floating address has the port under another number, which its own table maps. Otherwise 0.
  kernel::IpAddress floating = {};
  uint16_t floating_port = 0;

  bool carries(uint8_t wanted) const { return protocol == 0 || protocol == wanted; }
};

// A closed namespace takes connections only from those that share one of its networks, and at its mapped ports.
struct Membership {
  std::string role;  // A namespace gets the address that the last one of this role had, if that is free.
  std::vector<std::string> networks;  // The namespace is open if there is none.
  std::vector<std::string> names;  // each as "NETWORK/NAME"
  std::vector<uint16_t> checked_ports;  // The host reaches these too.
  bool is_like_docker = false;  // 127.0.0.11 answers, and it reaches its own mapped ports.
  bool is_internal = false;  // It opens connections only to its peers and to the host.
  std::vector<std::string> name_servers = {};  // get its queries for other names, in place of the host's

  bool closed() const { return !networks.empty(); }
};

struct Spec {
  std::string id;  // [A-Za-z0-9._-]; what stands before the first dot is its owner
  Mode mode = Mode::kNone;
  std::vector<PortMap> ports;
  std::string cni_name;
  std::string cni_arguments;  // "KEY=value;KEY=value"
  std::string tenant = {};  // the namespace of its job; empty in the record of an earlier release
  Membership member = {};
  bool wants_ipv6 = false;  // also on a bridge without an IPv6 subnet. The record has only the address.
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

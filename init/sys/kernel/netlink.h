#pragma once

#include <linux/netlink.h>
#include <linux/rtnetlink.h>

#include <algorithm>
#include <cstring>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "init/sys/kernel/ip_prefix.h"
#include "init/sys/kernel/netlink_socket.h"

// Writing and reading the messages of netlink(7).
namespace steppe::kernel::netlink {

// Marks the addresses of init/sys/floating. They have no route, so their metric has no other effect.
inline constexpr uint32_t kLentAddressMetric = 0x535450;

inline void put(Message& message, const void* data, size_t size) {
  const auto* bytes = static_cast<const std::byte*>(data);
  message.insert(message.end(), bytes, bytes + size);
  message.resize(NLMSG_ALIGN(message.size()));
}

// Header and body. The length is set when it is sent.
template <class Body>
Message begin(uint16_t type, uint16_t flags, const Body& body) {
  nlmsghdr head{};
  head.nlmsg_type = type;
  head.nlmsg_flags = NLM_F_REQUEST | flags;
  Message out;
  put(out, &head, sizeof head);
  put(out, &body, sizeof body);
  return out;
}

inline void attribute(Message& message, uint16_t type, const void* data, size_t size) {
  const rtattr head{static_cast<uint16_t>(RTA_LENGTH(size)), type};
  const auto* bytes = reinterpret_cast<const std::byte*>(&head);
  message.insert(message.end(), bytes, bytes + sizeof head);
  put(message, data, size);
}
template <class Number>
void number(Message& message, uint16_t type, Number value) {
  attribute(message, type, &value, sizeof value);
}
inline void text(Message& message, uint16_t type, const std::string& value) {
  attribute(message, type, value.c_str(), value.size() + 1);
}
inline void address(Message& message, uint16_t type, const IpAddress& value) {
  attribute(message, type, value.bytes.data(), value.size);
}

// An attribute of attributes: end() gives it its length.
class Nest {
 public:
  Nest(Message& message, uint16_t type) : message_(message), at_(message.size()) {
    attribute(message, type, nullptr, 0);
  }
  void end() {
    const auto length = static_cast<uint16_t>(message_.size() - at_);
    std::memcpy(message_.data() + at_ + offsetof(rtattr, rta_len), &length, sizeof length);
  }

 private:
  Message& message_;
  size_t at_;
};

// The attributes of one answer, by type; each is looked at only within its bounds.
class Attributes {
 public:
  Attributes(std::span<const std::byte> bytes) {
    while (bytes.size() >= sizeof(rtattr)) {
      rtattr head;
      std::memcpy(&head, bytes.data(), sizeof head);
      if (head.rta_len < sizeof head || head.rta_len > bytes.size()) return;
      entries_.emplace_back(head.rta_type & NLA_TYPE_MASK, bytes.subspan(sizeof head, head.rta_len - sizeof head));
      bytes = bytes.subspan(std::min<size_t>(RTA_ALIGN(head.rta_len), bytes.size()));
    }
  }
  std::span<const std::byte> find(uint16_t type) const {
    for (const auto& [have, bytes] : entries_) {
      if (have == type) return bytes;
    }
    return {};
  }
  const auto& all() const { return entries_; }  // types and values, in order
  template <class Number = uint32_t>
  Number value(uint16_t type, Number otherwise = 0) const {
    const auto bytes = find(type);
    if (bytes.size() < sizeof(Number)) return otherwise;
    Number out;
    std::memcpy(&out, bytes.data(), sizeof out);
    return out;
  }
  std::string text(uint16_t type) const {
    const auto bytes = find(type);
    std::string_view view(reinterpret_cast<const char*>(bytes.data()), bytes.size());
    return std::string(view.substr(0, view.find('\0')));
  }
  IpAddress ip(uint16_t type) const {
    const auto bytes = find(type);
    IpAddress out;
    if (bytes.size() != 4 && bytes.size() != 16) return out;
    out.size = static_cast<uint8_t>(bytes.size());
    std::memcpy(out.bytes.data(), bytes.data(), bytes.size());
    return out;
  }

 private:
  std::vector<std::pair<uint16_t, std::span<const std::byte>>> entries_;
};

}  // namespace steppe::kernel::netlink

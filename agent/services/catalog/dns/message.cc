#include "agent/services/catalog/dns/message.h"

#include <algorithm>

#include "init/base/text.h"

namespace steppe::dns {
namespace {

constexpr size_t kHeader = 12, kCounts = 4, kOptRecord = 11, kLongestName = 255, kLongestLabel = 63;
constexpr uint8_t kIsReply = 0x80, kOpcode = 0x78, kAuthoritative = 0x04, kTruncated = 0x02, kRecursionDesired = 0x01;
constexpr uint8_t kRecursionAvailable = 0x80;
constexpr uint16_t kInternet = 1;

void count_one(std::string& bytes, Section section) {
  const size_t at = kCounts + 2 + 2 * static_cast<size_t>(section);
  const unsigned count = u16_at(bytes, at) + 1U;
  bytes[at] = static_cast<char>(count >> 8);
  bytes[at + 1] = static_cast<char>(count);
}

// The position behind the name at `at`; past the end if it is cut off.
size_t skip_name(std::string_view packet, size_t at) {
  while (at < packet.size() && packet[at] != 0) {
    const size_t length = static_cast<uint8_t>(packet[at]);
    if (length > kLongestLabel) return at + 2;  // a pointer ends a name
    at += 1 + length;
  }
  return at + 1;
}

}  // namespace

void append_u16(std::string& out, uint16_t value) {
  out += static_cast<char>(value >> 8);
  out += static_cast<char>(value);
}

std::optional<Query> Query::parse(std::string_view packet) {
  if (packet.size() < kHeader || (packet[2] & kIsReply) != 0) return std::nullopt;
  Query out{.packet = packet.substr(0, kHeader), .status = Status::kFormatError};
  if ((packet[2] & kOpcode) != 0) out.status = Status::kNotImplemented;
  if ((packet[2] & kOpcode) != 0 || u16_at(packet, kCounts) != 1) return out;
  size_t at = kHeader;
  out.labels.reserve(6);
  // The first name of a message has nothing to point to.
  while (at < packet.size() && packet[at] != 0) {
    const size_t length = static_cast<uint8_t>(packet[at]);
    if (length > kLongestLabel || at + 1 + length >= std::min(packet.size(), kHeader + kLongestName)) return out;
    out.labels.push_back(lower(packet.substr(at + 1, length)));
    at += 1 + length;
  }
  if (at + 5 > packet.size()) return out;
  out.type = static_cast<Type>(u16_at(packet, at + 1));
  out.packet = packet.substr(0, at + 5);
  out.status = Status::kOk;
  const std::string_view rest = packet.substr(at + 5);
  if (rest.size() >= kOptRecord && rest[0] == 0 && static_cast<Type>(u16_at(rest, 1)) == Type::kOpt) {
    out.datagram = std::clamp<size_t>(u16_at(rest, 3), kPlainDatagram, kLargestDatagram);
  }
  return out;
}

std::string wire_name(std::string_view dotted) {
  if (dotted.ends_with('.')) dotted.remove_suffix(1);
  std::string out;
  for (const std::string_view label : split(dotted, '.')) {
    if (label.empty() || label.size() > kLongestLabel) return "";
    out += static_cast<char>(label.size());
    out += label;
  }
  return out.size() < kLongestName ? out + '\0' : "";
}

std::string make_query(std::string_view dotted, Type type) {
  std::string out(kHeader, '\0');
  out[2] = kRecursionDesired;
  out[kCounts + 1] = 1;

  out += wire_name(dotted);
  append_u16(out, static_cast<uint16_t>(type));
  append_u16(out, kInternet);
  return out;
}

std::vector<std::string> addresses_in(std::string_view reply) {
  constexpr size_t kTypeAndClass = 4, kBeforeData = 10;
  std::vector<std::string> addresses;
  if (reply.size() < kHeader || u16_at(reply, kCounts) != 1) return addresses;

  size_t at = skip_name(reply, kHeader) + kTypeAndClass;
  for (int left = u16_at(reply, kCounts + 2); left > 0; --left) {
    at = skip_name(reply, at) + kBeforeData;
    if (at > reply.size()) break;

    const auto type = static_cast<Type>(u16_at(reply, at - kBeforeData));
    const std::string_view data = reply.substr(at, u16_at(reply, at - 2));
    if ((type == Type::kA && data.size() == 4) || (type == Type::kAaaa && data.size() == 16))
      addresses.emplace_back(data);
    at += data.size();
  }
  return addresses;
}

Reply::Reply(const Query& query, Status status, size_t limit)
    : limit_(limit - (query.datagram != 0 ? kOptRecord : 0)), edns_(query.datagram != 0) {
  bytes_.reserve(kPlainDatagram);
  bytes_ = query.packet;
  const bool ours = status == Status::kOk || status == Status::kNoSuchName;
  bytes_[2] = static_cast<char>(kIsReply | (bytes_[2] & (kOpcode | kRecursionDesired)) | (ours ? kAuthoritative : 0));
  bytes_[3] = static_cast<char>(kRecursionAvailable | static_cast<uint8_t>(status));
  bytes_.replace(kCounts, kHeader - kCounts, kHeader - kCounts, '\0');
  bytes_[kCounts + 1] = bytes_.size() > kHeader ? 1 : 0;
}

bool Reply::add(Section section, std::string_view owner, Type type, std::string_view data) {
  if (bytes_.size() + owner.size() + 10 + data.size() > limit_) {
    if (section == Section::kAnswer) bytes_[2] |= kTruncated;
    return false;
  }
  bytes_ += owner;
  append_u16(bytes_, static_cast<uint16_t>(type));
  append_u16(bytes_, kInternet);
  bytes_.append(4, '\0');  // no answer may be cached
  append_u16(bytes_, static_cast<uint16_t>(data.size()));
  bytes_ += data;
  count_one(bytes_, section);
  return true;
}

std::string Reply::finish() && {
  if (edns_) {
    bytes_ += '\0';
    append_u16(bytes_, static_cast<uint16_t>(Type::kOpt));
    append_u16(bytes_, kLargestDatagram);
    bytes_.append(6, '\0');
    count_one(bytes_, Section::kAdditional);
  }
  return std::move(bytes_);
}

}  // namespace steppe::dns

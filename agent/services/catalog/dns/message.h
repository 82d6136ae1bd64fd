#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

// The part of DNS messages (RFC 1035, with the sizes of RFC 6891) that a server of a few record types needs. Pure.
namespace steppe::dns {

enum class Type : uint16_t { kA = 1, kCname = 5, kSoa = 6, kPtr = 12, kAaaa = 28, kSrv = 33, kOpt = 41, kAny = 255 };
enum class Status : uint8_t {
  kOk = 0,
  kFormatError = 1,
  kFailure = 2,
  kNoSuchName = 3,
  kNotImplemented = 4,
  kRefused = 5
};
enum class Section : uint8_t { kAnswer, kAuthority, kAdditional };

inline constexpr uint16_t kDnsPort = 53;
inline constexpr size_t kPlainDatagram = 512, kLargestDatagram = 4096, kLargestMessage = 65'535;

struct Query {
  std::string_view packet;  // its header and question
  Status status = Status::kOk;  // otherwise all that can be said to it
  std::vector<std::string> labels;  // in lower case
  Type type = Type::kA;
  size_t datagram = 0;  // the size that it takes by EDNS; 0: without

  // Absent for what must get no reply: a reply, or less than a header. The packet outlives it.
  static std::optional<Query> parse(std::string_view packet);
};

// A name on the wire. Empty when it is none: a label is empty or longer than 63 bytes, or all is longer than 255.
std::string wire_name(std::string_view dotted);
// The name that was asked for.
inline constexpr std::string_view kAskedName = "\xC0\x0C";

class Reply {
 public:
  Reply(const Query& query, Status status, size_t limit);
  // Sections come in order. False when it does not fit: a reply that lacks an answer is marked as truncated.
  bool add(Section section, std::string_view owner, Type type, std::string_view data);
  std::string finish() &&;

 private:
  std::string bytes_;
  size_t limit_;
  bool edns_;
};

// A query that asks for recursion, with the id 0. Requires a name.
std::string make_query(std::string_view dotted, Type type);
// The data of the A and AAAA records in a reply's answer section, as far as that is well-formed.
std::vector<std::string> addresses_in(std::string_view reply);

void append_u16(std::string& out, uint16_t value);
inline uint16_t u16_at(std::string_view bytes, size_t at) {
  return static_cast<uint16_t>(static_cast<uint8_t>(bytes[at]) << 8 | static_cast<uint8_t>(bytes[at + 1]));
}

}  // namespace steppe::dns

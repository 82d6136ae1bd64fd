#include "agent/model/floating/floating_address.h"

#include <algorithm>
#include <format>

#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {

bool may_float(const kernel::IpAddress& address) {
  const uint8_t first = address.bytes[0], second = address.bytes[1];
  if (address.size == 16) return first != 0 && first < 0xfe;
  return first != 0 && first != 127 && first < 224 && (first != 169 || second != 254);
}

Result<kernel::IpAddress> parse_floating_address(std::string_view text) {
  const Result<kernel::IpAddress> address = kernel::IpAddress::parse(text);
  if (!address.ok())
    return Error(Code::kInvalid,
                 std::format("\"{}\" is not an IP address: write one without a prefix length or port", text));
  if (!may_float(*address))
    return Error(Code::kInvalid, std::format("{} is a loopback, link-local, multicast or reserved address", text));
  return *address;
}

std::string floating_address_of(const schema::TaskGroup& group) {
  const std::string_view text = job_settings::kAddress.of(group).text;
  if (text.empty()) return "";

  const Result<kernel::IpAddress> address = parse_floating_address(text);
  return address.ok() ? address->text() : "";
}

std::vector<std::string> floating_addresses_of(const schema::Job& job) {
  std::vector<std::string> all;
  for (const schema::TaskGroup& group : job.task_groups()) {
    std::string address = floating_address_of(group);
    if (!address.empty() && group.count() > 0 && !std::ranges::contains(all, address))
      all.push_back(std::move(address));
  }
  return all;
}

kernel::IpAddress first_address(const kernel::IpPrefix& subnet) {
  kernel::IpAddress address = subnet.address;
  for (unsigned bit = subnet.length; bit < 8U * address.size; ++bit)
    address.bytes[bit / 8] &= static_cast<uint8_t>(~(0x80U >> bit % 8));
  return address;
}

kernel::IpAddress last_address(const kernel::IpPrefix& subnet) {
  kernel::IpAddress address = subnet.address;
  for (unsigned bit = subnet.length; bit < 8U * address.size; ++bit)
    address.bytes[bit / 8] |= static_cast<uint8_t>(0x80U >> bit % 8);
  return address;
}

}  // namespace steppe::model

#include "agent/os/netboot/dhcp.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/os/netboot/machine_id.h"
#include "init/base/assert.h"
#include "init/base/bytes.h"
#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::netboot {
namespace {

using namespace std::string_view_literals;

// Places in a packet (RFC 2131, 2).
constexpr size_t kTransactionAt = 4, kFlagsAt = 10, kClientIpAt = 12, kServerIpAt = 20, kRelayAt = 24, kCardAt = 28;
constexpr size_t kServerNameAt = 44, kFileAt = 108, kCookieAt = 236, kOptionsAt = 240;
constexpr size_t kShortestPacket = 300;  // relays drop shorter ones (RFC 1542, 2.1)
constexpr std::string_view kEthernetRequest = "\x01\x01\x06", kEthernetReply = "\x02\x01\x06";
constexpr std::string_view kCookie = "\x63\x82\x53\x63";

enum Tag : uint8_t {
  kPadTag = 0,
  kVendorDataTag = 43,
  kKindTag = 53,
  kServerTag = 54,
  kVendorTag = 60,
  kUserTag = 77,
  kArchTag = 93,
  kUuidTag = 97,
  kIpxeTag = 175,
  kEndTag = 255,
};
constexpr std::string_view kOffer = "\x02", kAcknowledge = "\x05", kInform = "\x08";
constexpr std::string_view kPxeVendor = "PXEClient", kHttpVendor = "HTTPClient", kSteppeVendor = "SteppeMachine";

// PXE_DISCOVERY_CONTROL: load the file at once. Without it a BIOS looks for a menu (PXE specification 2.1, table 2-1).
constexpr std::string_view kLoadAtOnce = "\x06\x01\x08\xff";
constexpr uint8_t kIpxeHasHttp = 0x13, kIpxeStartsLinux = 0x18;  // inside kIpxeTag (iPXE's features.h)

using DhcpOptions = std::map<uint8_t, std::string_view>;

// Of an option that comes twice the first counts.
std::optional<DhcpOptions> parse_options(std::string_view rest) {
  DhcpOptions options;
  while (!rest.empty()) {
    const auto tag = static_cast<uint8_t>(rest[0]);
    rest.remove_prefix(1);
    if (tag == kEndTag) break;
    if (tag == kPadTag) continue;
    if (rest.empty() || static_cast<uint8_t>(rest[0]) >= rest.size()) return {};
    const size_t length = static_cast<uint8_t>(rest[0]);
    options.emplace(tag, rest.substr(1, length));
    rest.remove_prefix(1 + length);
  }
  return options;
}

std::optional<DhcpOptions> options_of(std::string_view packet, std::string_view begin) {
  if (packet.size() < kOptionsAt || !packet.starts_with(begin) || packet.substr(kCookieAt, 4) != kCookie) return {};
  return parse_options(packet.substr(kOptionsAt));
}

// An iPXE in a card's ROM may be built without these.
bool can_start_kernel(std::string_view ipxe_option) {
  const DhcpOptions features = parse_options(ipxe_option).value_or(DhcpOptions());
  return features.contains(kIpxeHasHttp) && features.contains(kIpxeStartsLinux);
}

void add_option(std::string& packet, Tag tag, std::string_view value) {
  packet.append({static_cast<char>(tag), static_cast<char>(value.size())}).append(value);
}

std::string ended(std::string packet) {
  packet += static_cast<char>(kEndTag);
  packet.resize(std::max(packet.size(), kShortestPacket));
  return packet;
}

// IANA's "Processor Architecture Types". Firmware for x86-64 says 7 or 9: RFC 4578 had the two exchanged.
// A BIOS says 0, whatever its processor.
std::string arch_of_option(std::string_view option) {
  if (option.size() < 2 || option[0] != 0) return "";
  if (option[1] == 0 || option[1] == 7 || option[1] == 9 || option[1] == 16) return "x86-64";
  return option[1] == 11 || option[1] == 19 ? "arm64" : "";
}

// A zero, then the bytes as SMBIOS has them: its first three fields are little endian.
std::string uuid_of_option(std::string_view option) {
  if (option.size() != 17 || option[0] != 0) return "";
  const char* bytes = option.data() + 1;
  return std::format("{:08x}-{:04x}-{:04x}-{}-{}", load_le<uint32_t>(bytes), load_le<uint16_t>(bytes + 4),
                     load_le<uint16_t>(bytes + 6), hex(as_bytes(option.substr(9, 2))),
                     hex(as_bytes(option.substr(11))));
}

std::string_view vendor_of(BootRequest::Client client) {
  if (client == BootRequest::Client::kSteppe) return kSteppeVendor;
  return client == BootRequest::Client::kHttp ? kHttpVendor : kPxeVendor;
}

}  // namespace

std::optional<BootRequest> parse_boot_request(std::string_view packet) {
  using enum BootRequest::Client;
  std::optional<DhcpOptions> found = options_of(packet, kEthernetRequest);
  if (!found) return {};
  DhcpOptions& options = *found;
  const std::string_view kind = options[kKindTag], vendor = options[kVendorTag];
  if (kind != "\x01" && kind != "\x03" && kind != kInform) return {};
  BootRequest request{.kind = static_cast<BootRequest::Kind>(kind[0]), .arch = arch_of_option(options[kArchTag])};
  if (vendor.starts_with(kPxeVendor)) request.client = options[kUserTag] == "iPXE" ? kIpxe : kPxe;
  else if (vendor.starts_with(kHttpVendor)) request.client = kHttp;
  else if (vendor == kSteppeVendor) request.client = kSteppe;
  else return {};

  request.has_bios = options[kArchTag].starts_with("\0\0"sv);
  if (request.has_bios && request.client == kIpxe && !can_start_kernel(options[kIpxeTag])) request.client = kPxe;
  if (request.client == kSteppe && !options[kVendorDataTag].empty()) {
    for (const std::string_view mac : split(options[kVendorDataTag], ','))
      request.cards_to_confirm.push_back(machine_id(mac).value_or(""));
  }

  std::string card = "mac";
  for (const char byte : packet.substr(kCardAt, 6)) card += std::format("-{:02x}", static_cast<uint8_t>(byte));
  request.ids.push_back(std::move(card));
  const std::string uuid = uuid_of_option(options[kUuidTag]);
  if (Result<std::string> id = machine_id(uuid); id.ok()) request.ids.push_back(*std::move(id));
  if (!uuid.empty()) request.uuid = options[kUuidTag];
  if (const std::string_view relay = packet.substr(kRelayAt, 4); relay != "\0\0\0\0"sv) {
    kernel::IpAddress address{.size = 4};
    std::ranges::copy(relay, address.bytes.begin());
    request.relay = address.text();
  }
  request.head = packet.substr(0, kServerNameAt);
  return request;
}

std::string boot_reply(const BootRequest& request, const std::string& server_ip, std::string_view file) {
  const Result<kernel::IpAddress> address = kernel::IpAddress::parse(server_ip);
  STEPPE_ASSERT(address.ok() && address->size == 4 && file.size() < kCookieAt - kFileAt);
  const std::string server(address->bytes.begin(), address->bytes.begin() + 4);
  const bool offer = request.kind == BootRequest::Kind::kDiscover;
  std::string packet(kOptionsAt, '\0');
  const auto put = [&](size_t at, std::string_view bytes) { packet.replace(at, bytes.size(), bytes); };
  const std::string_view head = request.head;
  put(0, kEthernetReply);
  put(kTransactionAt, head.substr(kTransactionAt, 4));
  // A relay has no address to send an offer to that gives none: the flag has it broadcast.
  put(kFlagsAt, offer ? "\x80\0"sv : head.substr(kFlagsAt, 2));
  if (!offer) put(kClientIpAt, head.substr(kClientIpAt, 4));
  put(kServerIpAt, server);
  put(kRelayAt, head.substr(kRelayAt));
  put(kFileAt, file);
  put(kCookieAt, kCookie);
  add_option(packet, kKindTag, offer ? kOffer : kAcknowledge);
  add_option(packet, kServerTag, server);
  add_option(packet, kVendorTag, vendor_of(request.client));
  if (request.has_bios && request.client == BootRequest::Client::kPxe) add_option(packet, kVendorDataTag, kLoadAtOnce);
  if (!request.uuid.empty()) add_option(packet, kUuidTag, request.uuid);
  return ended(std::move(packet));
}

std::string server_query(uint32_t transaction, const std::vector<std::string>& macs) {
  std::string packet(kEthernetRequest);
  packet.resize(kCookieAt);
  store_le(packet.data() + kTransactionAt, transaction);
  packet += kCookie;
  add_option(packet, kKindTag, kInform);
  add_option(packet, kVendorTag, kSteppeVendor);
  if (!macs.empty()) add_option(packet, kVendorDataTag, join(macs, ",").substr(0, UINT8_MAX));
  return ended(std::move(packet));
}

std::optional<std::string> server_in_reply(std::string_view packet, uint32_t transaction) {
  std::optional<DhcpOptions> options = options_of(packet, kEthernetReply);
  if (!options || (*options)[kVendorTag] != kSteppeVendor) return {};
  if (load_le<uint32_t>(packet.data() + kTransactionAt) != transaction) return {};
  std::string_view url = packet.substr(kFileAt, kCookieAt - kFileAt);
  url = url.substr(0, url.find('\0'));
  if (!url.starts_with("http://") || !std::ranges::all_of(url, [](char c) { return c > 0x20 && c < 0x7f; })) return {};
  return std::string(url);
}

}  // namespace steppe::netboot

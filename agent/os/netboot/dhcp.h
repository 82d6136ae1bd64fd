#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

// Proxy DHCP (PXE specification 2.1, 2.2.3; UEFI 2.10, 24.7; RFC 2131, 4578): the network's own DHCP server gives a
// machine its address, and we say what it is to start. Pure.
//
//   who             asks                                     is told
//   UEFI PXE        DISCOVER to all; REQUEST to our 4011     a file for TFTP
//   BIOS PXE        the same                                 iPXE, for TFTP
//   UEFI HTTP boot  DISCOVER to all                          the image's URL
//   iPXE            DISCOVER to all                          the script's URL
//   a Steppe image  INFORM to all at 4011                    the server's URL: firmware does not pass on where it was
namespace steppe::netboot {

inline constexpr uint16_t kDhcpServerPort = 67, kDhcpClientPort = 68, kBootServerPort = 4011;

struct BootRequest {
  enum class Kind : uint8_t { kDiscover = 1, kRequest = 3, kInform = 8 };
  enum class Client : uint8_t { kPxe, kHttp, kIpxe, kSteppe };

  Kind kind = Kind::kDiscover;
  Client client = Client::kPxe;
  std::string arch;  // as images name it; empty: a processor that there are no images for
  bool has_bios = false;
  std::vector<std::string> ids;  // machine_id()
  std::vector<std::string> cards_to_confirm;  // machine_id() of the `macs` of server_query()
  std::string relay;  // the address of the agent that passed it on; empty: none did
  std::string head, uuid;  // what an answer repeats: the fields up to the hardware address, and option 97
};

// nullopt for all but a whole request over Ethernet of one of these clients.
std::optional<BootRequest> parse_boot_request(std::string_view packet);

// An OFFER for a DISCOVER, else an ACK; neither gives an address. Requires an IPv4 address and a file of at most 127
// bytes.
std::string boot_reply(const BootRequest& request, const std::string& server_ip, std::string_view file);

// The side of a Steppe image. With `macs`, only a server answers that has told one of these cards what to start.
std::string server_query(uint32_t transaction, const std::vector<std::string>& macs = {});
std::optional<std::string> server_in_reply(std::string_view packet, uint32_t transaction);  // "http://…"

}  // namespace steppe::netboot

#include <cstdint>
#include <cstdlib>

#include "agent/os/netboot/dhcp.h"
#include "agent/os/netboot/machine_id.h"
#include "agent/os/netboot/tftp.h"
#include "init/machine/boot_server.h"

// A datagram or a name that anybody on the network may send, and a variable of the firmware.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const auto request = netboot::parse_boot_request(input)) {
    if (netboot::boot_reply(*request, "10.0.0.1", "file").size() != 300) std::abort();
    for (const std::string& id : request->ids) {
      if (netboot::machine_id(id).value_or("") != id) std::abort();
    }
  }
  static_cast<void>(netboot::server_in_reply(input, 0));
  if (const auto request = netboot::parse_tftp_request(input); request.ok()) {
    if (request->block_size.value_or(8) < 8 || request->window.value_or(1) < 1) std::abort();
  }
  if (const auto id = netboot::machine_id(input); id.ok() && netboot::machine_id(*id).value_or("") != *id) std::abort();
  static_cast<void>(machine::boot_option_name(input));
  static_cast<void>(machine::started_by({.boot_option = std::string(input), .image = std::string(input)}));
  return 0;
}

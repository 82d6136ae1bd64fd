#pragma once

#include <string>
#include <string_view>

#include "agent/schema/netboot.pb.h"
#include "init/base/result.h"
#include "init/machine/machine_config.h"

// The texts that machines are given. Pure.
namespace steppe::netboot {

// kInvalid names the field that a machine would refuse.
Result<> check_identity(const schema::NetbootIdentity& identity);

// The operator's configuration for all machines. kInvalid: it has faults, blocks that the cluster writes itself, or
// blocks that a machine takes from the network only when they are signed.
Result<> check_shared_config(const std::string& text);

// A machine's `identity` and `join` blocks.
std::string machine_document(const machine::Identity& identity, const machine::Join& join);

// Has iPXE ask for the script of its machine.
inline constexpr std::string_view kFirstScript =
    "#!ipxe\nchain --replace ipxe/mac-${netX/mac:hexhyp}?arch=${buildarch}&uuid=${uuid}\n";
// Starts the image from `server` ("http://10.0.0.3:4650"), and has it ask there.
std::string start_script(const schema::NetbootImage& image, std::string_view server);
// Says why not, and leaves the machine to its next way to boot.
std::string refusing_script(std::string_view why);

}  // namespace steppe::netboot

#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"

// Each checks a text and spells it as the servers store it, so that another spelling is no difference. Pure.
namespace steppe::cli::declared::spelling {

Result<std::string> short_name(std::string_view text);
Result<std::string> acl_name(std::string_view text);
Result<std::string> setting_value(std::string_view text);
Result<std::string> folder_url(std::string_view text);
Result<std::string> controller(std::string_view text);
Result<std::string> storage_target(std::string_view text);
Result<std::string> certificates(std::string_view text);
Result<std::string> ip_address(std::string_view text);
Result<std::string> network(std::string_view text);
Result<std::string> server_address(std::string_view text);
// A MAC address with colons, or a UUID.
Result<std::string> boot_id(std::string_view text);

}  // namespace steppe::cli::declared::spelling

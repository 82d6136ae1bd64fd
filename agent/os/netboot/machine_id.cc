#include "agent/os/netboot/machine_id.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::netboot {
namespace {

// An x of the shape stands for a hexadecimal digit.
bool has_shape(std::string_view text, std::string_view shape) {
  return std::ranges::equal(text, shape, [](char found, char wanted) {
    return wanted == 'x' ? (found >= '0' && found <= '9') || (found >= 'a' && found <= 'f') : found == wanted;
  });
}

}  // namespace

Result<std::string> machine_id(std::string_view text) {
  std::string word = lower(text.substr(0, 64));
  std::ranges::replace(word, ':', '-');
  std::string mac = word.starts_with("mac-") ? word : "mac-" + word;
  if (has_shape(mac, "mac-xx-xx-xx-xx-xx-xx")) return mac;
  std::string uuid = word.starts_with("uuid-") ? word : "uuid-" + word;
  if (!has_shape(uuid, "uuid-xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx")) {
    return Error(Code::kInvalid, "a machine is named by its hardware address (02:00:5e:10:00:01) or its UUID");
  }
  if (uuid.find_first_not_of("0-", 5) == std::string::npos || uuid.find_first_not_of("f-", 5) == std::string::npos) {
    return Error(Code::kInvalid, std::format("{} is what firmware says that has no UUID", uuid.substr(5)));
  }
  return uuid;
}

}  // namespace steppe::netboot

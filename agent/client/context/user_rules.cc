#include "agent/client/context/client_context.h"
#include "init/base/text.h"

namespace steppe::client {

bool UserRules::allows(std::string_view driver, std::string_view user) const {
  if (!checked_drivers.contains(driver)) return true;

  user = user.substr(0, user.find(':'));
  const Result<uint64_t> number = parse_uint(user);
  const bool is_root = number.ok() && *number == 0;
  return !denied.contains(user) && !(is_root && denied.contains("root"));
}

}  // namespace steppe::client

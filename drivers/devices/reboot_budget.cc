#include "drivers/devices/reboot_budget.h"

#include "drivers/devices/sysfs.h"
#include "init/base/text.h"

namespace steppe::devices {

std::optional<std::string> spend_reboot(const drivers::RebootPolicy& policy, std::string_view earlier, WallTime now) {
  const int64_t seconds = now.unix_ns / 1'000'000'000;
  const int64_t since = seconds - std::chrono::duration_cast<std::chrono::seconds>(policy.per).count();
  std::vector<std::string> recent;
  for (const std::string_view word : words_of(earlier)) {
    if (parse_int(word).value_or(since) > since) recent.emplace_back(word);
  }
  if (std::ssize(recent) >= policy.limit) return std::nullopt;
  recent.push_back(std::to_string(seconds));
  return join(recent, " ");
}

}  // namespace steppe::devices

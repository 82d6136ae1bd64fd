#include "init/control/cold_start.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "init/sys/kernel/fd.h"

namespace steppe::control {
namespace {

constexpr const char* kColdStartFile = "run/steppe/cold-start";
constexpr const char* kWakeAlarm = "sys/class/rtc/rtc0/wakealarm";

// "0" clears the alarm, and "+SECONDS" sets one that is clear (Documentation/ABI/testing/sysfs-class-rtc).
bool write_alarm(const std::string& root, const std::string& value) {
  const kernel::Fd file(::open((root + kWakeAlarm).c_str(), O_WRONLY | O_TRUNC | O_CLOEXEC));
  return file && ::write(file.get(), value.data(), value.size()) == static_cast<ssize_t>(value.size());
}

bool set_alarm(const std::string& root) {
  return write_alarm(root, "0") && write_alarm(root, "+" + std::to_string(kColdStartSeconds));
}

}  // namespace

Result<> ask_for_cold_start(const std::string& root) {
  if (!set_alarm(root) || !write_alarm(root, "0"))
    return {Code::kUnsupported, "this machine has no clock whose alarm could switch it on again"};

  const kernel::Fd file(::open((root + kColdStartFile).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  if (!file) return Error::from_errno(errno, "ask for a cold start");
  return {};
}

void cancel_cold_start(const std::string& root) { (void)::unlink((root + kColdStartFile).c_str()); }

bool may_power_off(const std::string& root) {
  return ::access((root + kColdStartFile).c_str(), F_OK) != 0 || set_alarm(root);
}

}  // namespace steppe::control

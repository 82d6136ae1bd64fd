#include "init/machine/install/join_log.h"

#include <fcntl.h>
#include <unistd.h>

#include <format>

#include "init/base/text.h"
#include "init/machine/applied_document.h"
#include "init/machine/secret_settings.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/kmsg.h"

namespace steppe::install {
namespace {

constexpr size_t kMaxLogPartBytes = 64 << 10;
constexpr std::string_view kHiddenSecret = "(hidden)";

// It begins with a whole line, because half a secret would not be recognised.
std::string_view end_of_log(std::string_view log) {
  if (log.size() <= kMaxLogPartBytes) return log;
  const size_t line_end = log.find('\n', log.size() - kMaxLogPartBytes);
  return line_end == std::string_view::npos ? "" : log.substr(line_end + 1);
}

// The one on the state partition also has the earlier starts.
std::string read_services_log(const std::string& root) {
  Result<std::string> log = kernel::read_host_file(root + "state/log/services.log", Bytes::mib(8));
  if (!log.ok()) log = kernel::read_host_file(root + "var/log/steppe/services.log", Bytes::mib(8));
  return log.ok() ? *std::move(log) : log.error().message();
}

std::string read_kernel_log(const std::string& root) {
  const Result<kernel::Fd> device = kernel::open_host(root + "dev/kmsg", O_RDONLY | O_NONBLOCK);
  if (!device.ok()) return device.error().message();

  std::string log, record(8192, '\0');
  for (ssize_t count = 0; (count = ::read(device->get(), record.data(), record.size())) > 0;) {
    if (const auto line = kernel::parse_kmsg(std::string_view(record).substr(0, count)))
      log += std::format("[{}] {}\n", line->since_boot_us / 1'000'000, line->text);
  }
  return log;
}

}  // namespace

bool has_join_log(const std::string& root) {
  return ::access(std::format("{}efi/{}", root, kJoinLogFile).c_str(), F_OK) == 0;
}

Result<> write_join_log(const std::string& root, std::string_view status) {
  STEPPE_TRY(const std::optional<machine::AppliedDocument> applied, machine::read_applied(root));
  const std::string log = std::format("This machine has not joined its cluster.\n\n{}\n\nServices:\n{}\nKernel:\n{}",
                                      status, end_of_log(read_services_log(root)), end_of_log(read_kernel_log(root)));

  STEPPE_TRY(const kernel::Beneath esp, kernel::Beneath::at(root + "efi"));
  const std::string text = without_secrets(log, applied ? applied->text : "");
  return esp.write(kJoinLogFile, as_bytes(text), 0600, kernel::Beneath::Sync::kYes);
}

Result<> remove_join_log(const std::string& root) {
  STEPPE_TRY(const kernel::Beneath esp, kernel::Beneath::at(root + "efi"));
  return esp.remove_tree(kJoinLogFile);
}

std::string without_secrets(std::string_view log, const std::string& document) {
  std::string text;
  for (const std::string_view line : split(log, '\n')) {
    if (!line.contains("maintenance: ")) text += std::format("{}\n", line);
  }
  if (!text.empty()) text.pop_back();

  for (size_t at = 0; (at = text.find("steppe1-", at)) != std::string::npos;)
    text.replace(at, text.find_first_of(" \"\n", at) - at, kHiddenSecret);

  const std::string public_part = machine::hide_secret_settings(document);
  for (const std::string_view value : split(document, '"')) {
    if (public_part.contains(value)) continue;
    for (size_t at = 0; (at = text.find(value, at)) != std::string::npos; at += kHiddenSecret.size())
      text.replace(at, value.size(), kHiddenSecret);
  }
  return text;
}

}  // namespace steppe::install

#include "init/boot/lockdown.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "init/base/text.h"
#include "init/boot/graphics_cards.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::boot {
namespace {

constexpr std::string_view kSigEnforce = kLateArguments[0], kLockdown = kLateArguments[1];

std::string file_of(const std::string& root, std::string_view name) {
  return root + (name == kSigEnforce ? "sys/module/module/parameters/sig_enforce" : "sys/kernel/security/lockdown");
}

bool is_at_least(std::string_view found, std::string_view wanted) {
  return !found.empty() && (found == wanted || (found == "confidentiality" && wanted == "integrity"));
}

}  // namespace

std::string late_argument_in_force(const std::string& root, std::string_view name) {
  if (name != kSigEnforce && name != kLockdown) return "";
  const std::string text = kernel::read_host_file(file_of(root, name), Bytes::kib(4)).value_or("");
  if (text.empty()) return "";
  if (name == kSigEnforce) return text.starts_with('Y') ? "1" : "0";

  // "none [integrity] confidentiality"
  const size_t open = text.find('['), close = text.find(']', open);
  return close == std::string::npos ? "" : text.substr(open + 1, close - open - 1);
}

Result<> write_kernel_file(const std::string& path, std::string_view value) {
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(path, O_WRONLY));
  if (::write(file.get(), value.data(), value.size()) < 0) return Error::from_errno(errno, "write " + path);
  return {};
}

Lockdown::Lockdown(std::string root, Write write, Say say)
    : root_(std::move(root)), write_(std::move(write)), say_(std::move(say)) {}

bool Lockdown::can_use_driver() const {
  if (::access((root_ + std::string(kLateArgumentsFile)).c_str(), F_OK) != 0) return false;
  if (late_argument_in_force(root_, kSigEnforce) != "0" || late_argument_in_force(root_, kLockdown) != "none")
    return false;

  return std::ranges::any_of(graphics_cards(root_),
                             [](GraphicsCard card) { return nvidia_support(card) != NvidiaSupport::kNone; });
}

void Lockdown::begin() {
  if (!can_use_driver()) {
    raise_or_say();
    return;
  }

  is_waiting_ = true;
  (void)kernel::open_host(root_ + std::string(kWaitedForDriverFile), O_WRONLY | O_CREAT, 0644);
  say_("lockdown waits for NVIDIA's driver");
}

void Lockdown::tick(MonoTime now) {
  if (!deadline_) deadline_ = now + kMaxWait;
  if (!is_waiting_ || now < *deadline_) return;

  say_("lockdown waits no longer for NVIDIA's driver");
  raise_or_say();
}

void Lockdown::raise_or_say() {
  if (const Result<> raised = raise(); !raised.ok()) say_(raised.error().message());
}

// The kernel refuses a level of lockdown that it has already, so only what it shows counts.
Result<> Lockdown::raise_one(std::string_view name, std::string_view value) const {
  if (!std::ranges::contains(kLateArguments, name)) return {Code::kCorrupt, "it cannot be raised at run time"};
  if (is_at_least(late_argument_in_force(root_, name), value)) return {};

  STEPPE_TRY_VOID(write_(file_of(root_, name), value));
  const std::string found = late_argument_in_force(root_, name);
  if (!is_at_least(found, value)) return {Code::kUnavailable, "the kernel shows \"" + found + "\""};
  return {};
}

Result<> Lockdown::raise() {
  is_waiting_ = false;
  if (is_raised_) return {};

  const Result<std::string> wanted = kernel::read_host_file(root_ + std::string(kLateArgumentsFile), Bytes::kib(4));
  if (!wanted.ok() && wanted.error().code() == Code::kNotFound) return {};
  if (!wanted.ok()) return wanted.error();

  // One that fails does not keep the other down.
  Result<> all;
  std::string shown;
  for (const std::string_view line : split(trim(*wanted), '\n')) {
    const std::string_view name = line.substr(0, line.find('='));
    const Result<> raised = raise_one(name, line.substr(std::min(name.size() + 1, line.size())));
    if (!raised.ok() && all.ok()) all = raised.error().wrap("cannot raise " + std::string(line));
    shown += " " + std::string(name) + "=" + late_argument_in_force(root_, name);
  }
  if (!all.ok()) return all;

  is_raised_ = true;
  say_("the kernel is locked down:" + shown);
  return {};
}

}  // namespace steppe::boot

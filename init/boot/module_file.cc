#include "init/boot/module_file.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "init/boot/module_arguments.h"
#include "init/sys/kernel/fd.h"

namespace steppe::boot {
namespace {

constexpr size_t kOrderLimit = 4096;
constexpr int kMaxModules = 64;

kernel::Fd open_below(int directory, const std::string& path) {
  open_how how = {};
  how.flags = O_RDONLY | O_CLOEXEC;
  how.resolve = RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS;
  return kernel::Fd(static_cast<int>(::syscall(SYS_openat2, directory, path.c_str(), &how, sizeof how)));
}

std::string why_rejected(int directory, const std::string& module) {
  const kernel::Fd file = open_below(directory, module + std::string(kSignerSuffix));
  char key[256];
  const ssize_t size = file.valid() ? ::read(file.get(), key, sizeof key) : 0;
  if (size <= 0) return "the kernel is locked down, and does not accept its signature";
  return "the kernel is locked down, and the firmware's db lacks its key, " + std::string(key, static_cast<size_t>(size));
}

// Of a parameter that is given twice, the last one counts.
std::string parameters_of(std::string_view path, std::string_view from_command_line) {
  const std::string name = module_of_file(path);
  const kernel::Fd file(::open((std::string(kModuleParameters) + "/" + name).c_str(), O_RDONLY | O_CLOEXEC));
  char text[4096];
  const ssize_t size = file.valid() ? ::read(file.get(), text, sizeof text) : 0;

  // Otherwise bonding brings a bond0 of its own, in its default mode, which keeps the one that is asked for from being made.
  const char* defaults = name == "bonding" ? "max_bonds=0 " : "";
  // A panic leaves its cause for the next boot, and a plain reset does not.
  if (name == "softdog") defaults = "soft_panic=1 ";
  // The generic driver also takes keyboards whose own driver the image lacks.
  if (name == "hid") defaults = "ignore_special_drivers=1 ";
  return defaults + std::string(from_command_line) + std::string(text, static_cast<size_t>(std::max<ssize_t>(size, 0)));
}

}  // namespace

bool plain_file_name(std::string_view name) {
  if (name.empty() || name.size() > 255 || name == "." || name == "..") return false;
  for (char c : name) {
    if (c <= ' ' || c > '~' || c == '/') return false;
  }
  return true;
}

bool is_module_live(std::string_view path, std::string_view modules) {
  const std::string state = std::string(modules) + "/" + module_of_file(path) + "/initstate";
  const kernel::Fd file(::open(state.c_str(), O_RDONLY | O_CLOEXEC));
  char text[8];
  const ssize_t size = file.valid() ? ::read(file.get(), text, sizeof text) : 0;
  return size > 0 && std::string_view(text, static_cast<size_t>(size)) == "live\n";
}

Result<> load_module_file(int directory, std::string_view path, std::string_view parameters) {
  std::string name(path);
  const kernel::Fd file = open_below(directory, name);
  if (!file.valid()) return Error::from_errno(errno, "open module " + name);
  if (::syscall(SYS_finit_module, file.get(), parameters_of(path, parameters).c_str(), 0) == 0 || errno == EEXIST)
    return {};
  if (errno == EKEYREJECTED || errno == ENOKEY || errno == EBADMSG) {
    return {Code::kDenied, "load module " + name + ": " + why_rejected(directory, name)};
  }
  return Error::from_errno(errno, "load module " + name);
}

Result<> load_modules_in_order(int directory) {
  kernel::Fd file(::openat(directory, "order", O_RDONLY | O_CLOEXEC | O_NOFOLLOW));
  if (!file.valid()) return Error::from_errno(errno, "open the modules' order");
  char text[kOrderLimit + 1];
  ssize_t size = ::read(file.get(), text, sizeof text);
  if (size < 0) return Error::from_errno(errno, "read the modules' order");
  if (static_cast<size_t>(size) > kOrderLimit) return {Code::kExhausted, "the modules' order is longer than 4 KiB"};
  Result<> first;
  std::string_view rest(text, static_cast<size_t>(size));
  for (int count = 0; !rest.empty();) {
    std::string_view name = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(name.size() + (name.size() < rest.size() ? 1 : 0));
    if (name.empty()) continue;
    if (!plain_file_name(name)) return {Code::kCorrupt, "the modules' order has a line that is no file name"};
    if (++count > kMaxModules) return {Code::kExhausted, "the modules' order names more than 64 modules"};
    Result<> loaded = load_module_file(directory, name);
    if (!loaded.ok() && first.ok()) first = std::move(loaded);
  }
  return first;
}

}  // namespace steppe::boot

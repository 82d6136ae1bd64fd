#include "agent/model/devices/device_files.h"

#include <algorithm>

namespace steppe::model {

std::string listed_device_file(std::string_view path) {
  constexpr std::string_view kTop = "/dev/";
  // Each also stands for its name with a number.
  constexpr std::string_view kUnlisted[] = {"block",  "char",    "core", "dm-",    "fd",    "full",   "loop",
                                            "mqueue", "nbd",     "net",  "null",   "ptmx",  "pts",    "ram",
                                            "random", "rbd",     "shm",  "stderr", "stdin", "stdout", "tty",
                                            "ttyS",   "urandom", "vcs",  "vcsa",   "vcsu",  "zd",     "zero"};
  if (!path.starts_with(kTop)) return "";

  path.remove_prefix(kTop.size());
  const std::string_view name = path.substr(0, path.find('/'));
  const bool is_plain = std::ranges::all_of(
      name, [](unsigned char c) { return c < 128 && (std::isalnum(c) != 0 || c == '-' || c == '_'); });
  const std::string_view family = name.substr(0, name.find_first_of("0123456789"));
  return std::string(!is_plain || name.starts_with("nvidia") || std::ranges::contains(kUnlisted, family) ? "" : name);
}

}  // namespace steppe::model

#include "init/sys/health/sysfs.h"

#include <unistd.h>

#include <algorithm>
#include <array>

#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::health::sysfs {

std::string printable(std::string_view raw) {
  constexpr size_t kLongestText = 512;
  std::string out(trim(raw.substr(0, std::min(raw.find('\0'), kLongestText))));
  std::ranges::replace_if(out, [](unsigned char c) { return c < ' ' || c > '~'; }, '?');
  return out;
}

std::string text(const std::string& path) {
  return printable(kernel::read_host_file(path, Bytes::kib(4)).value_or(""));
}

std::optional<int64_t> number(const std::string& path) {
  const Result<int64_t> value = parse_int(text(path));
  return value.ok() ? std::optional(*value) : std::nullopt;
}

std::vector<std::string> names(const std::string& directory, std::string_view pattern) {
  std::vector<std::string> found = io::list_path(directory).value_or(std::vector<std::string>());
  std::erase_if(found, [&](const std::string& name) { return !glob_match(pattern, name); });
  return found;
}

std::string link_name(const std::string& path) {
  std::array<char, 1024> target{};
  if (::readlink(path.c_str(), target.data(), target.size() - 1) <= 0) return "";
  return printable(split(target.data(), '/').back());
}

}  // namespace steppe::health::sysfs

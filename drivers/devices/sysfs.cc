#include "drivers/devices/sysfs.h"

#include <algorithm>
#include <charconv>
#include <filesystem>

#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::devices {

std::string printable(std::string_view text) {
  std::string line(trim(text.substr(0, text.find('\n'))).substr(0, 128));
  std::erase_if(line, [](unsigned char c) { return c < ' ' || c == 0x7f; });
  return to_utf8(line);
}

std::string attribute_at(const std::string& path) { return printable(or_default(kernel::read_host_file(path))); }

std::vector<std::string> names_in(const std::string& directory) { return or_default(io::list_path(directory)); }

std::string link_name(const std::string& path) {
  std::error_code missing;
  return std::filesystem::read_symlink(path, missing).filename();
}

std::string resolved(const std::string& path) {
  std::error_code missing;
  return std::filesystem::canonical(path, missing);
}

bool exists(const std::string& path) { return io::kind_of_path(path) != io::PathKind::kMissing; }

std::optional<uint32_t> hex_number(std::string_view text) {
  if (text.starts_with("0x")) text.remove_prefix(2);
  uint32_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, 16);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

std::vector<std::string_view> words_of(std::string_view line) {
  std::vector<std::string_view> words;
  while (!(line = trim(line)).empty()) {
    words.push_back(line.substr(0, line.find_first_of(" \t\n")));
    line.remove_prefix(words.back().size());
  }
  return words;
}

}  // namespace steppe::devices

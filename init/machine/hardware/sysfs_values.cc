#include "init/machine/hardware/sysfs_values.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>

#include <algorithm>
#include <format>
#include <span>

#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::hardware {
namespace {

// Returns 0 for anything but a regular file.
uint64_t inode_of(const std::string& path) {
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0 && S_ISREG(status.st_mode) ? status.st_ino : 0;
}

std::vector<std::string> files_matching(const std::string& pattern) {
  std::vector<std::string> files;
  glob_t found{};
  if (::glob(pattern.c_str(), 0, nullptr, &found) == 0) {
    for (const char* path : std::span(found.gl_pathv, found.gl_pathc)) {
      if (inode_of(path) != 0) files.emplace_back(path);
    }
  }
  ::globfree(&found);
  return files;
}

}  // namespace

Result<> write_sysfs(const std::string& path, std::string_view value) {
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(path, O_WRONLY | O_TRUNC));
  return kernel::write_all(file, path, as_bytes(std::format("{}\n", value)));
}

std::string read_sysfs(const std::string& path) {
  const std::string text = kernel::read_host_file(path).value_or("");
  const size_t open = text.find('['), close = text.find(']');
  if (open < close && close != std::string::npos) return text.substr(open + 1, close - open - 1);
  return std::string(trim(text));
}

Result<> SysfsValues::write(const std::string& path, const std::string& value) {
  const uint64_t inode = inode_of(path);
  const auto known = written_.find(path);
  const bool is_known = known != written_.end() && known->second.inode == inode;
  if (is_known && known->second.value == value) return {};

  const std::string present = read_sysfs(path);
  if (present != value) STEPPE_TRY_VOID(write_sysfs(path, value));
  written_[path] = {is_known ? known->second.original : present, value, inode};
  return {};
}

Findings SysfsValues::apply(const machine::TextMap& wanted) {
  Findings findings;
  std::map<std::string, std::string> pattern_of;  // by file
  for (const auto& [pattern, value] : wanted) {
    const std::vector<std::string> files = files_matching(std::format("{}sys/{}", root_, pattern));
    if (files.empty()) {
      findings.push_back({Finding::Cause::kNoDevice, sysfs_id(pattern, value),
                          std::format("sysfs {}: this machine has no such file", pattern)});
    }
    for (const std::string& file : files) {
      std::string& chosen = pattern_of.try_emplace(file, pattern).first->second;
      if (std::ranges::count(pattern, '*') <= std::ranges::count(chosen, '*')) chosen = pattern;
    }
  }

  std::erase_if(written_, [&](const auto& entry) {
    if (pattern_of.contains(entry.first)) return false;
    if (inode_of(entry.first) == entry.second.inode) (void)write_sysfs(entry.first, entry.second.original);
    return true;
  });

  // One value may depend on another that sorts after it, as the energy preference does on the governor.
  for (const auto& [file, pattern] : pattern_of) (void)write(file, wanted.at(pattern));

  std::set<std::string> refused;
  for (const auto& [file, pattern] : pattern_of) {
    const std::string& value = wanted.at(pattern);
    if (write(file, value).ok() || inode_of(file) == 0 || !refused.insert(pattern).second) continue;
    findings.push_back({Finding::Cause::kRefused, sysfs_id(pattern, value),
                        std::format("sysfs {}: the kernel refuses \"{}\"", file.substr(root_.size() + 4), value)});
  }
  return findings;
}

}  // namespace steppe::hardware

// Reads mount tables and options in static programs, because Debian has no static libmount.
#include <sys/mount.h>

#include <algorithm>

#include "init/base/concat.h"
#include "init/base/text.h"
#include "init/sys/kernel/mount_syntax/options.h"
#include "init/sys/kernel/mounts.h"

namespace steppe::kernel {
namespace {

struct FlagWords {
  std::string_view on, off;
  unsigned long flag;
};
constexpr FlagWords kFlagWords[] = {
    {"ro", "rw", MS_RDONLY},
    {"nosuid", "suid", MS_NOSUID},
    {"nodev", "dev", MS_NODEV},
    {"noexec", "exec", MS_NOEXEC},
    {"sync", "async", MS_SYNCHRONOUS},
    {"dirsync", "", MS_DIRSYNC},
    {"noatime", "atime", MS_NOATIME},
    {"nodiratime", "diratime", MS_NODIRATIME},
    {"relatime", "norelatime", MS_RELATIME},
    {"strictatime", "nostrictatime", MS_STRICTATIME},
    {"lazytime", "nolazytime", MS_LAZYTIME},
    {"nosymfollow", "symfollow", MS_NOSYMFOLLOW},
    {"bind", "", MS_BIND},
    {"rbind", "", MS_BIND | MS_REC},
};
constexpr std::string_view kFstabWords[] = {"defaults", "nofail",  "_netdev", "auto",    "noauto", "user",   "nouser",
                                            "users",    "nousers", "owner",   "noowner", "group",  "nogroup"};

// mountinfo writes space, tab, newline and backslash as \ooo.
std::string unescape(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    bool octal = text[i] == '\\' && i + 3 < text.size();
    for (size_t k = 1; octal && k <= 3; ++k) octal = text[i + k] >= '0' && text[i + k] <= '7';
    if (!octal) {
      out.push_back(text[i]);
      continue;
    }
    out.push_back(static_cast<char>((text[i + 1] - '0') * 64 + (text[i + 2] - '0') * 8 + (text[i + 3] - '0')));
    i += 3;
  }
  return out;
}

}  // namespace

Result<std::vector<MountEntry>> parse_mountinfo(std::string_view text) {
  std::vector<MountEntry> out;
  for (std::string_view line : split(text, '\n')) {
    if (line.empty()) continue;
    std::vector<std::string_view> word = split(line, ' ');
    size_t dash = 6;
    while (dash < word.size() && word[dash] != "-") ++dash;
    if (dash + 3 >= word.size()) return {Code::kCorrupt, concat({"mountinfo: cannot read line \"", line, "\""})};
    auto id = parse_int(word[0]);
    auto parent = parse_int(word[1]);
    if (!id.ok() || !parent.ok()) return {Code::kCorrupt, concat({"mountinfo: cannot read line \"", line, "\""})};
    out.push_back({static_cast<int>(*id), static_cast<int>(*parent), std::string(word[2]), unescape(word[3]),
                   unescape(word[4]), std::string(word[5]), unescape(word[dash + 1]), unescape(word[dash + 2]),
                   std::string(word[dash + 3])});
    for (size_t i = 6; i < dash; ++i) out.back().shared |= word[i].starts_with("shared:");
  }
  return out;
}

MountOptionMeaning meaning_of_mount_option(const std::string& option) {
  for (const FlagWords& words : kFlagWords) {
    if (option == words.on) return {.sets = words.flag};
    if (option == words.off && !option.empty()) return {.clears = words.flag};
  }
  return {.for_fstab =
              option.starts_with("x-") || option.starts_with("comment=") || std::ranges::contains(kFstabWords, option)};
}

}  // namespace steppe::kernel

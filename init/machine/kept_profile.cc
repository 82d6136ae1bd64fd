#include "init/machine/kept_profile.h"

#include <linux/magic.h>
#include <sys/vfs.h>

#include <format>

#include "init/base/text.h"
#include "init/machine/config_trial.h"

namespace steppe::machine {
namespace {

constexpr std::string_view kProfileMagic = "# steppe-profile 1 ";

}  // namespace

KeptProfile KeptProfile::decode(std::string_view file) {
  const size_t end = file.find('\n');
  if (!file.starts_with(kProfileMagic) || end == std::string_view::npos) return {};

  const std::vector<std::string_view> words = split(file.substr(0, end).substr(kProfileMagic.size()), ' ');
  if (words.size() < 2) return {};
  return {std::string(words[0]), std::string(words[1]), std::string(file.substr(end + 1))};
}

std::string KeptProfile::encode() const { return std::format("{}{} {}\n{}", kProfileMagic, attempt, stamp, text); }

KeptProfile read_kept_profile(const std::string& root, std::string_view name) {
  return KeptProfile::decode(read_beside_applied(root, name));
}

KeptProfile profile_in_force(const std::string& root) {
  const std::optional<ConfigTrial> trial = read_trial(root);
  const bool waits = trial && trial->of_profile && !trial->running && trial->boot == boot_id(root);
  return waits ? KeptProfile::decode(trial->previous) : read_kept_profile(root);
}

bool state_is_in_memory(const std::string& root) {
  struct statfs information = {};
  return ::statfs((root + "state").c_str(), &information) == 0 && information.f_type == TMPFS_MAGIC;
}

}  // namespace steppe::machine

#include "agent/model/settings/job_settings.h"

#include <algorithm>

#include "init/base/text.h"
#include "init/hcl/diagnostic.h"

namespace steppe::job_settings {

const Setting* find(std::string_view key) {
  const auto found = std::ranges::find_if(kAll, [&](const Setting* setting) { return key == setting->key; });
  return found == std::end(kAll) ? nullptr : *found;
}

const Setting* nearest(std::string_view name) {
  std::vector<std::string_view> names;
  for (const Setting* setting : kAll) names.push_back(setting->name());

  const std::string typed = lower(name);
  std::string_view meant = hcl::nearest_name(typed, names);
  // A guess such as "standby_interval" is no slip of the hand, but begins with the right name.
  if (meant.empty()) meant = std::string_view(typed).substr(0, typed.find_first_of("_.-"));

  const auto found = std::ranges::find(kAll, meant, &Setting::name);
  return found == std::end(kAll) ? nullptr : *found;
}

}  // namespace steppe::job_settings

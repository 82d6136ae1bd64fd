#include "tools/reference/setting_tables.h"

#include <format>

#include "agent/model/settings/job_settings.h"
#include "agent/state/settings/cluster_settings.h"

namespace steppe::reference {

std::string job_setting_table() {
  std::string out =
      "\n| key | in the `meta` of | value | default | a change | in `x-steppe` | meaning "
      "|\n|---|---|---|---|---|---|---|\n";
  for (const job_settings::Setting* setting : job_settings::kAll) {
    const std::string fallback =
        setting->fallback.empty() ? std::string(setting->otherwise) : std::format("\"{}\"", setting->fallback);
    const char* change = setting->change == job_settings::Change::kInPlace ? "is in place" : "replaces tasks";
    const std::string compose =
        setting->author == job_settings::Author::kJobOrComposeFile ? std::format("`{}`", setting->name()) : "";

    out +=
        std::format("| `{}` | {} | {} | {} | {} | {} | {} |\n", setting->key, job_settings::describe(setting->places),
                    job_settings::describe(setting->type), fallback, change, compose, setting->help);
  }
  return out;
}

std::string cluster_setting_tables() {
  std::string out = "\n| setting | default | meaning |\n|---|---|---|\n";
  for (const cluster_settings::Setting* setting : cluster_settings::all())
    out += std::format("| `{}` | {} | {} |\n", setting->name, setting->text(setting->default_value), setting->help);
  return out;
}

}  // namespace steppe::reference

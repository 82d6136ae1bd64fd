#pragma once

#include <string>

namespace steppe::reference {

// Markdown: every setting that a job gives in `meta`.
std::string job_setting_table();

// Markdown: every setting of a cluster.
std::string cluster_setting_tables();

}  // namespace steppe::reference

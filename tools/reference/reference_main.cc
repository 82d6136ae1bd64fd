#include <cstdio>
#include <string_view>

#include "tools/reference/block_tables.h"
#include "tools/reference/setting_tables.h"
#include "tools/reference/tables.h"

int main(int argc, char** argv) {
  const std::string_view table = argc == 2 ? argv[1] : "";
  if (table == "configuration") return std::fputs(steppe::reference::configuration_tables().c_str(), stdout) < 0;
  if (table == "routes") return std::fputs(steppe::reference::route_table().c_str(), stdout) < 0;
  if (table == "job-settings") return std::fputs(steppe::reference::job_setting_table().c_str(), stdout) < 0;
  if (table == "cluster-settings") return std::fputs(steppe::reference::cluster_setting_tables().c_str(), stdout) < 0;
  if (table == "cluster-file") return std::fputs(steppe::reference::cluster_block_tables().c_str(), stdout) < 0;
  std::fputs("usage: steppe-reference configuration|routes|job-settings|cluster-settings|cluster-file\n", stderr);
  return 2;
}

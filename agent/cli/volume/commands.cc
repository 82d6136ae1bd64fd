#include "agent/cli/volume/commands.h"

#include "agent/cli/core/shared_flags.h"

namespace steppe::cli {
namespace {

std::vector<Command> volume_rows() {
  return {
      {"plugin", "", "storage plugins"},
      {"plugin status",
       "[plugin]",
       "list plugins, or show one",
       {kVerbose, kJson, kTemplate, kShort, {"type", kText, "csi"}},
       plugin_status},
      {"volume", "", "volumes: storage that outlives allocations"},
      {"volume delete",
       "<volume>...",
       "delete volumes",
       {{"type", kText, "csi (default) or host"}, {"force", kSwitch, "of a node that is gone, too"}},
       volume_delete},
      {"volume init",
       "[filename]",
       "write an example",
       {kQuiet, {"type", kText, "csi (default) or host"}},
       volume_init},
      {"volume status",
       "[volume]",
       "list volumes, or show one",
       {kVerbose,
        kJson,
        kTemplate,
        kShort,
        {"type", kText, "csi or host"},
        {"node", kText, "only of this node"},
        {"node-pool", kText, "only of this pool"}},
       volume_status},
  };
}

}  // namespace

void add_volume_commands(std::vector<Command>& all) { add_rows(all, volume_rows()); }

}  // namespace steppe::cli

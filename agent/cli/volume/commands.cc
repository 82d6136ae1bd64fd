#include "agent/cli/volume/commands.h"

#include "agent/cli/core/shared_flags.h"

namespace steppe::cli {
namespace {

constexpr Spec kCsiSecret{"secret", kList, "key=value for the plugin, beside the volume's own"};
constexpr Spec kUpdatedVolume{"id", kText, "change this host volume instead of making another"};
constexpr Spec kSentinelOverride{"policy-override", kSwitch, "kept for compatibility: there are no Sentinel policies"};

std::vector<Command> change_rows() {
  return {
      {"volume claim", "", "which host volume an allocation with a sticky volume returns to"},
      {"volume claim delete",
       "<claim>",
       "let the allocation go to another volume",
       {{"y", kSwitch, "do not ask"}},
       volume_claim_delete},
      {"volume claim list",
       "",
       "list claims",
       {kVerbose,
        kJson,
        kTemplate,
        {"job", kText, "only of this job"},
        {"group", kText, "only of this group"},
        {"volume-name", kText, "only of this volume"}},
       volume_claim_list},
      {"volume create",
       "<file>",
       "make a host volume or a CSI volume, or change one",
       {kVerbose, kUpdatedVolume, kSentinelOverride, {"detach", kSwitch, "do not wait until a host volume is ready"}},
       volume_create},
      {"volume deregister",
       "<volume>",
       "forget a CSI volume and keep its data",
       {{"force", kSwitch, "also with claims of allocations that have ended"}},
       volume_deregister},
      {"volume detach",
       "<volume> <node>",
       "release a CSI volume from a node that has stopped writing",
       {{"force", kSwitch, "also when the controller does not detach it"}},
       volume_detach},
      {"volume register",
       "<file>",
       "offer a directory or a CSI volume that exists",
       {kUpdatedVolume, kSentinelOverride},
       volume_register},
      {"volume snapshot", "", "snapshots of CSI volumes"},
      {"volume snapshot create",
       "<volume> [name]",
       "take a snapshot",
       {kVerbose, kCsiSecret, {"parameter", kList, "key=value for the plugin"}},
       volume_snapshot_create},
      {"volume snapshot delete", "<plugin> <snapshot>", "delete a snapshot", {kCsiSecret}, volume_snapshot_delete},
      {"volume snapshot list",
       "",
       "list a plugin's snapshots",
       {kJson, kVerbose, kCsiSecret, kPerPage, kPageToken, {"plugin", kText, "the plugin's id"}},
       volume_snapshot_list},
  };
}

std::vector<Command> volume_rows() {
  return {
      {"plugin", "", "storage plugins"},
      {"plugin list", "", "list plugins", {kJson, kTemplate}, plugin_list},
      {"plugin status",
       "[plugin]",
       "list plugins, or show one",
       {kVerbose, kJson, kTemplate, kShort, {"type", kText, "csi"}},
       plugin_status},
      {"volume", "", "volumes: storage that outlives allocations"},
      {"volume delete",
       "<volume>...",
       "delete volumes",
       {{"type", kText, "csi (default) or host"},
        {"force", kSwitch, "forget a host volume whose node cannot delete it"},
        kCsiSecret},
       volume_delete},
      {"volume init",
       "[filename]",
       "write an example",
       {kQuiet, {"type", kText, "csi (default) or host"}},
       volume_init},
      {"volume list",
       "",
       "list volumes",
       {kVerbose,
        kJson,
        kTemplate,
        {"all", kSwitch, "one table of all types, also named and static volumes"},
        {"type", kText, "csi, host, named (by a container) or static (in a node's configuration)"},
        {"node", kText, "only of this node"},
        {"node-pool", kText, "only of this pool"}},
       volume_list},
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

void add_volume_commands(std::vector<Command>& all) {
  add_rows(all, volume_rows());
  add_rows(all, change_rows());
}

}  // namespace steppe::cli

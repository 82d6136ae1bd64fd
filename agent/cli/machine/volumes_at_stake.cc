#include "agent/cli/machine/volumes_at_stake.h"

#include <algorithm>
#include <format>

#include "agent/cli/core/node_lookup.h"

namespace steppe::cli {

io::Task<Result<VolumesAtStake>> volumes_at_stake(Context& context, const Flags& flags) {
  std::string id = flags.text("node");
  if (id.empty()) {
    STEPPE_CO_TRY(id, co_await own_node(context));
  } else {
    STEPPE_CO_TRY(id, co_await node_by_name_or_id(context, flags.text("node")));
  }
  STEPPE_CO_TRY(const gotemplate::Value node, co_await get_data(context, "/v1/node/" + id, {}, "Node"));
  const auto& attributes = map_in(node, "Attributes");
  std::vector<std::string> mounted;
  for (const auto& [name, volume] : map_in(node, "HostVolumes")) {
    if (attributes.contains("storage.mount." + name)) mounted.push_back(text_in(volume, "Path") + "/");
  }
  VolumesAtStake out;
  for (const auto& [name, volume] : map_in(node, "HostVolumes")) {
    const std::string path = text_in(volume, "Path");
    const bool elsewhere =
        std::ranges::any_of(mounted, [&](const std::string& top) { return (path + "/").starts_with(top); });
    (elsewhere ? out.elsewhere : out.own) += std::format("  {} ({})\n", name, path);
  }
  co_return out;
}

}  // namespace steppe::cli

#include "agent/cli/data/lookup.h"

#include <format>

#include "agent/cli/core/node_lookup.h"

namespace steppe::cli {

io::Task<Result<VolumePlace>> find_volume_place(Context& context, const Flags& flags) {
  const std::string& word = flags.words()[0];
  std::string node_id;
  if (flags.given("node")) {
    STEPPE_CO_TRY(node_id, co_await node_by_name_or_id(context, flags.text("node")));
  }

  http::Query query;
  query.add("type", "host");
  const auto listed = co_await get_data(context, "/v1/volumes", std::move(query), "[*HostVolumeStub");
  if (!listed.ok() && node_id.empty()) co_return listed.error();

  std::vector<VolumePlace> current, copies;
  for (const gotemplate::Value& one : listed.ok() && listed->list() != nullptr ? *listed->list() : gotemplate::List()) {
    const VolumePlace place{text_in(one, "ID"), text_in(one, "Name"), text_in(one, "NodeID")};
    const bool by_id = word.size() >= 8 && place.id.starts_with(word);  // "db" is a name, though ids may begin so
    if ((place.name != word && !by_id) || (!node_id.empty() && place.node_id != node_id)) continue;

    const std::string state = text_in(one, "State");
    (state == "moved" || state == "incoming" ? copies : current).push_back(place);
  }

  const std::vector<VolumePlace>& found = current.empty() ? copies : current;
  if (found.size() == 1) co_return found[0];
  if (!found.empty())
    co_return Error(Code::kInvalid, std::format("several nodes have a volume {}: choose one with -node, or forget a "
                                                "lost one with `volume delete -type host -force ID`",
                                                word));
  if (!node_id.empty()) co_return VolumePlace{"", word, node_id};
  co_return Error(Code::kNotFound,
                  std::format("there is no dynamic host volume \"{}\"; any other volume needs -node", word));
}

}  // namespace steppe::cli

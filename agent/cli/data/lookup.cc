#include "agent/cli/data/lookup.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/core/node_lookup.h"
#include "agent/model/advice/command_line.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::cli {
namespace {

// Returns the current volumes of the name, or else the copies that moves have left.
io::Task<Result<std::vector<VolumePlace>>> find_dynamic_volumes(Context& context, std::string word,
                                                                std::string node_id) {
  http::Query query;
  query.add("type", "host");
  STEPPE_CO_TRY(const auto listed, co_await get_data(context, "/v1/volumes", std::move(query), "[*HostVolumeStub"));

  std::vector<VolumePlace> current, copies;
  for (const gotemplate::Value& one : listed.list() != nullptr ? *listed.list() : gotemplate::List()) {
    const VolumePlace place{text_in(one, "ID"), text_in(one, "Name"), text_in(one, "NodeID")};
    const bool by_id = word.size() >= 8 && place.id.starts_with(word);  // "db" is a name, though ids may begin so
    if ((place.name != word && !by_id) || (!node_id.empty() && place.node_id != node_id)) continue;

    const std::string state = text_in(one, "State");
    (state == "moved" || state == "incoming" ? copies : current).push_back(place);
  }
  co_return current.empty() ? copies : current;
}

std::string without_final_slashes(const std::string& name) { return name.substr(0, name.find_last_not_of('/') + 1); }

// Returns where the jobs of the namespace have their homes with data of this name. `kind` may be empty.
io::Task<std::vector<VolumePlace>> find_in_homes(Context& context, std::string name, std::string kind) {
  const auto jobs = co_await get_data(context, "/v1/jobs", {}, "[*JobListStub");
  std::set<std::pair<std::string, std::string>> found;  // Each has a node and a kind.
  for (const gotemplate::Value& job : jobs.ok() && jobs->list() != nullptr ? *jobs->list() : gotemplate::List()) {
    if (text_in(job, "Type") != "service") continue;
    schema::HomeListReply reply;
    const std::string route = std::format("/v1/job/{}/homes", http::percent_encode(text_in(job, "ID")));
    if (!(co_await context.get_into(route, {}, &reply)).ok()) continue;

    for (const schema::Home& home : reply.homes()) {
      if (home.copies().empty() || home.copies(0).status() != "home") continue;
      for (const schema::HomeData& data : home.copies(0).data()) {
        if (without_final_slashes(data.name()) != without_final_slashes(name) || !data.volume_id().empty()) continue;
        if (kind.empty() || kind == data.kind()) found.emplace(home.copies(0).node_id(), data.kind());
      }
    }
  }

  std::vector<VolumePlace> places;
  places.reserve(found.size());
  for (const auto& [node_id, its_kind] : found) places.push_back({"", name, node_id, its_kind});
  co_return places;
}

// What cannot be asked counts as absent: the request that follows says what is wrong.
io::Task<std::string> kind_on_node(Context& context, std::string name, std::string node_id, std::string usual_kind) {
  schema::Node node;
  const bool is_configured =
      (co_await context.get_into("/v1/node/" + node_id, {}, &node)).ok() && node.host_volumes().contains(name);
  if (is_configured == (usual_kind == model::kHostVolume)) co_return usual_kind;

  http::Query query;
  query.add("node_id", node_id);
  schema::ContainerVolumesReply named;
  (void)co_await context.get_into("/v1/client/containers/volumes", std::move(query), &named);
  if (std::ranges::contains(named.volumes(), name, &schema::ContainerVolume::name)) co_return model::kNamedVolume;
  co_return model::kHostVolume;
}

Result<std::string> asked_kind(const Flags& flags) {
  if (flags.words()[0].starts_with('/')) return std::string(model::kHostPath);
  if (!flags.given("kind")) return std::string();
  if (flags.text("kind") == "host") return std::string(model::kHostVolume);
  if (flags.text("kind") == "named") return std::string(model::kNamedVolume);
  return Error(Code::kInvalid, "-kind must be host or named; a host path is given as an absolute path");
}

}  // namespace

io::Task<Result<VolumePlace>> find_volume_place(Context& context, const Flags& flags, std::string usual_kind) {
  const std::string& word = flags.words()[0];
  STEPPE_CO_TRY(std::string kind, asked_kind(flags));
  std::string node_id;
  if (flags.given("node")) {
    STEPPE_CO_TRY(node_id, co_await node_by_name_or_id(context, flags.text("node")));
  }

  Result<std::vector<VolumePlace>> dynamic = std::vector<VolumePlace>();
  if (kind.empty() || kind == model::kHostVolume) dynamic = co_await find_dynamic_volumes(context, word, node_id);
  std::vector<VolumePlace> found = dynamic.value_or(std::vector<VolumePlace>());
  if (found.size() > 1) {
    co_return Error(Code::kInvalid, std::format("several nodes have a volume {}: choose one with -node, or forget a "
                                                "lost one with {}",
                                                word,
                                                CommandLine("volume delete -type host -force")
                                                    .in(context.options().space)
                                                    .placeholder("ID")
                                                    .quoted(context.program())));
  }

  if (found.empty() && !node_id.empty()) {
    if (kind.empty()) kind = co_await kind_on_node(context, word, node_id, std::move(usual_kind));
    co_return VolumePlace{"", word, node_id, kind};
  }

  if (!dynamic.ok()) co_return dynamic.error();
  if (found.empty()) found = co_await find_in_homes(context, word, kind);
  if (found.size() == 1) co_return found[0];
  if (!found.empty())
    co_return Error(Code::kInvalid, std::format("several homes have {}: choose one with -node and -kind", word));
  co_return Error(
      Code::kNotFound,
      std::format("there is no dynamic host volume \"{}\", and no job has its home on one of that name; any "
                  "other volume needs -node",
                  word));
}

}  // namespace steppe::cli

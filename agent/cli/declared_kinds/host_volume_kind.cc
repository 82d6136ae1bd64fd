// Dynamic host volumes. One object is all volumes of one name, which are on different nodes. A file names its node by
// name, because a new cluster has other ids. That is where the volume is created: one that has moved is no drift.
#include <algorithm>
#include <format>
#include <tuple>

#include "agent/cli/core/node_lookup.h"
#include "agent/cli/declared_base/difference.h"
#include "agent/cli/declared_blocks/block_writer.h"
#include "agent/cli/declared_kinds/api_kind.h"
#include "agent/cli/declared_kinds/volume_files.h"
#include "agent/model/advice/command_line.h"

namespace steppe::cli::declared::kinds {
namespace {

using VolumesByName = std::map<std::pair<std::string, std::string>, Rows>;

const std::string& node_of(const Json& volume) { return at(volume, "NodeID").text(); }
bool is_registered(const Json& volume) { return at(volume, "PluginID").text().empty(); }

std::string host_volume_route(const Json& volume) {
  return route_of(is_registered(volume) ? "/v1/volume/host/register?namespace={Namespace}"
                                        : "/v1/volume/host/create?namespace={Namespace}",
                  volume);
}

void fill_if_empty(Json& object, std::string_view member, const char* text) {
  if (at(object, member).text().empty()) slot(object, member).set_text(text);
}

// Has the servers' defaults, and nothing that a plugin has decided.
Json with_host_defaults(Json volume) {
  slot(volume, "Type").set_text("host");
  if (at(volume, "HostPath").text().empty()) fill_if_empty(volume, "PluginID", "mkdir");
  if (!is_registered(volume)) {
    slot(volume, "HostPath").Clear();
    slot(volume, "CapacityBytes").Clear();
  }

  auto& capabilities = *slot(volume, "RequestedCapabilities").mutable_list()->mutable_items();
  if (capabilities.empty()) fill_if_empty(*capabilities.Add(), "AccessMode", "single-node-writer");
  for (Json& capability : capabilities) fill_if_empty(capability, "AttachmentMode", "file-system");
  for (Json& constraint : *slot(volume, "Constraints").mutable_list()->mutable_items())
    fill_if_empty(constraint, "Operand", "=");
  return volume;
}

Objects objects_of_volumes(VolumesByName volumes) {
  Objects objects;
  for (auto& [name, rows] : volumes) {
    std::ranges::stable_sort(rows, {}, node_of);
    Object& object = objects.emplace_back();
    object.space = name.first;
    object.name = name.second;
    object.origin = at(rows.front(), "Origin").text();

    Json all;
    for (const Json& row : rows) {
      object.fields["files"] += body_text(host_volume_keys(), row);
      *all.mutable_list()->add_items() = row;
    }
    object.data = all;
  }
  return objects;
}

// A failover or a restore makes a volume with the creation time of the one that it replaces, and that one keeps its row.
void drop_replaced_volumes(Rows& namesakes) {
  const auto rank = [](const Json& volume) {
    return std::tuple(at(volume, "State").text() != "unavailable", !items_at(volume, "Allocations").empty(),
                      at(volume, "CreateIndex").integer());
  };
  std::ranges::sort(namesakes, std::greater(), rank);

  std::set<int64_t> seen;
  std::erase_if(namesakes, [&](const Json& volume) { return !seen.insert(at(volume, "CreateTime").integer()).second; });
}

// An empty name stands for all.
io::Task<Result<Objects>> fetch_host_volumes(Session& session, std::string space, std::string name) {
  STEPPE_CO_TRY(const Json stubs,
                co_await fetch_json(session, "/v1/volumes?type=host&namespace=" + http::percent_encode(space)));
  if (stubs.list().items().empty()) co_return Objects();

  const Result<Json> nodes = co_await fetch_json(session, "/v1/nodes");
  if (!nodes.ok() && nodes.error().code() != Code::kDenied) co_return nodes.error();
  std::map<std::string, Json> node_names;
  for (const Json& node : items_at(nodes.value_or(Json()), "")) node_names[at(node, "ID").text()] = at(node, "Name");

  std::vector<Json> wanted = items_at(stubs, "");
  std::erase_if(wanted, [&](const Json& stub) {
    const std::string& state = at(stub, "State").text();
    return (!name.empty() && at(stub, "Name").text() != name) || state == "incoming" || state == "moved";
  });

  constexpr std::string_view kDetail = "/v1/volume/host/{ID}?namespace={Namespace}";
  const Context::ReadAhead ahead = co_await fetch_ahead(session, kDetail, wanted);
  VolumesByName found;
  for (const Json& stub : wanted) {
    STEPPE_CO_TRY(Json volume, co_await fetch_json(session, route_of(kDetail, stub)));
    if (is_absent(volume)) continue;
    slot(volume, "Node").set_text(node_of(stub));
    if (node_names.contains(node_of(stub))) slot(volume, "NodeID") = node_names[node_of(stub)];
    found[{at(stub, "Namespace").text(), at(stub, "Name").text()}].push_back(with_host_defaults(std::move(volume)));
  }

  for (auto& entry : found) drop_replaced_volumes(entry.second);
  co_return objects_of_volumes(std::move(found));
}

Result<> validate_host_volume(const Json& volume, const Rows& namesakes) {
  const auto has = [&](std::string_view member) { return !at(volume, member).text().empty(); };
  if (!has("Name") || has("ID")) return {Code::kInvalid, "a host volume in a folder has a name, and no id"};
  if (has("HostPath") && (has("PluginID") || !has("NodeID")))
    return {Code::kInvalid, "a volume with a host_path is registered: it needs a node_id, and takes no plugin_id"};
  if (!has("HostPath") && at(volume, "CapacityBytes").integer() != 0)
    return {Code::kInvalid, "`capacity` describes a volume that is registered. To limit a new one, write capacity_min"};

  for (const Json& other : namesakes) {
    if (!has("NodeID") || node_of(other).empty() || node_of(other) == node_of(volume))
      return {Code::kInvalid, at(other, "Origin").text() + " has a volume of this name: give each its own node_id"};
  }
  return {};
}

Result<Objects> read_host_volumes(Context&, Folder& folder) {
  STEPPE_TRY(Blocks blocks, read_volume_files(folder, "host"));
  VolumesByName found;
  for (Block& block : blocks) {
    Rows& namesakes = found[{at(block.value, "Namespace").text(), at(block.value, "Name").text()}];
    STEPPE_TRY_VOID(validate_host_volume(block.value, namesakes).wrap(block.origin));
    slot(block.value, "Origin").set_text(block.origin);
    namesakes.push_back(with_host_defaults(block.value));
  }
  return objects_of_volumes(std::move(found));
}

Step write_host_volumes(Session&, const Objects& objects, Export& out) {
  for (const Object& object : objects) {
    for (const Json& volume : declaration(&object).list().items()) write_volume_file(volume, out);
  }
  if (!objects.empty()) out.left_out.emplace_back("The data in volumes: `apply` creates them empty.");
  co_return Result<>();
}

struct VolumePair {
  Json wanted;
  Json live;  // absent: it is to be created

  bool is_in_place() const { return node_of(wanted) == node_of(live) || node_of(wanted) == at(live, "Node").text(); }

  std::vector<std::string> details() const {
    if (is_absent(live)) return field_difference({}, shown_fields(host_volume_keys(), wanted));

    // On another node, a registered volume has become a created one.
    if (is_registered(wanted) && !is_in_place()) return {};

    Json placed = wanted;
    slot(placed, "NodeID").set_text(node_of(live));
    return field_difference(shown_fields(host_volume_keys(), live), shown_fields(host_volume_keys(), placed));
  }
};

// By their nodes first. The others have moved, unless they are a node's own directory.
std::vector<VolumePair> pair_volumes(const Object* wanted, const Object* live) {
  Rows spare = items_at(declaration(live), "");
  std::vector<VolumePair> pairs;
  for (const Json& volume : declaration(wanted).list().items()) pairs.push_back({volume, {}});

  for (const bool may_have_moved : {false, true}) {
    for (VolumePair& pair : pairs) {
      if (!is_absent(pair.live)) continue;

      const auto match = std::ranges::find_if(spare, [&](const Json& volume) {
        return (may_have_moved && !is_registered(volume)) || VolumePair{pair.wanted, volume}.is_in_place();
      });
      if (match == spare.end()) continue;
      pair.live = *match;
      spare.erase(match);
    }
  }
  return pairs;
}

io::Task<Result<Json>> host_volume_request(Session& session, const VolumePair& pair) {
  Json volume = pair.wanted;
  if (!is_absent(pair.live)) {
    if (at(volume, "PluginID").text() != at(pair.live, "PluginID").text() ||
        at(volume, "HostPath").text() != at(pair.live, "HostPath").text())
      co_return Error(Code::kInvalid, "its plugin_id and host_path cannot change");
    slot(volume, "ID") = at(pair.live, "ID");
    slot(volume, "NodeID") = at(pair.live, "Node");
  } else if (!node_of(volume).empty()) {
    const Result<std::string> node = co_await node_by_name_or_id(session.context, node_of(volume));
    if (!node.ok())
      co_return Error(node.error().code(), node.error().message() + ". Join that node, or change node_id");
    slot(volume, "NodeID").set_text(*node);
  }
  co_return json_with("Volume", std::move(volume));
}

Step plan_host_volume(Session& session, Change& change) {
  if (change.wanted == nullptr) co_return Result<>();

  change.details.clear();
  for (const VolumePair& pair : pair_volumes(change.wanted, change.live)) {
    if (!is_absent(pair.live) && !node_of(pair.wanted).empty() && !pair.is_in_place())
      change.notes.push_back(
          std::format("it is on {}, not on {}: a folder moves no data", node_of(pair.live), node_of(pair.wanted)));

    const std::vector<std::string> details = pair.details();
    if (details.empty()) continue;
    STEPPE_CO_TRY_VOID(co_await host_volume_request(session, pair));
    change.details.insert(change.details.end(), details.begin(), details.end());
  }

  if (change.live != nullptr) change.action = change.details.empty() ? Action::kNone : Action::kUpdate;
  co_return Result<>();
}

Step apply_host_volume(Session& session, const Change& change) {
  for (const VolumePair& pair : pair_volumes(change.wanted, change.live)) {
    if (pair.details().empty()) continue;
    STEPPE_CO_TRY(Json request, co_await host_volume_request(session, pair));
    STEPPE_CO_TRY_VOID(co_await put_json(session, host_volume_route(pair.wanted), std::move(request)));
  }
  co_return Result<>();
}

io::Task<Result<std::string>> pending_host_volume(Session& session, const Object& wanted) {
  STEPPE_CO_TRY(const Objects live, co_await fetch_host_volumes(session, wanted.space, wanted.name));
  for (const VolumePair& pair : pair_volumes(&wanted, live.empty() ? nullptr : live.data())) {
    if (is_absent(pair.live)) co_return "it does not exist";

    const std::string& state = at(pair.live, "State").text();
    if (state == "unavailable")
      co_return std::format("it is unavailable on {}: see {}", node_of(pair.live),
                            CommandLine("health").in(wanted.space).quoted());
    if (state != "ready") co_return std::format("it is {} on {}", state, node_of(pair.live));
  }
  co_return "";
}

}  // namespace

Kind host_volume_kind() {
  return {.name = "volume",
          .stage = Stage::kStorage,
          .in_nomad = true,
          .list = [](Session& session) { return fetch_host_volumes(session, "*", ""); },
          .read = read_host_volumes,
          .write = write_host_volumes,
          .plan = plan_host_volume,
          .apply = apply_host_volume,
          .pending = pending_host_volume,
          .find = [](Session& session, const Key& key) { return fetch_host_volumes(session, key.space, key.name); }};
}

}  // namespace steppe::cli::declared::kinds

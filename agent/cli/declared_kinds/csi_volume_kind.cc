// CSI volumes. One with an external_id is registered, so an exported one keeps its data. Others are created.
#include <algorithm>
#include <format>

#include "agent/cli/declared_kinds/api_kind.h"
#include "agent/cli/declared_kinds/volume_files.h"
#include "init/io/wait.h"

namespace steppe::cli::declared::kinds {
namespace {

constexpr Duration kPluginPatience = std::chrono::minutes(5);
constexpr Duration kPluginPoll = std::chrono::milliseconds(500);

Json csi_volume_of(const Json& row) {
  Json volume = row;
  slot(volume, "Type").set_text("csi");
  slot(volume, "ModifyIndex").Clear();  // Claims raise it.

  const std::vector<std::string> path{"csi", at(row, "Namespace").text(), at(row, "ID").text()};
  for (auto& [name, value] : *slot(volume, "Secrets").mutable_object()->mutable_fields()) value = secret_at(path, name);
  if (!items_at(row, "MountOptions.MountFlags").empty()) {
    Json& flags = slot(volume, "MountOptions.MountFlags");
    flags.Clear();
    *flags.mutable_list()->add_items() = secret_at(path, "mount_flags");
  }
  return volume;
}

std::string unshown_of_csi_volume(const Json&) {
  return "The secrets of CSI volumes, which the API does not show. Another cluster needs them added.";
}

Result<> validate_csi_volume(Json& volume) {
  if (at(volume, "PluginID").text().empty() || items_at(volume, "RequestedCapabilities").empty())
    return {Code::kInvalid, "a CSI volume needs a plugin_id and a capability block"};

  if (at(volume, "Name").text().empty()) slot(volume, "Name") = json_text(at(volume, "ID").text());
  return {};
}

void take_plugin_values(Json& wanted, const Json& live) {
  if (!at(wanted, "ExternalID").text().empty() && !entries_at(wanted, "Context").empty()) return;

  if (at(wanted, "ExternalID").text().empty()) slot(wanted, "ExternalID") = at(live, "ExternalID");
  for (const auto& [name, value] : entries_at(live, "Context"))
    slot(wanted, "Context").mutable_object()->mutable_fields()->insert({name, value});
}

Step check_csi_volume(Session&, Change& change) {
  if (change.action != Action::kUpdate) co_return Result<>();

  for (const char* member : {"PluginID", "ExternalID"}) {
    const std::string& wanted = at(declaration(change.wanted), member).text();
    if (!wanted.empty() && wanted != at(declaration(change.live), member).text())
      co_return Error(Code::kInvalid, "its plugin_id and external_id cannot change");
  }
  co_return Result<>();
}

// The plugin is a job, which the same `apply` may just have submitted.
Step await_plugin(Session& session, const Json& volume) {
  io::Loop& loop = session.context.loop();
  const std::string& name = at(volume, "PluginID").text();
  const MonoTime deadline = loop.now() + kPluginPatience;
  for (bool is_first = true; loop.now() < deadline; is_first = false) {
    STEPPE_CO_TRY(const Json plugin, co_await fetch_json(session, route_of("/v1/plugin/csi/{PluginID}", volume)));
    const bool needs_controller = at(plugin, "ControllerRequired").boolean() || at(volume, "ExternalID").text().empty();
    if (at(plugin, needs_controller ? "ControllersHealthy" : "NodesHealthy").integer() > 0) co_return Result<>();

    if (is_first) session.context.ui().line(printable("Waiting for the CSI plugin " + name));
    co_await session.context.await_news(kPluginPoll);
  }
  co_return Error(Code::kTimeout, std::format("the plugin {} is not healthy: see `steppe plugin status`. Without a "
                                              "controller, a volume needs an external_id",
                                              name));
}

Step send_csi_volume(Session& session, const Change&, Json volume) {
  STEPPE_CO_TRY_VOID(co_await await_plugin(session, volume));

  const bool creates = at(volume, "ExternalID").text().empty();
  const std::string route = route_of(
      creates ? "/v1/volume/csi/{ID}/create?namespace={Namespace}" : "/v1/volume/csi/{ID}?namespace={Namespace}",
      volume);
  Json request;
  slot(request, "KeepSecrets").set_boolean(true);
  *slot(request, "Volumes").mutable_list()->add_items() = std::move(volume);
  STEPPE_CO_TRY_VOID(co_await put_json(session, route, std::move(request)));
  co_return Result<>();
}

constexpr ApiKind kCsiVolume{
    .name = "CSI volume",
    .stage = Stage::kLast,
    .in_nomad = true,
    .file = {csi_volume_keys, [](Folder& folder) { return read_volume_files(folder, "csi"); }, write_volume_file},
    .named_by = "ID",
    .space_in = "Namespace",
    .list = "/v1/volumes?type=csi&namespace=*",
    .detail = "/v1/volume/csi/{ID}?namespace={Namespace}",
    .put = "/v1/volume/csi/{ID}?namespace={Namespace}",
    .declaration_of = csi_volume_of,
    .left_out = unshown_of_csi_volume,
    .validate = validate_csi_volume,
    .align = take_plugin_values,
    .check = check_csi_volume,
    .send = send_csi_volume,
};

}  // namespace

Kind csi_volume_kind() { return kind_of<kCsiVolume>(); }

}  // namespace steppe::cli::declared::kinds

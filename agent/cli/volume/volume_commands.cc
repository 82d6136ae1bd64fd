// `volume` and `plugin`: storage that outlives allocations.
#include <algorithm>
#include <format>

#include "agent/cli/core/name_columns.h"
#include "agent/cli/core/node_lookup.h"
#include "agent/cli/core/show.h"
#include "agent/cli/volume/all_volumes.h"
#include "agent/cli/volume/commands.h"
#include "agent/model/advice/command_line.h"
#include "agent/schema/conditions.pb.h"
#include "init/base/text.h"

namespace steppe::cli {

namespace {

constexpr std::string_view kHostVolumes = "[*HostVolumeStub", kCsiVolumes = "[*CSIVolumeListStub";

gotemplate::List by_id(const gotemplate::Value& answer) {
  gotemplate::List items = answer.list() == nullptr ? gotemplate::List() : *answer.list();
  std::ranges::sort(items, {}, [](const gotemplate::Value& one) { return text_in(one, "ID"); });
  return items;
}

std::vector<Row> host_rows(const gotemplate::List& volumes, bool verbose) {
  std::vector<Row> rows{{"ID", "Name", "Namespace", "Plugin ID", "Node ID", "Node Pool", "State"}};
  for (const gotemplate::Value& one : volumes) {
    rows.push_back({short_id(text_in(one, "ID"), verbose), text_in(one, "Name"), text_in(one, "Namespace"),
                    text_in(one, "PluginID"), short_id(text_in(one, "NodeID"), verbose), text_in(one, "NodePool"),
                    text_in(one, "State")});
  }
  return rows;
}

std::string csi_table(const gotemplate::List& volumes) {
  std::vector<Row> rows{{"ID", "Name", "Namespace", "Plugin ID", "Schedulable", "Access Mode"}};
  for (const gotemplate::Value& one : volumes) {
    rows.push_back({text_in(one, "ID"), text_in(one, "Name"), text_in(one, "Namespace"), text_in(one, "PluginID"),
                    show_flag(flag_in(one, "Schedulable")), text_in(one, "AccessMode")});
  }
  return table(rows);
}

struct VolumeKind {
  std::string_view name;   // of -type
  std::string_view title;  // above the list
  std::string_view many;
  std::string_view type;
};
constexpr VolumeKind kKinds[] = {{"host", "Dynamic Host Volumes", "host volumes", kHostVolumes},
                                 {"csi", "Container Storage Interface", "CSI volumes", kCsiVolumes}};

io::Task<Result<gotemplate::Value>> query_volumes(Context& context, const Flags& flags, const VolumeKind& kind,
                                                  std::string prefix) {
  http::Query query;
  query.add("type", std::string(kind.name));
  if (!prefix.empty()) query.add("prefix", prefix);
  if (kind.name == "host" && !flags.text("node").empty()) {
    STEPPE_CO_TRY(std::string node, co_await node_by_name_or_id(context, flags.text("node")));
    query.add("node_id", std::move(node));
  }
  if (kind.name == "host" && flags.given("node-pool")) query.add("node_pool", flags.text("node-pool"));
  co_return co_await get_data(context, "/v1/volumes", std::move(query), kind.type);
}

io::Task<int> list_volumes(Context& context, const Flags& flags, const VolumeKind& kind) {
  if (!flags.on("json")) context.ui().line(context.ui().bold(kind.title));
  const Result<gotemplate::Value> found = co_await query_volumes(context, flags, kind, "");
  if (!found.ok()) co_return fail(context, std::format("querying {}", kind.many), found.error());
  const gotemplate::List volumes = by_id(*found);
  if (volumes.empty()) {
    context.ui().error(kind.name == "host" ? "No dynamic host volumes" : "No CSI volumes");
    co_return 0;
  }
  if (flags.on("json")) co_return print_value(context, volumes);
  if (kind.name != "host") {
    context.ui().line(csi_table(volumes));
    co_return 0;
  }

  std::vector<Row> rows = host_rows(volumes, flags.on("verbose"));
  if (context.command() == "volume list" || shows_names_after_state(context))
    co_await add_node_names(context, volumes, rows);
  context.ui().line(table(rows));
  co_return 0;
}

// Those whose ids begin so; of several the one that is named.
io::Task<Result<gotemplate::List>> find_volumes(Context& context, const Flags& flags, const VolumeKind& kind,
                                                std::string prefix) {
  STEPPE_CO_TRY(const gotemplate::Value found, co_await query_volumes(context, flags, kind, prefix));
  gotemplate::List volumes = by_id(found);
  const auto named = [&](const gotemplate::Value& one) {
    return text_in(one, "ID") == prefix || text_in(one, "Name") == prefix;
  };
  if (std::ranges::count_if(volumes, named) == 1) co_return gotemplate::List{*std::ranges::find_if(volumes, named)};
  co_return volumes;
}

std::string allocs_of(const gotemplate::Value& volume, const Context& context, bool verbose) {
  const int64_t now_ns = context.now_ns();
  const gotemplate::List& allocs = list_in(volume, "Allocations");
  if (allocs.empty()) return "No allocations placed";
  std::vector<Row> rows{{"ID", "Node ID", "Task Group", "Version", "Desired", "Status", "Created", "Modified"}};
  if (shows_names(context)) rows[0].insert(rows[0].end(), {"Job ID", "Node Name"});
  for (const gotemplate::Value& one : allocs) {
    rows.push_back(
        {short_id(text_in(one, "ID"), verbose), short_id(text_in(one, "NodeID"), verbose), text_in(one, "TaskGroup"),
         std::to_string(number_in(one, "JobVersion")), text_in(one, "DesiredStatus"), text_in(one, "ClientStatus"),
         age(number_in(one, "CreateTime"), now_ns, verbose), age(number_in(one, "ModifyTime"), now_ns, verbose)});
    if (shows_names(context)) rows.back().insert(rows.back().end(), {text_in(one, "JobID"), text_in(one, "NodeName")});
  }
  return table(rows);
}

std::string mount_options(const gotemplate::Value& options) {
  std::string out = text_in(options, "FSType");
  if (!out.empty()) out = "fs_type: " + out;
  if (!list_in(options, "MountFlags").empty()) out += " flags: " + joined_in(options, "MountFlags", ", ");
  return out;
}

std::string capacity(const gotemplate::Value& volume, std::string_view name) {
  return size_text(static_cast<uint64_t>(std::max<int64_t>(0, number_in(volume, name))));
}

std::vector<Row> basics_of(const gotemplate::Value& volume, const VolumeKind& kind) {
  const auto text = [&](std::string_view name) { return text_in(volume, name); };
  const auto number = [&](std::string_view name) { return std::to_string(number_in(volume, name)); };
  std::vector<Row> rows{{"ID", text("ID")}, {"Name", text("Name")}, {"Namespace", text("Namespace")}};
  if (kind.name == "host") {
    rows.insert(rows.end(), {{"Plugin ID", text("PluginID")},
                             {"Node ID", text("NodeID")},
                             {"Node Pool", text("NodePool")},
                             {"Capacity", capacity(volume, "CapacityBytes")},
                             {"State", text("State")},
                             {"Host Path", text("HostPath")}});
    return rows;
  }
  rows.insert(rows.end(), {{"External ID", text("ExternalID")},
                           {"Plugin ID", text("PluginID")},
                           {"Provider", text("Provider")},
                           {"Version", text("ProviderVersion")},
                           {"Capacity", capacity(volume, "Capacity")},
                           {"Schedulable", show_flag(flag_in(volume, "Schedulable"))},
                           {"Controllers Healthy", number("ControllersHealthy")},
                           {"Controllers Expected", number("ControllersExpected")},
                           {"Nodes Healthy", number("NodesHealthy")},
                           {"Nodes Expected", number("NodesExpected")},
                           {"Access Mode", text("AccessMode")},
                           {"Attachment Mode", text("AttachmentMode")},
                           {"Mount Options", mount_options(field(volume, "MountOptions"))}});
  return rows;
}

// Of claims whose allocations are over, or on a silent node. Nomad's type of a volume has no claims.
io::Task<std::string> waiting_claims(Context& context, std::string path, bool verbose) {
  const Result<gotemplate::Value> volume = co_await get_data(context, path, {}, "");
  std::string out;
  if (!volume.ok()) co_return out;
  for (const gotemplate::Value& claim : list_in(*volume, "Claims")) {
    if (!text_in(claim, "Waiting").empty())
      out += std::format("\n{}: {}", short_id(text_in(claim, "AllocID"), verbose), text_in(claim, "Waiting"));
  }
  co_return out.empty() ? out : "\n\n" + context.ui().bold("Claims Not Released Yet") + out;
}

// The row is left out if the node does not answer, or the token may not ask it.
io::Task<void> add_volume_use(Context& context, const gotemplate::Value& volume, std::vector<Row>& rows) {
  http::Query query;
  query.add("node_id", text_in(volume, "NodeID"));
  schema::VolumeUsageReply reply;
  if (!(co_await context.get_into("/v1/client/volumes/usage", std::move(query), &reply)).ok()) co_return;

  for (const schema::VolumeUsage& one : reply.volumes()) {
    if (one.path() == text_in(volume, "HostPath") && one.name().ends_with(text_in(volume, "Name")) &&
        one.namespace_().empty() && one.error().empty())
      rows.push_back({"Used", (one.partial() ? "over " : "") + size_text(one.used_bytes())});
  }
}

io::Task<int> show_volume(Context& context, const Flags& flags, const VolumeKind& kind, std::string id) {
  const std::string path = std::format("/v1/volume/{}/{}", kind.name, http::percent_encode(id));
  const Result<gotemplate::Value> volume =
      co_await get_data(context, path, {}, kind.name == "host" ? "HostVolume" : "CSIVolume");
  if (!volume.ok()) co_return fail(context, std::format("querying {} volume", kind.name), volume.error());
  if (flags.on("json")) co_return print_value(context, *volume);

  std::vector<Row> basics = basics_of(*volume, kind);
  if (kind.name == "host" && text_in(*volume, "State") != "unavailable")
    co_await add_volume_use(context, *volume, basics);
  std::string out = key_values(basics);
  if (!flags.on("short")) {
    std::vector<Row> rows{{"Access Mode", "Attachment Mode"}};
    for (const gotemplate::Value& one : list_in(*volume, "RequestedCapabilities"))
      rows.push_back({text_in(one, "AccessMode"), text_in(one, "AttachmentMode")});
    out += "\n\n" + context.ui().bold("Capabilities") + "\n" + table(rows) + "\n\n" + context.ui().bold("Allocations") +
           "\n" + allocs_of(*volume, context, flags.on("verbose"));
  }
  if (kind.name == "csi") out += co_await waiting_claims(context, path, flags.on("verbose"));
  context.ui().line(out);
  co_return 0;
}

// Returns the ids of the volumes that the words name, or fails for the first that does not exist.
io::Task<Result<std::vector<std::string>>> volumes_to_delete(Context& context, const Flags& flags, std::string type) {
  std::vector<std::string> ids;
  for (std::string id : flags.words()) {
    if (type == "host") {
      STEPPE_CO_TRY(id, co_await host_volume_id(context, id));
    }
    if (!std::ranges::contains(ids, id)) ids.push_back(std::move(id));
  }
  if (ids.size() == 1) co_return ids;

  // A token may be allowed to delete a volume and not to read it, so only "not found" counts.
  for (const std::string& id : ids) {
    const auto found = co_await context.get(std::format("/v1/volume/{}/{}", type, http::percent_encode(id)), {});
    if (!found.ok() && found.error().code() == Code::kNotFound)
      co_return Error(Code::kNotFound,
                      std::format(R"(no volume of -type {} is named "{}"; none was deleted)", type, id));
  }
  co_return ids;
}

}  // namespace

io::Task<int> volume_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const std::string wanted = flags.text("type");
  if (flags.on("all") || wanted == "named" || wanted == "static") co_return co_await list_all_volumes(context, flags);

  if (!flags.on("json")) {
    const int code = co_await volume_status(context, flags);
    if (code == 0 && wanted.empty() && shows_names(context))
      context.ui().warn("\n" + CommandLine("volume list -all").quoted() + " also shows named and static volumes.");
    co_return code;
  }

  if (!wanted.empty() && !std::ranges::contains(kKinds, wanted, &VolumeKind::name))
    co_return usage(context, std::format("No such volume type \"{}\"", wanted));

  // One array for both kinds, where `volume status` prints one for each kind that has volumes.
  gotemplate::List all;
  for (const VolumeKind& kind : kKinds) {
    if (!wanted.empty() && wanted != kind.name) continue;
    const Result<gotemplate::Value> found = co_await query_volumes(context, flags, kind, "");
    if (!found.ok()) co_return fail(context, std::format("querying {}", kind.many), found.error());
    for (const gotemplate::Value& one : by_id(*found)) all.push_back(one);
  }
  co_return print_value(context, all);
}

io::Task<int> volume_status(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, "This command takes either no arguments or one: <id>");
  const std::string wanted = flags.text("type");
  if (!wanted.empty() && std::ranges::find(kKinds, wanted, &VolumeKind::name) == std::end(kKinds))
    co_return usage(context, std::format("No such volume type \"{}\"", wanted));
  int worst = 0;
  bool first = true;
  for (const VolumeKind& kind : kKinds) {
    if (!wanted.empty() && wanted != kind.name) continue;
    if (flags.words().empty()) {
      if (!first) context.ui().line();
      first = false;
      worst = std::max(worst, co_await list_volumes(context, flags, kind));
      continue;
    }
    const Result<gotemplate::List> found = co_await find_volumes(context, flags, kind, flags.words()[0]);
    if (!found.ok()) co_return fail(context, std::format("listing {}", kind.many), found.error());
    if (found->size() == 1) co_return co_await show_volume(context, flags, kind, text_in(found->front(), "ID"));
    if (found->size() > 1) {
      co_return usage(context, std::format("Prefix matched multiple {}\n\n{}", kind.many,
                                           kind.name == "host" ? table(host_rows(*found, flags.on("verbose")))
                                                               : csi_table(*found)));
    }
  }
  if (flags.words().empty()) co_return worst;
  co_return usage(context,
                  std::format("Error listing volumes: no volumes with prefix or ID \"{}\" found", flags.words()[0]));
}

namespace {

constexpr std::string_view kExampleCsi = R"hcl(# A volume of a storage plugin, which has to run as a job first.
id        = "database"
name      = "database"
type      = "csi"
plugin_id = "plugin_id"

# Made at least as large, and never larger.
capacity_min = "10GiB"
capacity_max = "20GiB"

# How tasks may use it; one block a way.
capability {
  access_mode     = "single-node-writer"
  attachment_mode = "file-system"
}

# What the plugin needs to know.
parameters {
  skuname = "Premium_LRS"
}
)hcl";

constexpr std::string_view kExampleHost = R"hcl(# A directory of one node, made when the volume is.
name      = "database"
type      = "host"
plugin_id = "mkdir"

# Reserved on the node's disk, and the volume holds no more. Without a capacity it is a plain directory.
capacity_min = "1GiB"

capability {
  access_mode     = "single-node-writer"
  attachment_mode = "file-system"
}
)hcl";

}  // namespace

io::Task<int> volume_init(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, "This command takes no arguments or one: <filename>");
  const std::string type = flags.text("type", "csi");
  if (type != "csi" && type != "host") co_return usage(context, std::format("No such volume type \"{}\"", type));
  co_return write_example(context, flags, flags.words().empty() ? "volume.hcl" : flags.words()[0],
                          type == "csi" ? kExampleCsi : kExampleHost, "volume");
}

io::Task<int> volume_delete(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, "This command takes at least one argument: <vol id>");
  const std::string type = flags.text("type", "csi");
  if (type != "csi" && type != "host") co_return usage(context, std::format("No such volume type \"{}\"", type));
  send_csi_secrets(context, flags);

  const Result<std::vector<std::string>> ids = co_await volumes_to_delete(context, flags, type);
  if (!ids.ok()) co_return fail(context, "deleting volume", ids.error());

  for (const std::string& id : *ids) {
    const std::string path =
        std::format("/v1/volume/{}/{}{}", type, http::percent_encode(id), type == "csi" ? "/delete" : "");
    http::Query query;
    if (type == "host" && flags.on("force")) query.add("force", "true");
    const Result<http::Response> done = co_await context.request("DELETE", path, std::move(query));
    if (!done.ok() && !flags.given("type") && (co_await host_volume_id(context, id)).ok())
      co_return usage(context, std::format("\"{}\" is a host volume: add -type host to delete it", id));
    if (!done.ok()) co_return fail(context, "deleting volume", done.error());
    context.ui().line(std::format("Successfully deleted volume \"{}\"!", id));
  }
  co_return 0;
}

io::Task<int> plugin_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  if (!flags.on("json")) co_return co_await plugin_status(context, flags);

  http::Query query;
  query.add("type", "csi");
  co_return co_await print_api(context, "querying CSI plugins", "/v1/plugins", std::move(query), "[*CSIPluginListStub");
}

io::Task<int> plugin_status(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, "This command takes either no arguments or one: <plugin>");
  const std::string type = lower(flags.text("type"));
  if (!type.empty() && type != "csi") co_return usage(context, "Unsupported plugin type: " + type);
  http::Query query;
  query.add("type", "csi");
  if (!flags.words().empty()) query.add("prefix", flags.words()[0]);
  const bool all = flags.words().empty();
  if (all) context.ui().line(context.ui().bold("Container Storage Interface"));
  const Result<gotemplate::Value> found =
      co_await get_data(context, "/v1/plugins", std::move(query), "[*CSIPluginListStub");
  if (!found.ok()) co_return fail(context, "querying CSI plugins", found.error());
  const gotemplate::List plugins = by_id(*found);
  if (all && plugins.empty()) {
    context.ui().error("No CSI plugins");
    co_return 0;
  }
  if (plugins.empty())
    co_return usage(context,
                    std::format("Error listing plugins: no plugins with prefix or ID \"{}\" found", flags.words()[0]));
  const auto exact = std::ranges::find_if(
      plugins, [&](const gotemplate::Value& one) { return !all && text_in(one, "ID") == flags.words()[0]; });
  if (all || (plugins.size() > 1 && exact == plugins.end())) {
    if (flags.on("json")) co_return print_value(context, plugins);
    std::vector<Row> rows{{"ID", "Provider", "Controllers Healthy/Expected", "Nodes Healthy/Expected"}};
    for (const gotemplate::Value& one : plugins) {
      const auto pair = [&](std::string_view what) {
        return std::format("{}/{}", number_in(one, std::string(what) + "Healthy"),
                           number_in(one, std::string(what) + "Expected"));
      };
      rows.push_back({text_in(one, "ID"), text_in(one, "Provider"), pair("Controllers"), pair("Nodes")});
    }
    if (!all) co_return usage(context, "Prefix matched multiple plugins\n\n" + table(rows));
    context.ui().line(table(rows));
    co_return 0;
  }
  const std::string id = text_in(exact == plugins.end() ? plugins.front() : *exact, "ID");
  const Result<gotemplate::Value> plugin =
      co_await get_data(context, "/v1/plugin/csi/" + http::percent_encode(id), {}, "CSIPlugin");
  if (!plugin.ok()) co_return fail(context, "querying plugin", plugin.error());
  if (flags.on("json")) co_return print_value(context, *plugin);
  std::vector<Row> rows{
      {"ID", id}, {"Provider", text_in(*plugin, "Provider")}, {"Version", text_in(*plugin, "Version")}};
  for (const auto& [title, name] : {std::pair{"Controllers Healthy", "ControllersHealthy"},
                                    {"Controllers Expected", "ControllersExpected"},
                                    {"Nodes Healthy", "NodesHealthy"},
                                    {"Nodes Expected", "NodesExpected"}}) {
    rows.push_back({title, std::to_string(number_in(*plugin, name))});
  }
  std::string out = key_values(rows);
  if (!flags.on("short")) {
    out += "\n\n" + context.ui().bold("Allocations") + "\n" + allocs_of(*plugin, context, flags.on("verbose"));
  }
  context.ui().line(out);
  co_return 0;
}

}  // namespace steppe::cli

// The commands that make, change and remove volumes, their claims and their snapshots.
#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/core/node_lookup.h"
#include "agent/cli/core/show.h"
#include "agent/cli/volume/commands.h"
#include "agent/cli/volume/volume_spec.h"
#include "init/base/ids.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr Duration kReadyPatience = std::chrono::minutes(1);

Result<> read_pairs(const Flags& flags, std::string_view flag, google::protobuf::Map<std::string, std::string>& into) {
  for (const std::string& pair : flags.list(flag)) {
    const size_t equals = pair.find('=');
    if (equals == std::string::npos) return {Code::kInvalid, std::format("-{} takes key=value", flag)};
    into[pair.substr(0, equals)] = pair.substr(equals + 1);
  }
  return {};
}

io::Task<int> await_ready(Context& context, schema::HostVolume volume, bool verbose) {
  const std::string path = "/v1/volume/host/" + volume.id();
  for (const MonoTime end = context.loop().now() + kReadyPatience; volume.state() != "ready";) {
    if (context.loop().now() > end)
      co_return usage(context, std::format("The volume is still {}: see the log of its node's agent", volume.state()));
    http::Query query = in_space(volume.namespace_());
    query.add("index", std::to_string(volume.modify_index()));
    query.add("wait", "5s");
    const Result<> read = co_await context.get_into(path, std::move(query), &volume);
    if (!read.ok()) co_return fail(context, "querying host volume", read.error());
  }
  context.ui().line(std::format("Host volume \"{}\" is ready on node {} at {}", short_id(volume.id(), verbose),
                                short_id(volume.node_id(), verbose), volume.host_path()));
  co_return 0;
}

io::Task<int> put_host_volume(Context& context, const Flags& flags, schema::HostVolume volume, bool creates) {
  if (flags.given("id")) {
    const Result<std::string> id = co_await host_volume_id(context, flags.text("id"));
    if (!id.ok()) co_return fail(context, "finding the volume", id.error());
    volume.set_id(*id);
  }
  if (!volume.node_id().empty()) {
    const Result<std::string> node = co_await node_by_name_or_id(context, volume.node_id());
    if (node.ok()) volume.set_node_id(*node);
  }

  schema::HostVolumeRequest request;
  *request.mutable_volume() = std::move(volume);
  schema::HostVolumeReply reply;
  const Result<> done =
      co_await context.put_into(creates ? "/v1/volume/host/create" : "/v1/volume/host/register", {}, request, &reply);
  if (!done.ok()) co_return fail(context, creates ? "creating volume" : "registering volume", done.error());
  context.ui().line(std::format("{} host volume {} with ID {}", creates ? "Created" : "Registered",
                                reply.volume().name(), reply.volume().id()));
  if (!creates || flags.on("detach")) co_return 0;
  co_return co_await await_ready(context, reply.volume(), flags.on("verbose"));
}

io::Task<int> put_volume(Context& context, const Flags& flags, bool creates) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <input>");
  const Result<std::string> text = read_input_file(flags.words()[0], Bytes::mib(1), Input::kText);
  if (!text.ok()) co_return fail(context, "reading the volume's file", text.error());
  const Result<VolumeSpec> spec = parse_volume_spec(flags.words()[0], *text);
  if (!spec.ok()) co_return fail(context, "decoding the volume definition", spec.error());
  if (creates && spec->host.capacity_bytes() != 0)
    co_return usage(context,
                    "`capacity` describes a volume that is registered. To limit a new one, write capacity_min");
  if (spec->is_host) co_return co_await put_host_volume(context, flags, spec->host, creates);
  if (flags.given("id")) co_return misused(context, "-id is for host volumes: a CSI volume's file has its id");
  if (spec->csi.id().empty()) co_return usage(context, "A CSI volume needs an id");
  schema::CSIVolumeRequest request;
  *request.add_volumes() = spec->csi;
  schema::CSIVolumeReply reply;
  const std::string path =
      std::format("/v1/volume/csi/{}{}", http::percent_encode(spec->csi.id()), creates ? "/create" : "");
  const Result<> done = co_await context.put_into(path, {}, request, &reply);
  if (!done.ok()) co_return fail(context, creates ? "creating volume" : "registering volume", done.error());
  if (!creates) context.ui().line(std::format("Volume \"{}\" registered", spec->csi.id()));
  for (const schema::CSIVolume& made : reply.volumes()) {
    if (creates) context.ui().line(std::format("Created external volume {} with ID {}", made.external_id(), made.id()));
  }
  co_return 0;
}

std::string snapshot_table(const schema::CSISnapshotReply& reply, bool verbose) {
  std::vector<Row> rows{{"Snapshot ID", "Volume ID", "Size", "Create Time", "Ready?"}};
  for (const schema::CSISnapshot& one : reply.snapshots()) {
    // Ids are whole: they are the plugin's, and no prefix finds them.
    rows.push_back(
        {one.id(), verbose || one.source_volume_id().empty() ? one.external_source_volume_id() : one.source_volume_id(),
         size_text(static_cast<uint64_t>(std::max<int64_t>(0, one.size_bytes()))),
         format_rfc3339({std::clamp<int64_t>(one.create_time(), 0, INT64_MAX / 1'000'000'000) * 1'000'000'000}),
         show_flag(one.is_ready())});
  }
  return table(rows);
}

}  // namespace

void send_csi_secrets(Context& context, const Flags& flags) {
  if (flags.given("secret")) context.add_header("X-Nomad-CSI-Secrets", join(flags.list("secret"), ","));
}

io::Task<Result<std::string>> host_volume_id(Context& context, std::string prefix) {
  if (Uuid::parse(prefix).ok()) co_return prefix;
  http::Query query;
  query.add("type", "host");
  query.add("prefix", prefix);
  STEPPE_CO_TRY(const gotemplate::Value found,
                co_await get_data(context, "/v1/volumes", std::move(query), "[*HostVolumeStub"));
  std::vector<std::string> ids;
  for (const gotemplate::Value& one : found.list() == nullptr ? gotemplate::List() : *found.list()) {
    if (!prefix.empty() && (text_in(one, "Name") == prefix || text_in(one, "ID").starts_with(prefix)))
      ids.push_back(text_in(one, "ID"));
  }
  if (ids.size() == 1) co_return ids.front();
  if (ids.empty())
    co_return Error(Code::kNotFound, std::format("no host volume has the name or ID prefix \"{}\"", prefix));
  co_return Error(Code::kInvalid, std::format("\"{}\" matches several volumes: {}", prefix, join(ids, ", ")));
}

io::Task<int> volume_create(Context& context, const Flags& flags) { return put_volume(context, flags, true); }
io::Task<int> volume_register(Context& context, const Flags& flags) { return put_volume(context, flags, false); }

io::Task<int> volume_deregister(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <id>");
  http::Query query;
  if (flags.on("force")) {
    const Result<bool> sure = co_await confirm(context, "The volume may still be attached to a node. Deregister it?");
    if (!sure.ok() || !*sure) co_return usage(context, "The volume was not deregistered");
    query.add("force", "true");
  }
  const auto done =
      co_await context.request("DELETE", "/v1/volume/csi/" + http::percent_encode(flags.words()[0]), std::move(query));
  if (!done.ok()) co_return fail(context, "deregistering volume", done.error());
  context.ui().line(std::format("Successfully deregistered volume \"{}\"!", flags.words()[0]));
  co_return 0;
}

io::Task<int> volume_detach(Context& context, const Flags& flags) {
  if (flags.words().size() != 2) co_return misused(context, "This command takes two arguments: <vol id> <node id>");
  const Result<std::string> node = co_await find_node(context, flags.words()[1]);
  http::Query query;
  query.add("node", node.value_or(flags.words()[1]));  // it may have been purged
  if (flags.on("force")) query.add("force", "true");
  const std::string path = std::format("/v1/volume/csi/{}/detach", http::percent_encode(flags.words()[0]));
  const auto done = co_await context.request("DELETE", path, std::move(query));
  co_return done.ok() ? 0 : fail(context, "detaching volume", done.error());
}

io::Task<int> volume_claim_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  http::Query query;
  for (const auto& [flag, parameter] :
       {std::pair{"job", "job_id"}, {"group", "task_group"}, {"volume-name", "volume_name"}}) {
    if (flags.given(flag)) query.add(parameter, flags.text(flag));
  }
  if (flags.on("json"))
    co_return co_await print_api(context, "querying claims", "/v1/volumes/claims", std::move(query), "");
  schema::StickyClaimListReply found;
  const Result<> read = co_await context.get_into("/v1/volumes/claims", std::move(query), &found, "Claims");
  if (!read.ok()) co_return fail(context, "querying claims", read.error());
  std::vector<Row> rows{{"ID", "Namespace", "Job ID", "Volume ID", "Volume Name", "Allocation"}};
  for (const schema::StickyClaim& one : found.claims()) {
    rows.push_back({short_id(one.id(), flags.on("verbose")), one.namespace_(), one.job_id(),
                    short_id(one.volume_id(), flags.on("verbose")), one.volume_name(), one.alloc_name()});
  }
  context.ui().line(rows.size() == 1 ? "No claims found" : table(rows));
  co_return 0;
}

io::Task<int> volume_claim_delete(Context& context, const Flags& flags) {
  if (flags.words().size() != 1 || flags.words()[0].empty())
    co_return misused(context, "This command takes one argument: <claim_id>");
  http::Query query;
  query.add("prefix", flags.words()[0]);
  schema::StickyClaimListReply found;
  const Result<> read = co_await context.get_into("/v1/volumes/claims", std::move(query), &found, "Claims");
  if (!read.ok()) co_return fail(context, "querying claims", read.error());
  if (found.claims_size() != 1)
    co_return usage(context, std::format("{} claims have the prefix \"{}\"", found.claims_size(), flags.words()[0]));
  const schema::StickyClaim& claim = found.claims(0);
  if (!flags.on("y")) {
    const Result<bool> sure = co_await confirm(
        context, std::format("{} may then be placed on another volume, without its data. Delete the claim?",
                             claim.alloc_name()));
    if (!sure.ok() || !*sure) co_return usage(context, "The claim was not deleted");
  }
  const auto done = co_await context.request("DELETE", "/v1/volumes/claim/" + claim.id(), in_space(claim.namespace_()));
  if (!done.ok()) co_return fail(context, "deleting claim", done.error());
  context.ui().line(std::format("Task group host volume claim {} successfully deleted", claim.id()));
  co_return 0;
}

io::Task<int> volume_snapshot_create(Context& context, const Flags& flags) {
  if (flags.words().empty() || flags.words().size() > 2)
    co_return misused(context, "This command takes one or two arguments: <vol id> [snapshot name]");
  schema::CSISnapshotRequest request;
  schema::CSISnapshot& wanted = *request.add_snapshots();
  wanted.set_source_volume_id(flags.words()[0]);
  if (flags.words().size() == 2) wanted.set_name(flags.words()[1]);
  Result<> done = read_pairs(flags, "secret", *wanted.mutable_secrets());
  if (done.ok()) done = read_pairs(flags, "parameter", *wanted.mutable_parameters());
  schema::CSISnapshotReply reply;
  if (done.ok()) done = co_await context.put_into("/v1/volumes/snapshot", {}, request, &reply);
  if (!done.ok()) co_return fail(context, "snapshotting volume", done.error());
  context.ui().line(snapshot_table(reply, flags.on("verbose")));
  co_return 0;
}

io::Task<int> volume_snapshot_list(Context& context, const Flags& flags) {
  if (!flags.words().empty() || !flags.given("plugin"))
    co_return misused(context, "This command takes -plugin, and no arguments");
  send_csi_secrets(context, flags);
  http::Query query;
  for (const auto& [flag, parameter] :
       {std::pair{"plugin", "plugin_id"}, {"per-page", "per_page"}, {"page-token", "next_token"}}) {
    if (flags.given(flag)) query.add(parameter, flags.text(flag));
  }
  schema::CSISnapshotReply reply;
  const Result<> read = co_await context.get_into("/v1/volumes/snapshot", std::move(query), &reply);
  if (!read.ok()) co_return fail(context, "querying snapshots", read.error());
  if (flags.on("json")) co_return print_json(context, reply);
  context.ui().line(reply.snapshots().empty() ? "No snapshots" : snapshot_table(reply, flags.on("verbose")));
  tell_next_page(context);
  co_return 0;
}

io::Task<int> volume_snapshot_delete(Context& context, const Flags& flags) {
  if (flags.words().size() != 2)
    co_return misused(context, "This command takes two arguments: <plugin id> <snapshot id>");
  send_csi_secrets(context, flags);
  http::Query query;
  query.add("plugin_id", flags.words()[0]);
  query.add("snapshot_id", flags.words()[1]);
  const auto done = co_await context.request("DELETE", "/v1/volumes/snapshot", std::move(query));
  co_return done.ok() ? 0 : fail(context, "deleting snapshot", done.error());
}

}  // namespace steppe::cli

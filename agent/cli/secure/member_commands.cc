#include <algorithm>
#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/secure/commands.h"
#include "agent/cli/secure/renamings.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "init/base/text.h"
#include "init/io/wait.h"
#include "init/machine/join_token.h"

namespace steppe::cli {
namespace {

constexpr Duration kMemberChangePatience = std::chrono::seconds(20);
constexpr Duration kMemberChangePause = std::chrono::milliseconds(300);

struct NamedMember {
  schema::ClusterMember member;
  size_t other_servers = 0;
};

io::Task<Result<NamedMember>> look_up_member(Context& context, std::string word) {
  schema::ClusterMemberListReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/cluster/members", {}, &reply, "Members"));

  NamedMember found;
  size_t matches = 0;
  for (const schema::ClusterMember& member : reply.members()) {
    if (member.id() == word || member.name() == word) {
      found.member = member;
      ++matches;
    } else if (member.role() == machine::kServerRole) {
      ++found.other_servers;
    }
  }

  if (matches == 1) co_return found;
  co_return Error(Code::kNotFound,
                  std::format("{} the name or ID \"{}\": see `{} cluster member list`",
                              matches == 0 ? "no member has" : "several members have", word, context.program()));
}

// A leader that is itself concerned hands over first, and the request is then repeated. An empty `body` removes.
Step send_member_change(Context& context, std::string id, std::string body) {
  const MonoTime limit = context.loop().now() + kMemberChangePatience;
  while (true) {
    STEPPE_CO_TRY(const http::Response response,
                  co_await context.exchange(body.empty() ? "DELETE" : "PUT", "/v1/cluster/member/" + id, {}, body));
    if (response.status == 200) co_return Result<>();
    if (response.status != 500 || context.loop().now() >= limit)
      co_return Error(Code::kInvalid, std::string(trim(response.body)));

    STEPPE_CO_TRY_VOID(co_await io::sleep_for(context.loop(), kMemberChangePause, {}));
  }
}

void warn_of_server_pair(Context& context, size_t servers) {
  if (servers == 2)
    context.ui().warn("The cluster now has two servers, and stops if either of them fails. Add a third.");
}

io::Task<void> advise_after_server(Context& context, const NamedMember& former) {
  if (former.member.role() != machine::kServerRole) co_return;

  context.ui().line(std::format(
      "It had the authority's key. If you do not trust it, run `{0} cluster ca rotate` and `{0} cluster ca retire`.",
      context.program()));
  if (former.other_servers != 2) co_return;

  // After a restore or a recovery, the lost servers are still members, but no longer part of the quorum.
  schema::RaftConfigurationReply quorum;
  http::Query query;
  query.add("stale", "true");
  const Result<> read = co_await context.get_into("/v1/operator/raft/configuration", std::move(query), &quorum);
  if (!read.ok() || quorum.servers_size() > 1) warn_of_server_pair(context, former.other_servers);
}

io::Task<Result<NamedMember>> assign_member_role(Context& context, std::string word, std::string role) {
  STEPPE_CO_TRY(NamedMember found, co_await look_up_member(context, word));
  schema::MemberUpdateRequest request;
  request.set_role(role);
  STEPPE_CO_TRY_VOID(co_await send_member_change(context, found.member.id(), schema::write_json(request)));

  context.ui().line(std::format("{} is a {} now. Its agent takes the role by itself, and its tasks keep running.",
                                found.member.name(), role));
  co_return found;
}

// Returns the variables below nomad/nodes/ that the token may list.
io::Task<schema::VariableListReply> list_node_variables(Context& context) {
  http::Query query;
  query.add("prefix", "nomad/nodes/");
  query.add("namespace", "*");
  schema::VariableListReply reply;
  (void)co_await context.get_into("/v1/vars", std::move(query), &reply, "Variables");
  co_return reply;
}

void warn_of_own_variables(Context& context, const schema::VariableListReply& all, const std::string& name,
                           const std::string& new_name) {
  const std::string folder = "nomad/nodes/" + name;
  for (const schema::Variable& variable : all.variables()) {
    if (name == new_name || !(variable.path() + '/').starts_with(folder + '/')) continue;
    context.ui().warn(
        printable(std::format("Warning: as {0}, the node cannot read {1}. Copy that variable to "
                              "nomad/nodes/{0}{2}, and delete it",
                              new_name, variable.path(), variable.path().substr(folder.size()))));
  }
}

}  // namespace

Step cluster_member_update(Context& context, const Flags& flags) {
  schema::MemberUpdateRequest request;
  request.set_name(flags.text("name"));
  request.set_node_pool(flags.text("node-pool"));
  for (const std::string& name : flags.list("allow-name")) request.add_allow_names(name);
  for (const std::string& name : flags.list("deny-name")) request.add_deny_names(name);
  if (request.ByteSizeLong() == 0) co_return Error(Code::kInvalid, "give -name, -node-pool, -allow-name or -deny-name");

  STEPPE_CO_TRY(const NamedMember found, co_await look_up_member(context, flags.words()[0]));
  STEPPE_CO_TRY_VOID(co_await send_member_change(context, found.member.id(), schema::write_json(request)));
  context.ui().line(std::format("{} is updated.", found.member.name()));
  if (request.name().empty()) co_return Result<>();

  const schema::VariableListReply variables = co_await list_node_variables(context);
  warn_of_own_variables(context, variables, found.member.name(), request.name());
  co_return Result<>();
}

Step cluster_member_rename(Context& context, const Flags& flags) {
  const std::string& path = flags.words()[0];
  STEPPE_CO_TRY(const std::string text, read_input_file(path, Bytes::mib(16), Input::kBytes));
  STEPPE_CO_TRY(const std::vector<NamedDevice> devices, read_name_list(text).wrap(path));
  schema::ClusterMemberListReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/cluster/members", {}, &reply, "Members"));
  STEPPE_CO_TRY(const Renamings plan, plan_renamings(devices, reply).wrap(path));

  for (const NamedDevice* device : plan.unknown) {
    context.ui().warn(printable(std::format("Line {}: no member is {}, so none is named {}", device->line,
                                            join(device->keys, " or "), device->name)));
  }
  const schema::VariableListReply variables = co_await list_node_variables(context);
  for (const auto& [member, name] : plan.changes) {
    schema::MemberUpdateRequest request;
    request.set_name(name);
    const Result<> done = flags.on("dry-run")
                              ? Result<>()
                              : co_await send_member_change(context, member->id(), schema::write_json(request));
    if (!done.ok()) co_return done.error().wrap(std::format("naming {} {}", member->name(), name));
    context.ui().line(
        printable(std::format("{} {} {}", member->name(), flags.on("dry-run") ? "would be" : "is now", name)));
    warn_of_own_variables(context, variables, member->name(), name);
  }

  if (plan.unknown.size() == devices.size()) co_return Error(Code::kNotFound, "no row of the file matches a member");
  if (plan.changes.empty()) context.ui().line("The members have these names already.");
  co_return Result<>();
}

Step cluster_member_promote(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const NamedMember found,
                co_await assign_member_role(context, flags.words()[0], std::string(machine::kServerRole)));
  warn_of_server_pair(context, found.other_servers + 1);
  co_return Result<>();
}

Step cluster_member_demote(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const NamedMember found,
                co_await assign_member_role(context, flags.words()[0], std::string(machine::kClientRole)));
  co_await advise_after_server(context, found);
  co_return Result<>();
}

Step cluster_member_remove(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const NamedMember found, co_await look_up_member(context, flags.words()[0]));
  STEPPE_CO_TRY_VOID(co_await send_member_change(context, found.member.id(), ""));

  context.ui().line(
      std::format("{} is removed. If it has a join token that is still valid, revoke that too.", found.member.name()));
  co_await advise_after_server(context, found);
  co_return Result<>();
}

}  // namespace steppe::cli

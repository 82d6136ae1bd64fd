// `cluster leave` and `cluster stop-host`. Each step may be repeated, so an interrupted command is simply run again.
#include <unistd.h>

#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/core/saved_contexts.h"
#include "agent/cli/secure/host_steps.h"
#include "agent/cli/secure/left_node.h"
#include "agent/schema/codec.h"
#include "agent/schema/hosts.pb.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

constexpr Duration kLeavePoll = std::chrono::milliseconds(500);

io::Task<Result<schema::MemberLeaveReply>> ask_to_leave(Context& context, const LocalAgent& agent,
                                                        const schema::MemberLeaveRequest& request) {
  schema::MemberLeaveReply reply;
  const Result<> asked =
      co_await ask_own_servers(context, agent, {"/v1/cluster/leave", schema::write_json(request), &reply});
  if (asked.ok()) co_return reply;
  if (asked.error().code() == Code::kDenied) co_return asked.error();

  co_return Error(Code::kUnavailable,
                  std::format("no server takes the request ({}): if the cluster is gone, run `{} cluster leave -force`",
                              asked.error().message(), context.program()));
}

// Returns what the servers said of the host before its removal.
io::Task<Result<schema::MemberLeaveReply>> drain_and_resign(Context& context, const Flags& flags,
                                                            const LocalAgent& agent) {
  STEPPE_CO_TRY(const Duration deadline, parse_duration(flags.text("deadline", "1h")).wrap("-deadline"));
  STEPPE_CO_TRY(const schema::Enrollment own, agent.read_enrollment());
  schema::MemberLeaveRequest request;
  request.set_member_secret(own.member_secret());
  request.set_deadline(deadline.count());

  request.set_dry_run(true);
  STEPPE_CO_TRY(const schema::MemberLeaveReply plan, co_await ask_to_leave(context, agent, request));
  STEPPE_CO_TRY_VOID(co_await agree_to(context, {plan.harms().begin(), plan.harms().end()}));

  for (const schema::Harm& harm : plan.harms()) request.mutable_write()->add_accept(harm.id());
  request.set_dry_run(false);
  std::set<std::string> printed;
  while (true) {
    STEPPE_CO_TRY(const schema::MemberLeaveReply reply, co_await ask_to_leave(context, agent, request));
    if (reply.servers() == 2 && own.grant().role() == machine::kServerRole) context.ui().warn(kTwoServersWarning);
    if (reply.removed()) co_return plan;

    for (const std::string& wait : reply.waits()) {
      if (printed.insert(wait).second) context.ui().line(printable(wait));
    }
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(context.loop(), kLeavePoll, {}));
  }
}

void print_kept_volumes(Context& context, const CleanedHost& host, const schema::MemberLeaveReply& plan) {
  for (const std::string& path : host.volumes) {
    std::string name = path.substr(path.rfind('/') + 1);
    for (const std::string& mounted : {path, path + "/data"}) {
      if (plan.volumes().contains(mounted)) name = plan.volumes().at(mounted);
    }

    const bool has_size = io::kind_of_path(path + ".img") == io::PathKind::kFile;
    const std::string place = has_size ? std::format("the ext4 image {}.img", path) : path;
    context.ui().line(printable(std::format("The volume {} is kept in {}", name, place)));
  }
}

// A later agent must find the host blank, and would delete the sticky disks of allocations that it does not know.
Result<> put_state_aside(Context& context, const LocalAgent& agent, const CleanedHost& host) {
  for (const auto& [directory, content] :
       {std::pair{host.alloc_dir, "The allocations' logs and disks are"},
        std::pair{host.state_dir, "The node's state is"}, std::pair{host.server_dir, "The server's files are"}}) {
    STEPPE_TRY(const std::string kept, agent.put_aside(directory, context.loop().wall()));
    if (!kept.empty()) context.ui().line(std::format("{} kept in {}", content, kept));
  }
  return {};
}

// A context with a token may hold its only copy, and goes on working through the other servers.
Result<> drop_unused_context(const Context& context, const std::string& name) {
  STEPPE_TRY(schema::SavedContexts contexts, read_contexts(context.environment()));
  const auto saved = std::ranges::find(contexts.contexts(), name, &schema::SavedContext::name);
  if (saved == contexts.contexts().end() || !saved->token().empty()) return {};

  contexts.mutable_contexts()->erase(saved);
  if (contexts.current() == name) contexts.clear_current();
  return write_contexts(context.environment(), std::move(contexts));
}

}  // namespace

Step cluster_leave(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const LocalAgent agent, LocalAgent::find(flags));
  const bool forced = flags.on("force");
  if (forced && flags.given("deadline"))
    co_return Error(Code::kInvalid, "-force does not drain, so it takes no -deadline");
  STEPPE_CO_TRY_VOID(agent.check_writable_files());

  schema::MemberLeaveReply plan;
  if (!forced) {
    STEPPE_CO_TRY(plan, co_await drain_and_resign(context, flags, agent));
  }
  STEPPE_CO_TRY(const CleanedHost host, co_await agent.stop_and_clean(context));

  // After an orderly leave, the other servers have all that this one had.
  if (!forced) STEPPE_CO_TRY_VOID(host.drop_server_data());
  (void)::rmdir((host.server_dir + "/raft").c_str());  // A client has an empty one.
  print_kept_volumes(context, host, plan);

  // -force also serves to make a cloned disk blank, which must not return as the original's node.
  if (!forced && (!host.volumes.empty() || !plan.jobs().empty())) {
    STEPPE_CO_TRY(const schema::Enrollment own, agent.read_enrollment());
    STEPPE_CO_TRY_VOID(mark_left_node(host, own.grant().authority()));
  }
  STEPPE_CO_TRY_VOID(put_state_aside(context, agent, host));

  if (const auto own = agent.read_enrollment(); own.ok())
    STEPPE_CO_TRY_VOID(drop_unused_context(context, context_name(own->grant())));
  STEPPE_CO_TRY_VOID(co_await agent.uninstall(context));

  context.ui().line("This host has left its cluster. Its agent and its tasks are stopped.");
  if (forced)
    context.ui().line(std::format("If the cluster still runs, remove the host there with `{} cluster member remove`.",
                                  context.program()));
  co_return Result<>();
}

Step cluster_stop_host(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const LocalAgent agent, LocalAgent::find(flags));
  STEPPE_CO_TRY_VOID(agent.check_writable_files());
  if (!agent.has_data()) co_return Result<>();
  STEPPE_CO_TRY(const CleanedHost host, co_await agent.stop_and_clean(context));

  print_kept_volumes(context, host, {});
  context.ui().line(
      std::format("This host's agent and tasks are stopped. Their data stays in {}.", agent.config().data_dir));
  if (agent.is_enrolled())
    context.ui().line(std::format("The host is still a member of its cluster, until `{} cluster member remove` there.",
                                  context.program()));
  co_return Result<>();
}

}  // namespace steppe::cli

// `cluster admin-token` and `cluster restore` are the ways back after the loss of the token, or of all servers.
#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/secure/host_steps.h"
#include "agent/cli/secure/restored_content.h"
#include "agent/cluster/enrollment/server_search.h"
#include "agent/cluster/server_files/server_files.h"
#include "agent/schema/codec.h"
#include "agent/schema/hosts.pb.h"
#include "init/io/path_file.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kAfterDrill =
    "This is a drill. It has an authority of its own, so no member of the snapshot's cluster comes here. It runs no "
    "tasks,\n"
    "and has no notifications, snapshot schedule, update channel or network boot. `steppe cluster leave -force` ends "
    "it.";
constexpr std::string_view kAfterRestore =
    "Members on this network return by themselves, and the snapshot's tokens and recovery key stay valid.\n"
    "On a member elsewhere, run one of the commands below: it keeps its tasks and volumes.\n"
    "Remove the servers that are lost with `steppe cluster member remove`.";
constexpr std::string_view kAfterRestoreWithoutAuthority =
    "The snapshot's cluster issued no certificates, so its clients need a join token. On each, remove the tls block, "
    "set\n"
    "cluster { enabled = true, join_token = \"TOKEN\" } and restart the agent: it keeps its tasks and volumes.";

Step save_admin_token(Context& context, const LocalAgent& agent, const schema::Enrollment& own) {
  schema::AdminTokenRequest request;
  request.set_member_secret(own.member_secret());
  schema::AdminTokenReply reply;
  STEPPE_CO_TRY_VOID(
      co_await ask_own_servers(context, agent, {"/v1/cluster/admin-token", schema::write_json(request), &reply}));

  STEPPE_CO_TRY_VOID(save_local_context(context, agent, own.grant(), reply.token()));
  context.ui().line(
      std::format("A new administrator's token (accessor {}) is saved in the context {};\n`{} context env` prints it.",
                  reply.accessor_id(), context_name(own.grant()), context.program()));
  co_return Result<>();
}

Result<std::vector<Secret>> read_key_file(const std::string& path) {
  STEPPE_TRY(const std::string text, read_secret_file("-recovery-key", path, Bytes::kib(64), Input::kText));
  return server_files::parse_recovery_keys(text).wrap("-recovery-key");
}

Step check_old_cluster_is_gone(Context& context, const schema::EnrollGrant& old) {
  enrollment::ServerApi api(context.loop(), context.network(), context.rng());
  const std::string alive = co_await enrollment::find_living_cluster(context.loop(), api, old);
  if (alive.empty()) co_return Result<>();
  co_return Error(Code::kExists, std::format("the snapshot's cluster still runs at {}: restore into it with `steppe "
                                             "operator snapshot restore`, or use -drill",
                                             alive));
}

}  // namespace

Step cluster_admin_token(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const LocalAgent agent, LocalAgent::find(flags));
  STEPPE_CO_TRY(const schema::Enrollment own, agent.read_enrollment());
  if (own.grant().role() != machine::kServerRole)
    co_return Error(Code::kDenied, "this host is a client: run this command on a server");

  STEPPE_CO_TRY_VOID(co_await save_admin_token(context, agent, own));
  context.ui().line(std::format("Earlier tokens stay valid until `{} acl token delete`.", context.program()));
  co_return Result<>();
}

Step cluster_restore(Context& context, const Flags& flags) {
  const bool drill = flags.on("drill");
  if (drill == flags.on("old-cluster-is-gone"))
    co_return Error(Code::kInvalid,
                    "give either -old-cluster-is-gone, which takes over the old cluster's members, or -drill, which "
                    "leaves them alone");
  if (context.server_files() == nullptr) co_return Error(Code::kUnsupported, "this program reads no servers' files");

  if (flags.given("content") && io::kind_of_path(flags.text("content")) != io::PathKind::kDirectory)
    co_return Error(Code::kNotFound, std::format("-content: there is no folder {}", flags.text("content")));

  STEPPE_CO_TRY(LocalAgent agent, LocalAgent::find(flags));
  if (drill) agent.run_no_tasks();
  STEPPE_CO_TRY_VOID(agent.check_blank(context.network()));
  STEPPE_CO_TRY_VOID(agent.check_server_ports(context.network()));

  const enrollment::Applicant who = agent.applicant();
  server_files::ServerFiles::RestoreOrder order{.snapshot = flags.words()[0], .server = &who, .drill = drill};
  order.replaces_member = flags.on("replace-member");
  STEPPE_CO_TRY(order.recovery_keys, read_key_file(flags.text("recovery-key")));
  STEPPE_CO_TRY(server_files::ServerFiles::PreparedRestore restore,
                co_await context.server_files()->prepare_restore(std::move(order)));

  const schema::EnrollGrant& old = restore.old_cluster.grant();
  const std::string settings = agent.settings_for(machine::kServerRole, enrollment::kCreated, old.region());
  STEPPE_CO_TRY_VOID(agent.check_settings(settings));
  if (!drill && old.has_authority()) STEPPE_CO_TRY_VOID(co_await check_old_cluster_is_gone(context, old));

  // With the settings first, no agent starts on the restored state without TLS and ACLs.
  STEPPE_CO_TRY_VOID(agent.write_settings(settings));
  STEPPE_CO_TRY_VOID(agent.make_data_dir());
  STEPPE_CO_TRY_VOID(co_await restore.write(agent.server_dir()));
  restore.write = nullptr;  // This frees the state before the agent loads it.
  if (flags.given("content")) {
    const Result<size_t> files = restore_content(flags.text("content"), agent.config().data_dir);
    if (!files.ok()) context.ui().warn("Pushed images and artifacts are not all restored: " + files.error().message());
    else if (*files > 0)
      context.ui().line(std::format("{} files of pushed images and artifacts are restored.", *files));
  }
  const std::string lacking = warning_of_lacking(restore.pushed_files, agent.config().data_dir);
  if (!lacking.empty()) context.ui().warn(lacking);
  STEPPE_CO_TRY(const auto seen, co_await install_and_start(context, agent, restore.own, ""));

  context.ui().line(std::format("The restored cluster runs at https://{}, with TLS and ACLs.", seen.servers().http(0)));
  *restore.own.mutable_grant()->mutable_servers() = seen.servers();
  STEPPE_CO_TRY_VOID(co_await save_admin_token(context, agent, restore.own));
  if (drill) {
    context.ui().line(kAfterDrill);
    co_return Result<>();
  }

  context.ui().line(old.has_authority() ? kAfterRestore : kAfterRestoreWithoutAuthority);
  co_return co_await print_join_commands(context, agent);
}

}  // namespace steppe::cli

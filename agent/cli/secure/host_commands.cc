#include <format>

#include "agent/cli/health/checklist.h"
#include "agent/cli/secure/host_steps.h"
#include "agent/cluster/discover/cluster_service.h"
#include "init/base/ids.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kAdoptedSettings =
    R"(# Written by `steppe cluster adopt`. It overrides the other files of this directory.
cluster {{
  enabled = true
}}

tls {{
  http                   = false
  rpc                    = false
  verify_https_client    = false
  verify_server_hostname = true
  rpc_upgrade_mode       = {}
}}
)";

Step finish_adoption(Context& context, const LocalAgent& agent) {
  STEPPE_CO_TRY_VOID(enrollment::read_enrollment(agent.config().data_dir).wrap("run it without -finish first"));
  if (!agent.config().tls.rpc_upgrade_mode) co_return Error(Code::kExists, "this agent requires certificates already");

  STEPPE_CO_TRY_VOID(agent.write_settings(std::format(kAdoptedSettings, false)));
  context.ui().line("Restart the agent. It then requires certificates and ACL tokens; its tasks keep running.");
  co_return Result<>();
}

}  // namespace

Step cluster_init(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const LocalAgent agent, LocalAgent::find(flags));
  enrollment::NewCluster cluster{flags.text("region", agent.config().region),
                                 Secret(Uuid::random(context.rng()).text())};
  if (flags.given("certificate-ttl")) {
    STEPPE_CO_TRY(cluster.certificate_ttl, enrollment::parse_certificate_ttl(flags.text("certificate-ttl")));
  }
  STEPPE_CO_TRY_VOID(agent.check_blank(context.network()));
  const std::string settings = agent.settings_for(machine::kServerRole, enrollment::kCreated, cluster.region);
  STEPPE_CO_TRY_VOID(agent.check_settings(settings));

  STEPPE_CO_TRY(const schema::Enrollment own,
                enrollment::create_cluster(agent.applicant(), cluster, context.rng(), context.loop().wall()));
  STEPPE_CO_TRY(const schema::ClusterAuthorityReply seen, co_await install_and_start(context, agent, own, settings));

  const std::string& address = seen.servers().http(0);
  context.ui().line(
      std::format("The cluster runs at https://{}, with TLS and ACLs.\n"
                  "The administrator's token is saved in the context {}; `{} context env` prints it.",
                  address, context_name(own.grant()), context.program()));
  STEPPE_CO_TRY_VOID(co_await print_join_commands(context, agent));
  if (discover::is_on_loopback(address)) {
    context.ui().warn(
        "\nThis is a loopback address, so the tokens work on this host only. For other hosts, set `advertise` in the "
        "configuration, restart the agent, and create new tokens.");
  }

  STEPPE_CO_TRY(const std::unique_ptr<Context> local, local_client(context, agent));
  co_await print_missing_items(*local);
  co_return Result<>();
}

Step cluster_adopt(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const LocalAgent agent, LocalAgent::find(flags));
  if (flags.on("finish")) co_return co_await finish_adoption(context, agent);

  // An agent that has issued certificates only gets a new membership.
  const bool first = !agent.config().cluster.enabled;
  const std::string settings = std::format(kAdoptedSettings, true);
  if (first) STEPPE_CO_TRY_VOID(agent.check_settings(settings));

  const std::string_view role = agent.config().server.enabled ? machine::kServerRole : machine::kClientRole;
  const std::string_view origin =
      first || agent.config().tls.rpc_upgrade_mode ? enrollment::kAdopted : enrollment::kJoined;
  STEPPE_CO_TRY(auto application, enrollment::first_application(agent.applicant(), role, origin, context.rng()));
  schema::EnrollGrant grant;
  STEPPE_CO_TRY_VOID(co_await context.put_into("/v1/cluster/adopt", {}, application.request, &grant));
  STEPPE_CO_TRY(const schema::Enrollment own, enrollment::accept_grant(std::move(application), grant));

  STEPPE_CO_TRY_VOID(enrollment::write_enrollment(agent.config().data_dir, own));
  if (first) STEPPE_CO_TRY_VOID(agent.write_settings(settings));
  STEPPE_CO_TRY_VOID(save_local_context(context, agent, grant, ""));

  context.ui().line(std::format("Restart the agent. It then serves {}; its tasks keep running.", agent.url()));
  if (first) context.ui().line("When all agents have come this far, run this command with -finish on each.");
  co_return Result<>();
}

}  // namespace steppe::cli

#include <format>

#include "agent/cli/core/saved_contexts.h"
#include "agent/cli/secure/commands.h"
#include "agent/cli/secure/local_agent.h"
#include "agent/cluster/enrollment/server_api.h"
#include "init/base/ids.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

constexpr Duration kStartPatience = std::chrono::seconds(90);
constexpr Duration kStartPoll = std::chrono::milliseconds(100);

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

// The name comes from the authority, so that the context of another cluster is never replaced.
schema::SavedContext local_context(const LocalAgent& agent, const schema::EnrollGrant& grant, std::string token) {
  schema::SavedContext saved;
  saved.set_name("cluster-" + grant.authority().id().substr(0, 8));
  saved.set_address(agent.url());
  saved.set_authority(grant.authority().certificate());
  saved.set_server_name(enrollment::role_name(grant.role(), grant.region()));
  saved.set_token(std::move(token));
  return saved;
}

// Keeps a token that was saved for this cluster before.
Result<> save_local_context(const Context& context, schema::SavedContext saved) {
  STEPPE_TRY(schema::SavedContexts contexts, read_contexts(context.environment()));
  if (const auto before = find_context(contexts, saved.name()); before.ok() && saved.token().empty())
    saved.set_token((*before)->token());
  return save_context(context.environment(), saved);
}

// Talks by the current context, whatever flags and variables the command was given.
Result<std::unique_ptr<Context>> by_current_context(Context& context) {
  Environment environment = context.environment();
  std::erase_if(environment,
                [](const auto& entry) { return entry.first != "HOME" && entry.first != "XDG_CONFIG_HOME"; });

  auto own = std::make_unique<Context>(context.loop(), context.network(), context.rng(), context.ui(), environment);
  STEPPE_TRY_VOID(own->configure({}));
  return own;
}

io::Task<Result<schema::ClusterAuthorityReply>> look_at_agent(Context& local) {
  STEPPE_CO_TRY_VOID(co_await local.get("/v1/agent/health"));

  schema::ClusterAuthorityReply reply;
  STEPPE_CO_TRY_VOID(co_await local.get_into("/v1/cluster/ca", {}, &reply));
  if (reply.servers().http().empty()) co_return Error(Code::kUnavailable, "the cluster has not stored its authority");
  co_return reply;
}

// The enrollment is written last: until then the command can be repeated.
io::Task<Result<schema::ClusterAuthorityReply>> install_and_start(Context& context, const LocalAgent& agent,
                                                                  const schema::Enrollment& own) {
  STEPPE_CO_TRY_VOID(save_local_context(context, local_context(agent, own.grant(), own.bootstrap_token())));
  STEPPE_CO_TRY_VOID(agent.write_settings(agent.settings_for(own.grant().role(), own.origin(), own.grant().region())));
  STEPPE_CO_TRY_VOID(enrollment::write_enrollment(agent.config().data_dir, own));
  STEPPE_CO_TRY(const std::string log, co_await agent.start(context));

  STEPPE_CO_TRY(const std::unique_ptr<Context> local, by_current_context(context));
  const MonoTime limit = context.loop().now() + kStartPatience;
  while (true) {
    auto seen = co_await look_at_agent(*local);
    if (seen.ok()) co_return seen;

    STEPPE_CO_TRY_VOID(agent.check_running());
    if (context.loop().now() >= limit)
      co_return std::move(seen).wrap(std::format("the agent is configured, but not healthy yet (see {})", log));
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(context.loop(), kStartPoll, {}));
  }
}

Step print_join_commands(Context& context) {
  STEPPE_CO_TRY(const std::unique_ptr<Context> local, by_current_context(context));
  for (const std::string_view role : {machine::kServerRole, machine::kClientRole}) {
    schema::JoinTokenRequest request;
    request.set_role(std::string(role));
    request.set_description("cluster init");

    schema::JoinTokenReply reply;
    STEPPE_CO_TRY_VOID(co_await local->put_into("/v1/cluster/tokens", {}, request, &reply));
    context.ui().line(std::format("\nTo add a {}, run this on it within 24 hours:\n\n    sudo {} cluster join {}", role,
                                  context.program(), reply.token()));
  }
  co_return Result<>();
}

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
  STEPPE_CO_TRY_VOID(
      agent.check_settings(agent.settings_for(machine::kServerRole, enrollment::kCreated, cluster.region)));

  STEPPE_CO_TRY(const schema::Enrollment own,
                enrollment::create_cluster(agent.applicant(), cluster, context.rng(), context.loop().wall()));
  STEPPE_CO_TRY(const schema::ClusterAuthorityReply seen, co_await install_and_start(context, agent, own));

  schema::SavedContext saved = local_context(agent, own.grant(), own.bootstrap_token());
  saved.set_address("https://" + seen.servers().http(0));
  context.ui().line(
      std::format("The cluster runs at {}, with TLS and ACLs.\n"
                  "The administrator's token is saved in the context {}; `{} context env` prints it.",
                  saved.address(), saved.name(), context.program()));
  STEPPE_CO_TRY_VOID(co_await print_join_commands(context));
  if (saved.address().starts_with("https://127.") || saved.address().starts_with("https://[::1]")) {
    context.ui().warn(
        "\nThis is a loopback address, so the tokens work on this host only. For other hosts, set `advertise` in the "
        "configuration, restart the agent, and create new tokens.");
  }

  // With the advertised address, the context also works on other computers.
  co_return save_context(context.environment(), saved);
}

Step cluster_join(Context& context, const Flags& flags) {
  std::string text = flags.words()[0];
  if (text == "-") {
    STEPPE_CO_TRY(text, io::read_path("-", Bytes::kib(16)));
  }
  STEPPE_CO_TRY(const auto token, machine::JoinToken::parse(trim(text)));
  STEPPE_CO_TRY(const LocalAgent agent, LocalAgent::find(flags));
  STEPPE_CO_TRY_VOID(agent.check_blank(context.network()));
  STEPPE_CO_TRY_VOID(agent.check_settings(agent.settings_for(token.role, enrollment::kJoined, agent.config().region)));

  enrollment::ServerApi api(context.loop(), context.network(), context.rng());
  STEPPE_CO_TRY(const schema::Enrollment own, co_await api.join(token, agent.applicant()));
  STEPPE_CO_TRY_VOID(co_await install_and_start(context, agent, own));

  context.ui().line(std::format("{} has joined the cluster as a {}.", agent.config().name, token.role));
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
  STEPPE_CO_TRY_VOID(save_local_context(context, local_context(agent, grant, "")));

  context.ui().line(std::format("Restart the agent. It then serves {}; its tasks keep running.", agent.url()));
  if (first) context.ui().line("When all agents have come this far, run this command with -finish on each.");
  co_return Result<>();
}

}  // namespace steppe::cli

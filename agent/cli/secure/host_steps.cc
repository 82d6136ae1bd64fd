#include "agent/cli/secure/host_steps.h"

#include <format>

#include "agent/cli/core/saved_contexts.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

constexpr Duration kStartPatience = std::chrono::seconds(90);
constexpr Duration kStartPoll = std::chrono::milliseconds(100);
constexpr Duration kLeaderPatience = std::chrono::seconds(30);

io::Task<Result<schema::ClusterAuthorityReply>> look_at_agent(Context& local) {
  STEPPE_CO_TRY_VOID(co_await local.get("/v1/agent/health"));

  schema::ClusterAuthorityReply reply;
  STEPPE_CO_TRY_VOID(co_await local.get_into("/v1/cluster/ca", {}, &reply));
  if (reply.servers().http().empty()) co_return Error(Code::kUnavailable, "the cluster has not stored its authority");
  co_return reply;
}

}  // namespace

std::string context_name(const schema::EnrollGrant& grant) { return "cluster-" + grant.authority().id().substr(0, 8); }

Result<> save_local_context(Context& context, const LocalAgent& agent, const schema::EnrollGrant& grant,
                            std::string token) {
  schema::SavedContext saved;
  saved.set_name(context_name(grant));
  saved.set_address(agent.url());
  saved.set_authority(grant.authority().certificate());
  saved.set_server_name(enrollment::role_name(grant.role(), grant.region()));
  saved.set_token(std::move(token));
  saved.set_authority_id(grant.authority().id());
  saved.set_region(grant.region());
  *saved.mutable_servers() = grant.servers().http();

  STEPPE_TRY(schema::SavedContexts contexts, read_contexts(context.environment()));
  if (const auto before = find_context(contexts, saved.name()); before.ok() && saved.token().empty())
    saved.set_token((*before)->token());
  return save_context(context, saved);
}

Result<std::unique_ptr<Context>> local_client(Context& context, const LocalAgent& agent) {
  Environment environment = context.environment();
  std::erase_if(environment, [](const auto& entry) {
    return entry.first != "HOME" && entry.first != "XDG_CONFIG_HOME" && !entry.first.starts_with("SUDO_");
  });
  environment["STEPPE_ADDR"] = agent.url();

  auto own = std::make_unique<Context>(context.loop(), context.network(), context.rng(), context.ui(), environment);
  STEPPE_TRY_VOID(own->configure({}));
  return own;
}

// The enrollment is written last: until then the command can be repeated.
io::Task<Result<schema::ClusterAuthorityReply>> install_and_start(Context& context, const LocalAgent& agent,
                                                                  const schema::Enrollment& own, std::string settings) {
  STEPPE_CO_TRY_VOID(save_local_context(context, agent, own.grant(), own.bootstrap_token()));
  if (!settings.empty()) STEPPE_CO_TRY_VOID(agent.write_settings(settings));
  STEPPE_CO_TRY_VOID(agent.make_data_dir());
  STEPPE_CO_TRY_VOID(enrollment::write_enrollment(agent.config().data_dir, own));
  STEPPE_CO_TRY(const std::string log, co_await agent.start(context));

  STEPPE_CO_TRY(const std::unique_ptr<Context> local, local_client(context, agent));
  const MonoTime limit = context.loop().now() + kStartPatience;
  auto seen = co_await look_at_agent(*local);
  while (!seen.ok()) {
    STEPPE_CO_TRY_VOID(agent.check_running());
    if (context.loop().now() >= limit)
      co_return std::move(seen).wrap(std::format("the agent is configured, but not healthy yet (see {})", log));
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(context.loop(), kStartPoll, {}));
    seen = co_await look_at_agent(*local);
  }

  schema::EnrollGrant grant = own.grant();
  *grant.mutable_servers() = seen->servers();
  STEPPE_CO_TRY_VOID(save_local_context(context, agent, grant, ""));
  co_return seen;
}

Step print_join_commands(Context& context, const LocalAgent& agent) {
  STEPPE_CO_TRY(const std::unique_ptr<Context> local, local_client(context, agent));
  for (const std::string_view role : {machine::kServerRole, machine::kClientRole}) {
    schema::JoinTokenRequest request;
    request.set_role(std::string(role));
    request.set_description(context.command());

    schema::JoinTokenReply reply;
    STEPPE_CO_TRY_VOID(co_await local->put_into("/v1/cluster/tokens", {}, request, &reply));
    const char* how = role == machine::kServerRole ? "To add two servers, run this on each within an hour"
                                                   : "To add a client, run this on it within 24 hours";
    context.ui().line(std::format("\n{}:\n\n    sudo {} cluster join {}", how, context.program(), reply.token()));
  }
  co_return Result<>();
}

Step ask_own_servers(Context& context, const LocalAgent& agent, enrollment::ServerApi::Exchange exchange) {
  enrollment::ServerApi api(context.loop(), context.network(), context.rng());
  const MonoTime limit = context.loop().now() + kLeaderPatience;

  while (true) {
    // The agent keeps the addresses in its file up to date. Those that it has just saved may lack its own.
    STEPPE_CO_TRY(schema::Enrollment own, agent.read_enrollment());
    if (own.grant().role() == machine::kServerRole)
      own.mutable_grant()->mutable_servers()->add_http(agent.api_address());

    Result<> asked = co_await api.ask_any(own, exchange);
    if (asked.ok() || asked.error().code() != Code::kUnavailable || context.loop().now() >= limit) co_return asked;
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(context.loop(), std::chrono::milliseconds(500), {}));
  }
}

}  // namespace steppe::cli

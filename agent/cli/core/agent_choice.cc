#include "agent/cli/core/agent_choice.h"

#include <algorithm>
#include <format>

#include "agent/cli/core/agent_route.h"
#include "agent/cluster/discover/cluster_service.h"
#include "agent/cluster/discover/neighbours.h"
#include "init/base/or_default.h"
#include "init/io/host_address.h"
#include "init/sys/device/interfaces.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kHttpsScheme = "https://";
constexpr Duration kCandidateLimit = std::chrono::seconds(3);

std::string_view host_and_port(std::string_view url) {
  if (url.starts_with(kHttpsScheme)) url.remove_prefix(kHttpsScheme.size());
  return url.substr(0, url.find('/'));
}

bool is_local_choice(const AgentChoice& choice) { return discover::is_on_loopback(host_and_port(choice.address)); }

AgentChoice server_choice(const schema::SavedContext& saved, std::string_view place) {
  return {std::format("https://{}", place), std::format("server.{}.nomad", saved.region())};
}

// `cluster init` and `join` of earlier releases saved the authority and the region only within these two names.
void complete_older_context(schema::SavedContext& saved) {
  constexpr std::string_view kName = "cluster-", kDomain = ".nomad";
  std::string_view role = saved.server_name();
  if (!saved.region().empty() || !saved.name().starts_with(kName) || !role.ends_with(kDomain)) return;

  role.remove_suffix(kDomain.size());
  saved.set_region(std::string(role.substr(role.find('.') + 1)));
  saved.set_authority_id(saved.name().substr(kName.size()));
  saved.add_servers(std::string(host_and_port(saved.address())));

  // `init` saved the address that its host had at that time.
  const auto place = io::HostAddress::parse(saved.servers(0), 443);
  if (place.ok() && !discover::is_on_loopback(saved.servers(0)))
    saved.set_address(std::format("https://127.0.0.1:{}", place->port));
}

void put_own_host_first(schema::SavedContext& saved) {
  std::vector<std::string> own;
  for (const device::Interface& card : or_default(device::enumerate_interfaces())) {
    for (const device::InterfaceAddress& address : card.addresses) own.push_back(address.text);
  }

  for (int at = 1; at < saved.servers_size(); ++at) {
    const auto place = io::HostAddress::parse(saved.servers(at), 443);
    if (place.ok() && std::ranges::contains(own, place->host)) saved.mutable_servers()->SwapElements(0, at);
  }
}

Result<> remember_servers(const Environment& environment, const schema::SavedContext& used,
                          const std::string& answering, const schema::ClusterAuthorityReply& shown) {
  STEPPE_TRY(schema::SavedContexts contexts, read_contexts(environment));
  STEPPE_TRY(schema::SavedContext * saved, find_context(contexts, used.name()));
  if (shown.servers().http().empty() || std::ranges::equal(saved->servers(), shown.servers().http())) return {};

  // The only server is the same agent at its new address.
  const bool led_to_only_server = used.servers_size() == 1 && used.servers(0) == host_and_port(saved->address());
  if (answering == used.address() || (led_to_only_server && shown.servers().http_size() == 1))
    saved->set_address(answering);

  *saved->mutable_servers() = shown.servers().http();
  saved->set_authority_id(shown.authority().id());
  saved->set_region(shown.region());
  return write_contexts(environment, std::move(contexts));
}

io::Task<Result<std::unique_ptr<io::Stream>>> verify_agent(std::unique_ptr<io::Stream> stream, std::string host,
                                                           tls::ClientTls trust, io::Deadline deadline,
                                                           bool& verified) {
  auto secure = co_await tls::start_tls(std::move(stream), std::move(host), std::move(trust), std::move(deadline));
  verified = verified || secure.ok();
  co_return secure;
}

// The handshake decides: an agent without servers still answers for itself.
io::Task<bool> agent_answers(Context& context, const schema::SavedContext& saved, AgentChoice choice, Reuse reuse) {
  const auto place = io::HostAddress::parse(host_and_port(choice.address), 443);
  if (!place.ok()) co_return false;
  http::Target target{.host = place->text()};
  bool verified = false;
  const tls::ClientTls trust{.authority = saved.authority(), .server_name = choice.server_name};
  target.secure = [&](std::unique_ptr<io::Stream> stream, io::Deadline deadline) {
    return verify_agent(std::move(stream), place->host, trust, std::move(deadline), verified);
  };
  io::Network& network = reuse.network == nullptr ? context.network() : *reuse.network;
  if (!route_to_agent(context, network, *place, target).ok()) co_return false;

  http::Request request;
  request.method = "GET";
  request.path = "/v1/cluster/ca";
  request.query.add("stale", "true");
  http::Client client(context.loop(), network, context.rng(), std::move(target), {.body = Bytes::kib(256)});
  const io::Deadline deadline = io::Deadline::in(context.loop(), kCandidateLimit);
  Result<std::unique_ptr<io::Stream>> connection = co_await client.connect(deadline);
  if (!connection.ok()) co_return verified;

  const auto response = co_await client.call_on(**connection, std::move(request), deadline);
  if (response.ok() && client.keeps_connection() && reuse.connection != nullptr)
    *reuse.connection = *std::move(connection);

  // A context in a read-only home works with the servers that it has.
  schema::ClusterAuthorityReply shown;
  if (response.ok() && response->status == 200 && read_answer(response->body, &shown).ok())
    (void)remember_servers(context.environment(), saved, choice.address, shown);
  co_return verified;
}

}  // namespace

std::vector<AgentChoice> candidates_of(const schema::SavedContext& saved, Reach reach) {
  std::vector<AgentChoice> all{{saved.address(), saved.server_name()}};
  if (saved.region().empty()) return all;
  const auto add = [&](AgentChoice choice) {
    if (!std::ranges::contains(all, choice)) all.push_back(std::move(choice));
  };

  // The host's own agent may have been promoted or demoted.
  add({saved.address(), std::format("server.{}.nomad", saved.region())});
  if (is_local_choice(all.front())) add({saved.address(), std::format("client.{}.nomad", saved.region())});
  for (const std::string& server : saved.servers()) add(server_choice(saved, server));

  if (reach == Reach::kFromAnywhere) std::ranges::stable_sort(all, {}, is_local_choice);
  return all;
}

io::Task<AgentChoice> choose_agent(Context& context, schema::SavedContext saved, Reach reach, Reuse reuse) {
  const AgentChoice own{saved.address(), saved.server_name()};
  if (saved.authority().empty() || !saved.address().starts_with(kHttpsScheme)) co_return own;

  complete_older_context(saved);
  // The host's own agent knows where the servers are now.
  if (reach == Reach::kFromAnywhere && is_local_choice(own) && co_await agent_answers(context, saved, own, {})) {
    saved = context_for(context.environment(), "").value_or(saved);
    put_own_host_first(saved);
  }

  for (const AgentChoice& choice : candidates_of(saved, reach)) {
    if (co_await agent_answers(context, saved, choice, reuse)) co_return choice;
  }
  if (std::ranges::all_of(saved.servers(), discover::is_on_loopback)) co_return own;

  const auto found = discover::find_neighbours(discover::cluster_service(saved.authority_id()), context.loop());
  if (!found.ok()) co_return own;
  for (const io::Address& address : *found) {
    const AgentChoice choice = server_choice(saved, address.text());
    if (co_await agent_answers(context, saved, choice, reuse)) co_return choice;
  }
  co_return own;
}

bool concerns_one_agent(std::string_view path, const http::Query& query) {
  if (query.has("node_id") || query.has("server_id")) return false;
  if (path.starts_with("/v1/client/"))
    return !path.starts_with("/v1/client/allocation/") && !path.starts_with("/v1/client/fs/");
  if (path.starts_with("/v1/agent/"))
    return path != "/v1/agent/members" && path != "/v1/agent/force-leave" && !path.starts_with("/v1/agent/keyring/");
  return path.starts_with("/v1/machine/") || path == "/v1/metrics";
}

}  // namespace steppe::cli

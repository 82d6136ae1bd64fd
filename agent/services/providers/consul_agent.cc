#include "agent/services/providers/consul_agent.h"

#include <format>

#include "agent/schema/codec.h"
#include "agent/schema/value.pb.h"
#include "init/base/text.h"

namespace steppe::providers {
namespace {

constexpr Duration kComparePeriod = std::chrono::seconds(30), kConsulRetry = std::chrono::seconds(2);
constexpr Duration kConsulLimit = std::chrono::seconds(10);

}  // namespace

io::Task<Result<ConsulFacts>> ask_consul_about_itself(HttpPeer& peer, io::Deadline deadline) {
  http::Request request{.method = "GET", .path = "/v1/agent/self"};
  STEPPE_CO_TRY(const http::Response response, co_await peer.call(std::move(request), std::move(deadline)));
  if (http::find_header(response.headers, "X-Steppe-Catalog") != nullptr)
    co_return Error(Code::kNotFound, "it is another Steppe agent");

  schema::ConsulAgentSelf self;
  if (schema::read_json(response.body, &self).ok() && !self.config().version().empty())
    co_return ConsulFacts{self.config().version(), self.config().datacenter(), self.config().node_name()};

  co_return Error(Code::kUnavailable,
                  std::format("{} answers {}, and is no Consul agent that we may ask", peer.url(), response.status));
}

void ConsulAgent::set(const std::string& owner, const std::vector<schema::ConsulRegistration>& services) {
  std::set<std::string> gone = std::exchange(owned_[owner], {});
  for (const schema::ConsulRegistration& service : services) {
    gone.erase(service.id());
    owned_[owner].insert(service.id());
    std::string json = schema::write_json(service);
    if (std::exchange(wanted_[service.id()], json) != json) unsent_.insert(service.id());
  }
  for (const std::string& id : gone) wanted_.erase(id);
  unsent_.merge(gone);
  if (services.empty()) owned_.erase(owner);
  if (!unsent_.empty()) changed_.set();
}

void ConsulAgent::update_check(const std::string& check_id, std::string status, std::string output) {
  schema::ConsulCheckDefinition update;
  update.set_status(std::move(status));
  update.set_output(std::move(output));
  results_[check_id] = schema::write_json(update);
  changed_.set();
}

io::Task<Result<std::string>> ConsulAgent::ask(std::string method, std::string path, std::string body,
                                               std::stop_token stop) {
  http::Request request{.method = std::move(method), .path = path, .body = std::move(body)};
  STEPPE_CO_TRY(http::Response response,
                co_await peer_.call(std::move(request), io::Deadline::in(loop_, kConsulLimit, stop)));
  if (response.status == 200) co_return std::move(response.body);

  // An agent without a leader answers 500, or 403 because it cannot resolve the token.
  const bool passes = response.status >= 500 || response.status == 429 || response.status == 403;
  co_return Error(passes ? Code::kUncertain : Code::kInvalid,
                  std::format("{}: {} {}", path, response.status, to_utf8(response.body.substr(0, 200))));
}

io::Task<Result<>> ConsulAgent::compare(bool remove_strangers, std::stop_token stop) {
  STEPPE_CO_TRY(const std::string text, co_await ask("GET", "/v1/agent/services", "", stop));
  schema::Value services;  // by their ids
  STEPPE_CO_TRY_VOID(schema::read_json(text, &services).wrap("Consul's list of services"));
  if (!services.has_object()) co_return Error(Code::kUnavailable, "Consul's list of services is no JSON object");

  const auto& present = services.object().fields();
  for (const auto& [id, service] : present) {
    if (remove_strangers && !own_prefix_.empty() && id.starts_with(own_prefix_) && !wanted_.contains(id))
      unsent_.insert(id);
  }
  for (const auto& [id, json] : wanted_) {
    if (!present.contains(id)) unsent_.insert(id);
  }
  // Older agents answer 500 when asked to remove a service that they do not have.
  std::erase_if(unsent_, [&](const std::string& id) { return !wanted_.contains(id) && !present.contains(id); });
  co_return Result<>();
}

// One service that Consul refuses keeps no other out. A comparison finds only those that are missing, not one whose
// change was refused, so a refusal that may pass is repeated.
io::Task<Result<>> ConsulAgent::send_changes(std::stop_token stop) {
  Result<> result;
  std::set<std::string> again;
  while (!unsent_.empty()) {
    const std::string id = unsent_.extract(unsent_.begin()).value();
    const bool wanted = wanted_.contains(id);
    const std::string path = wanted ? "/v1/agent/service/register?replace-existing-checks=true"
                                    : "/v1/agent/service/deregister/" + http::percent_encode(id);
    const auto sent = co_await ask("PUT", path, wanted ? wanted_.at(id) : "", stop);
    if (sent.ok()) continue;
    if (sent.error().code() == Code::kInvalid) {
      if (wanted) logger_.warn("Consul refuses a service", {{"id", id}, {"error", sent.error()}});
      continue;
    }

    again.insert(id);
    result = sent.error();
    if (sent.error().code() != Code::kUncertain) break;
  }
  unsent_.merge(again);
  if (!result.ok() && result.error().code() != Code::kUncertain) co_return result;

  for (const auto& [id, json] : std::exchange(results_, {})) {
    (void)co_await ask("PUT", "/v1/agent/check/update/" + http::percent_encode(id), json,
                       stop);  // the next one follows
  }
  co_return result;
}

io::Task<void> ConsulAgent::run(std::stop_token stop) {
  const MonoTime began = loop_.now();
  bool failing = false;
  for (MonoTime next = began; !stop.stop_requested();) {
    (void)co_await changed_.wait({next, stop});
    changed_.reset();
    Result<> done;
    if (failing || loop_.now() >= next) {
      done = co_await compare(loop_.now() - began >= kComparePeriod, stop);
      next = loop_.now() + kComparePeriod;
    }
    if (done.ok()) done = co_await send_changes(stop);
    if (!done.ok() && !failing && !stop.stop_requested())
      logger_.warn("Consul is not told of services", {{"error", done.error()}});
    failing = !done.ok();
    if (failing) (void)co_await io::sleep_for(loop_, kConsulRetry, stop);
    if (failing) changed_.set();
  }
}

}  // namespace steppe::providers

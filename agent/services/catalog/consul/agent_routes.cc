// The routes of Consul's API that change this node's services and checks, and the clocks of those checks.
#include <algorithm>

#include "agent/schema/codec.h"
#include "agent/services/catalog/consul/api.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/scope.h"
#include "init/io/stream.h"

namespace steppe::consul {
namespace {

using endpoint::Method;
using endpoint::Outcome;

constexpr Duration kCopyPatience = std::chrono::seconds(1), kBetweenCheckRounds = std::chrono::milliseconds(20);

std::string caller_ip_of(const http::Request& request) {
  std::string ip = or_default(io::Address::parse(request.remote)).ip;
  if (ip.empty()) ip = request.remote;
  return ip.starts_with("::ffff:") ? ip.substr(7) : ip;
}

// The reason, or nothing if maintenance is to end.
Outcome<std::optional<std::string>> maintenance_in(const http::Query& query) {
  const std::string enable = lower(query.value("enable"));
  if (enable == "true" || enable == "t" || enable == "1") return std::optional(query.value("reason"));
  if (enable == "false" || enable == "f" || enable == "0") return std::optional<std::string>();
  return endpoint::bad_request(enable.empty() ? "Missing value for enable"
                                              : "Invalid value for enable: use true or false");
}

}  // namespace

// A copy from before a restart may list what has been deregistered since, so only the servers' word is taken over.
bool Api::follow_catalog() {
  if (copy_.in_touch() && copy_.get() != nullptr)
    follows_ = outside_.follow(*copy_.get(), settings_.self().id(), loop_.now());
  return follows_;
}

io::Task<Outcome<>> Api::require_submit_job(const Exchange& exchange, std::string space) {
  schema::CatalogAccess asked;
  asked.mutable_query()->set_namespace_(std::move(space));
  STEPPE_CO_TRY_VOID(co_await caller_.call<Method::kCatalogRegister>(asked, context(exchange, kCallLimit)));
  co_return Outcome<>();
}

// A check of the node decides the health of every namespace's services on it.
io::Task<Outcome<>> Api::require_owner(const Exchange& exchange, std::string service_id) {
  if (service_id.empty()) {
    const schema::CatalogAccess node;
    STEPPE_CO_TRY_VOID(co_await caller_.call<Method::kCatalogMaintain>(node, context(exchange, kCallLimit)));
    co_return Outcome<>();
  }

  const Result<std::string> space = outside_.namespace_of_service(service_id, *copy_.get());
  STEPPE_CO_TRY_VOID(co_await require_submit_job(exchange, space.value_or("default")));
  if (!space.ok()) co_return space.error();
  co_return Outcome<>();
}

// A job's check may name any address. Without ACLs, only a caller on the host is known to be able to submit one.
io::Task<Outcome<>> Api::require_reach(const Exchange& exchange, std::span<CheckDefinition> checks) {
  if (std::ranges::none_of(checks, &CheckDefinition::connects)) co_return Outcome<>();

  const schema::ConsulNode self = settings_.self();
  if (settings_.acls) {
    schema::CatalogAccess asked;
    asked.mutable_query()->set_region(settings_.region);
    asked.mutable_query()->set_namespace_(
        outside_.namespace_of_service(checks.front().given.service_id(), *copy_.get()).value_or("default"));
    asked.set_probing_node(self.id());
    STEPPE_CO_TRY_VOID(co_await caller_.call<Method::kCatalogProbe>(asked, context(exchange, kCallLimit)));
  } else if (const std::string caller = caller_ip_of(exchange.request); !is_loopback(caller)) {
    for (CheckDefinition& check : checks) STEPPE_CO_TRY_VOID(confine_check(caller, self.address(), check));
  }
  co_return Outcome<>();
}

Api::Changed Api::register_service(const Exchange& exchange) {
  STEPPE_CO_TRY_VOID(co_await require_submit_job(exchange, "default"));
  STEPPE_CO_TRY(Registration registration, parse_registration(exchange.request.body));
  STEPPE_CO_TRY_VOID(co_await require_reach(exchange, registration.checks));

  const http::Query& query = exchange.request.query;
  const bool replaces = query.has("replace-existing-checks") && query.value("replace-existing-checks") != "false";
  const auto others = replaces ? OutsideServices::OtherChecks::kRemove : OutsideServices::OtherChecks::kKeep;
  std::string id = registration.service.id();
  STEPPE_CO_TRY_VOID(outside_.add(std::move(registration), *copy_.get(), loop_.now(), others));
  co_return id;
}

Api::Changed Api::deregister_service(const Exchange& exchange, std::string id) {
  STEPPE_CO_TRY_VOID(co_await require_submit_job(exchange, "default"));
  STEPPE_CO_TRY_VOID(outside_.remove(id));
  co_return id;
}

Api::Changed Api::register_check(const Exchange& exchange) {
  STEPPE_CO_TRY(CheckDefinition check, parse_check(exchange.request.body));
  std::string service_id = check.given.service_id();
  STEPPE_CO_TRY_VOID(co_await require_owner(exchange, service_id));
  STEPPE_CO_TRY_VOID(co_await require_reach(exchange, {&check, 1}));

  STEPPE_CO_TRY_VOID(outside_.add_check(std::move(check), loop_.now()));
  co_return service_id;
}

Api::Changed Api::change_check(const Exchange& exchange, std::string id, std::optional<CheckResult> result) {
  const Result<std::string> service_id = outside_.service_of_check(id);
  if (!service_id.ok()) {
    STEPPE_CO_TRY_VOID(co_await require_submit_job(exchange, "default"));
    co_return service_id.error();
  }

  STEPPE_CO_TRY_VOID(co_await require_owner(exchange, *service_id));
  STEPPE_CO_TRY_VOID(result ? outside_.update_check(id, *result, loop_.now()) : outside_.remove_check(id));
  co_return *service_id;
}

Api::Changed Api::set_maintenance(const Exchange& exchange, std::string service_id) {
  STEPPE_CO_TRY_VOID(co_await require_owner(exchange, service_id));
  STEPPE_CO_TRY(const auto reason, maintenance_in(exchange.request.query));
  STEPPE_CO_TRY_VOID(outside_.set_maintenance(service_id, reason, loop_.now()));
  co_return service_id;
}

Api::Changed Api::apply_change(const Exchange& exchange) {
  if (exchange.path == "/v1/agent/service/register") co_return co_await register_service(exchange);
  if (exchange.path == "/v1/agent/check/register") co_return co_await register_check(exchange);
  if (exchange.path == "/v1/agent/maintenance") co_return co_await set_maintenance(exchange, "");
  if (const auto id = exchange.behind("/v1/agent/service/deregister/"))
    co_return co_await deregister_service(exchange, *id);
  if (const auto id = exchange.behind("/v1/agent/service/maintenance/"))
    co_return co_await set_maintenance(exchange, *id);
  if (const auto id = exchange.behind("/v1/agent/check/deregister/"))
    co_return co_await change_check(exchange, *id, std::nullopt);

  if (const auto id = exchange.behind("/v1/agent/check/update/")) {
    schema::ConsulCheckDefinition update;
    STEPPE_CO_TRY_VOID(schema::read_json(exchange.request.body, &update).wrap("Request decode failed"));
    CheckResult result{update.status(), update.output()};
    co_return co_await change_check(exchange, *id, std::move(result));
  }

  static constexpr std::pair<std::string_view, std::string_view> kVerbs[] = {
      {"/v1/agent/check/pass/", catalog::kPassing},
      {"/v1/agent/check/warn/", catalog::kWarning},
      {"/v1/agent/check/fail/", catalog::kCritical}};
  for (const auto& [route, status] : kVerbs) {
    const CheckResult result{std::string(status), exchange.request.query.value("note")};
    if (const auto id = exchange.behind(route)) co_return co_await change_check(exchange, *id, result);
  }
  co_return not_served(exchange);
}

Api::Answer Api::change_services(Exchange& exchange) {
  const io::Deadline deadline = io::Deadline::in(loop_, kCallLimit, exchange.stop);
  STEPPE_CO_TRY_VOID(co_await copy_.wait_ready(deadline));
  while (!follow_catalog()) {
    if (loop_.now() >= deadline.at) co_return endpoint::no_cluster_leader();
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, kBetweenCheckRounds, exchange.stop));
  }

  STEPPE_CO_TRY(const std::string service_id, co_await apply_change(exchange));
  clocks_changed_.set();
  STEPPE_CO_TRY_VOID(co_await settings_.published(deadline));

  // The caller's next read comes from the copy, and must show the change.
  const auto shown = [&](const catalog::Catalog& now) { return outside_.is_current(service_id, now) ? UINT64_MAX : 0; };
  co_await copy_.wait_past(1, shown, io::Deadline::in(loop_, kCopyPatience, exchange.stop));
  co_return http::Response::text(200, "");
}

io::Task<void> Api::run_probe(OutsideServices::Probe probe, std::stop_token stop) {
  const CheckResult result =
      co_await settings_.probe(probe.definition, io::Deadline::in(loop_, probe.definition.timeout, stop));
  // The agent's own end says nothing about the service.
  if (stop.stop_requested()) co_return;

  outside_.record(probe, result, loop_.now());
  clocks_changed_.set();
}

io::Task<void> Api::run(std::stop_token stop) {
  io::Scope probes(loop_);
  (void)co_await clocks_changed_.wait({.stop = stop});

  while (!stop.stop_requested()) {
    clocks_changed_.reset();
    OutsideServices::Work work{.next = loop_.now() + kCopyPatience};
    if (follow_catalog()) work = outside_.advance(loop_.now());
    for (OutsideServices::Probe& probe : work.probes) probes.spawn(run_probe(std::move(probe), stop));

    (void)co_await io::sleep_for(loop_, kBetweenCheckRounds, stop);
    (void)co_await clocks_changed_.wait({work.next.value_or(io::Deadline().at), stop});
  }
  co_await probes.join();
}

}  // namespace steppe::consul

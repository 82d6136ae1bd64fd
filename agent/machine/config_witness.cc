#include "agent/machine/config_witness.h"

#include <algorithm>

#include "agent/schema/machine.pb.h"
#include "init/base/text.h"

namespace steppe::machine_api {
namespace {

constexpr Duration kWitnessPeriod = std::chrono::seconds(1), kLeaderLimit = std::chrono::seconds(3);
constexpr Duration kNetworkChange = std::chrono::seconds(6);  // dhcpcd is given five to end

}  // namespace

void ConfigWitness::note_caller(std::string_view peer) {
  // The machine's own tasks, by the default networks of their bridges, say nothing of its network.
  const auto is_own = [&](std::string_view start) { return peer.starts_with(start); };
  constexpr std::string_view kOwn[] = {"127.", "::1", "[::1]", "unix:", "172.17.", "172.26."};
  if (!peer.empty() && std::ranges::none_of(kOwn, is_own)) last_caller_ = loop_.now();
}

machine::ConfigTrial ConfigWitness::standard() const {
  const Cluster cluster = cluster_();
  const bool servers = cluster.joined && cluster.has_others;
  return {.needs_servers = servers, .needs_network = servers || last_caller_.has_value()};
}

void ConfigWitness::document_applied() {
  in_force_ = loop_.now() + kNetworkChange;
  applied_.set();
}

io::Task<machine::TrialEvidence> ConfigWitness::observe(endpoint::Caller& servers, std::stop_token stop) {
  const schema::EmptyRequest request;
  const endpoint::CallContext context{.home = &loop_,
                                      .deadline = io::Deadline::in(loop_, kLeaderLimit, std::move(stop))};
  const auto answer = co_await servers.call<endpoint::Method::kStatusTime>(request, context);

  // A heartbeat since the settings are in force shows the same.
  const Cluster cluster = cluster_();
  const bool beat = cluster.since_heartbeat && *cluster.since_heartbeat < loop_.now() - in_force_;
  const bool reached = cluster.joined && (answer.ok() || beat);
  co_return machine::TrialEvidence{
      .agent = true, .servers = reached, .network = (reached && cluster.has_others) || last_caller_ > in_force_};
}

io::Task<void> ConfigWitness::run(endpoint::Caller& servers, std::function<Cluster()> cluster, std::stop_token stop) {
  cluster_ = std::move(cluster);

  while ((co_await io::sleep_for(loop_, kWitnessPeriod, stop)).ok()) {
    if (loop_.now() < in_force_) continue;
    applied_.reset();
    const auto trial = co_await io::run_blocking(loop_, [this] { return machine::read_trial(root_); });
    if (!trial || !trial->running) {
      (void)co_await applied_.wait({.stop = stop});
      continue;
    }

    const machine::TrialEvidence evidence = co_await observe(servers, stop);
    (void)machine::report_evidence(root_, *trial, evidence);  // in memory
  }
}

Result<machine::ConfigTrial> trial_for(machine::ConfigTrial standard, const ConfigChange& change,
                                       std::string_view deadline) {
  if (!deadline.empty()) standard.limit = parse_duration(deadline).value_or(Duration(-1));
  if (standard.limit == Duration(0)) return standard;
  if (standard.limit < machine::kShortestTrial || standard.limit > machine::kLongestTrial)
    return {Code::kInvalid, "deadline: expected a duration from 15s to 9m, or 0 for no trial"};

  const auto changes = [&](const char* section) { return std::ranges::contains(change.live, section); };
  standard.running = changes("network") || changes("kernel") || changes("hardware");
  standard.needs_reboot = !change.need_reboot.empty();
  standard.needs_network =
      standard.needs_network && (standard.running || std::ranges::contains(change.need_reboot, "boot"));
  return standard;
}

}  // namespace steppe::machine_api

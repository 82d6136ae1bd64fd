#include "agent/server/services/dead_hosts.h"

#include <cerrno>

#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/services/derived_catalog.h"
#include "agent/server/services/service_rows.h"
#include "agent/server/services/withdrawals.h"
#include "agent/services/catalog/node_checks.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr Duration kHostProbePause = std::chrono::seconds(2);
constexpr Duration kHostProbeLimit = std::chrono::milliseconds(1500);  // TCP repeats a SYN after a second.
constexpr size_t kPortsProbed = 3, kHostsProbedAtOnce = 128;
constexpr int kWithdrawalsPerEntry = 2000;

class DeadHosts {
 public:
  DeadHosts(Core& core, io::Network& network) : core_(core), network_(network), probes_(core.loop) {}

  io::Task<void> run(std::stop_token stop) {
    const LeaderDuties::Work work = std::bind_front(&DeadHosts::withdraw, this);
    co_await core_.duties.run(Duty::kDeadHosts, work, std::move(stop));

    probes_.request_stop();
    co_await probes_.join();
  }

 private:
  struct Host {
    enum class State : uint8_t { kUnknown, kAlive, kDead };

    std::vector<schema::ServiceSet> sets;  // A silent node reports no changes.
    std::string address;
    std::set<uint16_t> ports;
    State state = State::kUnknown;
    std::optional<MonoTime> probe_at;  // absent during a probe, and if there is nothing to withdraw
  };

  io::Task<endpoint::Outcome<>> withdraw(DutyPass&) {
// Until this leader has judged, what the last one has found stands.
    const bool suspects_nobody = core_.settings.suspects.after == Duration::zero();
    if (!core_.suspects.judged() && !suspects_nobody) co_return endpoint::Outcome<>();

    follow_suspects();
    ItemBatch batch = changes();
    if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
    co_return endpoint::Outcome<>();
  }

  std::shared_ptr<Host> describe(const NodeId& id) const {
    const state::Snapshot snapshot = core_.store.snapshot();
    auto host = std::make_shared<Host>();
    for (const std::string& set_id : set_ids_of_node(snapshot, id)) {
      const auto set = stored_services(snapshot, set_id);
      if (!set || !has_owner(snapshot, set_id) || outlasts_disconnect(snapshot, set_id)) continue;

      host->sets.push_back(*set);
      for (const schema::ServiceInstance& service : set->services()) {
        if (service.port() > 0 && host->ports.size() < kPortsProbed)
          host->ports.insert(static_cast<uint16_t>(service.port()));
      }
    }

    const schema::ServiceSet* node =
        host->sets.empty() ? nullptr : core_.services().find(catalog::node_set_id(id.text()));
    if (node == nullptr) return host;

    if (const auto api = io::Address::parse(snapshot.node(id)->decode().http_addr()); api.ok())
      host->ports.insert(api->port);
    host->address = node->node_address();
    if (!host->address.empty() && !host->ports.empty()) host->probe_at = core_.loop.now();
    return host;
  }

  void follow_suspects() {
    const auto silent = core_.suspects.nodes();
    std::erase_if(hosts_, [&](const auto& entry) { return !std::ranges::binary_search(*silent, entry.first); });

    for (const NodeId& id : *silent) {
      std::shared_ptr<Host>& host = hosts_[id];
      if (host == nullptr) host = describe(id);
      if (!host->probe_at || *host->probe_at > core_.loop.now()) continue;

      host->probe_at.reset();
      probes_.spawn(probe(host));
    }
  }

  io::Task<void> probe_port(io::Address address, io::Scope& attempts) {
    const auto stream =
        co_await network_.connect(std::move(address), io::Deadline::in(core_.loop, kHostProbeLimit, attempts.token()));
    const bool unanswered =
        !stream.ok() && (stream.error().code() == Code::kTimeout || stream.error().sys_errno() == EHOSTUNREACH);
    if (!unanswered) attempts.request_stop();
  }

  io::Task<void> probe(std::shared_ptr<Host> host) {
    const Result<io::Permits::Held> turn = co_await turns_.take({.stop = probes_.token()});
    if (!turn.ok()) co_return;

    io::Scope attempts(core_.loop);
    const std::stop_callback relay(probes_.token(), [&attempts] { attempts.request_stop(); });
    for (const uint16_t port : host->ports) attempts.spawn(probe_port({.ip = host->address, .port = port}, attempts));
    co_await attempts.join();

    // A host that answers again may have rebooted, so only its agent's word brings its instances back.
    if (attempts.token().stop_requested()) {
      host->state = Host::State::kAlive;
      host->probe_at = core_.loop.now() + kHostProbePause;
    } else {
      host->state = Host::State::kDead;
      core_.log.warn("a silent host answers no connection: its instances are withdrawn", {{"address", host->address}});
    }
  }

  ItemBatch changes() const {
    const state::Snapshot snapshot = core_.store.snapshot();
    std::vector<schema::ServiceSet> sets;
    std::set<std::string> doubtful;
    for (const auto& [id, host] : hosts_) {
      if (host->state != Host::State::kAlive) doubtful.insert(id.text());
      for (const schema::ServiceSet& set : host->sets) {
        if (host->state == Host::State::kDead || snapshot.item(tables::kWithdrawnServices, set.id()))
          sets.push_back(set);
      }
    }

    std::map<std::string, std::string> wanted;
    if (!sets.empty()) wanted = choose_withdrawals(core_.services(), sets, doubtful);

    ItemBatch batch;
    snapshot.each_item(tables::kWithdrawnServices, "", state::Order::kForward, [&](const state::ItemView& row) {
      const auto found = wanted.find(std::string(row.id()));
      if (found == wanted.end()) batch.erase(tables::kWithdrawnServices, row.id());
      else if (found->second == row.value()) wanted.erase(found);
      return batch.size() < kWithdrawalsPerEntry;
    });
    for (const auto& [id, value] : wanted) {
      if (batch.size() < kWithdrawalsPerEntry) batch.put(tables::kWithdrawnServices, id, value);
    }
    return batch;
  }

  Core& core_;
  io::Network& network_;
  std::map<NodeId, std::shared_ptr<Host>> hosts_;  // the silent ones
  io::Permits turns_{core_.loop, kHostsProbedAtOnce};
  io::Scope probes_;
};

}  // namespace

io::Task<void> withdraw_dead_hosts(Core& core, io::Network& network, std::stop_token stop) {
  DeadHosts hosts(core, network);
  co_await hosts.run(std::move(stop));
}

}  // namespace steppe::server

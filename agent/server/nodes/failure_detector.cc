#include "agent/server/nodes/failure_detector.h"

#include <algorithm>
#include <set>

#include "agent/schema/gossip.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/state/edge/edge_nodes.h"
#include "init/base/text.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;

namespace {

constexpr Duration kListenEvery = std::chrono::milliseconds(250);
constexpr Duration kAskAgain = std::chrono::seconds(5);

}  // namespace

FailureDetector::FailureDetector(Core& core, connections::Pool& conn_pool)
    : core_(core),
      conn_pool_(conn_pool),
      after_(core.settings.suspects.after),
      version_(core.rng.next() / 2 + 1),
      changed_(core.loop) {
  // The other half is for the answer: time for TCP to send it four times.
  conn_pool_.ping_nodes(after_ / 2);
}

void FailureDetector::add_methods(endpoint::Dispatcher& dispatcher) {
  if (after_ == Duration::zero()) return;
  dispatcher.add<Method::kServerHearing>(core_.loop, [this](const auto& request, const auto& call, auto& reply) {
    return answer_leader(request.version(), call.deadline(), reply);
  });
}

io::Task<void> FailureDetector::listen(std::stop_token stop) {
  if (after_ == Duration::zero()) co_return;

  conn_pool_.report_nodes_to([this](const NodeId& node, MonoTime at) { heard_.note(node, at); });
  while (!stop.stop_requested()) {
    look();
    const MonoTime due = core_.loop.now() + kListenEvery;
    (void)co_await io::sleep_until(core_.loop, due, stop);
    // While this loop stood still it asked nobody: that is no silence of the nodes.
    if (const Duration late = core_.loop.now() - due; late > kListenEvery) heard_.excuse(late, core_.loop.now());
  }
  conn_pool_.report_nodes_to({});
}

void FailureDetector::look() {
  const MonoTime now = core_.loop.now();
  if (const std::string& own = conn_pool_.card().node_id; !own.empty())
    heard_.note(NodeId::parse(own).value_or(NodeId()), now);
  if (!heard_.sweep(now + -conn_pool_.paced(after_))) return;

  ++version_;
  changed_.pulse();
}

io::Task<Outcome<>> FailureDetector::answer_leader(uint64_t version, io::Deadline deadline,
                                                   schema::ServerHearingReply& reply) {
  while (version == version_) STEPPE_CO_TRY_VOID(co_await changed_.wait(deadline));
  reply.set_version(version_);
  for (const NodeId& node : heard_.nodes()) reply.mutable_nodes()->append(as_text(node.bytes));
  co_return Outcome<>();
}

io::Task<void> FailureDetector::poll(connections::ConnectionPtr server, std::shared_ptr<Report> report,
                                     std::stop_token stop) {
  schema::ServerHearingRequest request;
  const endpoint::CallContext context{.home = &core_.loop, .deadline = {.stop = stop}};
  while (!stop.stop_requested() && server->session->open_for_use()) {
    const auto reply = co_await server->caller->call<Method::kServerHearing>(request, context);
    report->cannot_say = !reply.ok() && server->session->open_for_use();
    if (report->cannot_say) (void)co_await io::sleep_for(core_.loop, kAskAgain, stop);
    if (!reply.ok()) continue;
    const std::string& ids = (*reply)->nodes();
    report->nodes = {};
    for (size_t at = 0; at + sizeof(Uuid) <= ids.size(); at += sizeof(Uuid))
      report->nodes.note(NodeId(load_le<Uuid>(ids.data() + at)), {});
    report->version = (*reply)->version();
    request.set_version(report->version);
  }
  report->asked = report->cannot_say = false;
  report->lost = server->session->last_heard();
}

bool FailureDetector::gather(Reports& reports, io::Scope& polls) {
  const MonoTime now = core_.loop.now();
  std::erase_if(reports, [this](const auto& entry) { return find_server(core_.servers, entry.first) == nullptr; });
  bool whole = true;
  for (const ServerInfo& server : core_.servers) {
    if (server.id == conn_pool_.card().server_id) continue;
    std::shared_ptr<Report>& report = reports[server.id];
    if (report == nullptr) report = std::make_shared<Report>(Report{.lost = now});
    if (connections::ConnectionPtr there = report->asked ? nullptr : conn_pool_.server(server.id); there != nullptr) {
      report->asked = true;
      polls.spawn(poll(std::move(there), report, polls.token()));
    }
    if (!report->asked && now - report->lost > after_) report->nodes = {};
    else if (report->version == 0 && !report->cannot_say) whole = false;
  }
  return whole;
}

bool FailureDetector::is_edge(const state::Snapshot& snapshot, const NodeId& id) {
  const uint64_t index = snapshot.table_index(state::Table::kNodes);
  if (std::exchange(edge_nodes_index_, index) != index) edge_nodes_ = {};
  if (edge_nodes_.contains(id)) return true;

  const auto node = snapshot.node(id);
  if (!node || !state::is_edge(*node)) return false;
  edge_nodes_.note(id, {});
  return true;
}

std::vector<Suspects::Ready> FailureDetector::ready_nodes(const state::Snapshot& snapshot, const Reports& reports) {
  std::vector<Suspects::Ready> out;
  const state::NodeColumns columns = snapshot.node_columns();
  size_t left = snapshot.node_count();
  out.reserve(left);
  for (uint32_t ordinal = 0; left > 0; ++ordinal) {
    const state::NodeFacts& facts = columns.facts(ordinal / state::kChunkRows);
    const uint32_t row = ordinal % state::kChunkRows;
    if ((facts.flags[row] & state::kNodeExists) == 0) continue;
    --left;
    if ((facts.flags[row] & state::kNodeReady) == 0) continue;
    const NodeId& id = facts.ids[row];
    const bool heard = heard_.contains(id) || std::ranges::any_of(reports, [&](const auto& entry) {
                         return entry.second->cannot_say || entry.second->nodes.contains(id);
                       });
    if (heard || !is_edge(snapshot, id)) out.push_back({id, columns.datacenter(facts.datacenter[row]), heard});
  }
  return out;
}

io::Task<endpoint::Outcome<>> FailureDetector::judge_once(Term& term, DutyPass& pass) {
  if (!gather(term.reports, pass.tasks) || core_.loop.now() < term.judges_from) co_return endpoint::Outcome<>();

  const state::Snapshot snapshot = core_.store.snapshot();
  const std::vector<Suspects::Ready> ready = ready_nodes(snapshot, term.reports);
  Suspects::News news = core_.suspects.judge(ready, core_.loop.now());
  tell(news);

// The leader before may have suspected any.
  if (!std::exchange(term.has_judged, true))
    std::ranges::transform(ready, std::back_inserter(news.cleared), &Suspects::Ready::id);
  wake_blocked(news.cleared);
  co_return endpoint::Outcome<>();
}

io::Task<void> FailureDetector::judge(std::stop_token stop) {
  if (after_ == Duration::zero()) co_return;

// After a start of all servers, nodes are still on their way back.
  Term term{.judges_from = core_.loop.now() + after_};
  const LeaderDuties::Work work = [&](DutyPass& pass) { return judge_once(term, pass); };
  co_await core_.duties.run(Duty::kSuspects, work, std::move(stop));

  core_.suspects.clear();
  tell({});
}

void FailureDetector::tell(const Suspects::News& news) {
  core_.metrics.set(telemetry::Metric::kNodesSuspected, static_cast<double>(core_.suspects.nodes()->size()));
  if (!news.suspected.empty())
    core_.log.warn("nodes are silent: nothing new is placed there",
                   {{"count", news.suspected.size()}, {"first", news.suspected.front()}});
  for (const std::string& site : news.silent_sites)
    core_.log.warn(
        "most of a datacenter fell silent at once: its nodes get more time before they are down",
        {{"datacenter", site}, {"site_heartbeat_grace", format_duration(core_.settings.suspects.site_grace)}});
}

void FailureDetector::wake_blocked(const std::vector<NodeId>& usable) {
  const state::Snapshot snapshot = core_.store.snapshot();
  std::set<std::string> classes;
  for (const NodeId& id : usable) {
    if (const auto node = snapshot.node(id); node && node->placeable()) classes.emplace(node->computed_class());
  }
  // No entry of the log says so: an evaluation that is being worked on at this index has missed it.
  for (const std::string& one : classes) enqueue_unblocked(core_, core_.blocked.unblock(one, snapshot.index() + 1));
}

}  // namespace steppe::server

#include "agent/server/ingress/reach_prober.h"

#include <algorithm>
#include <format>

#include "agent/ingress/ingress_job.h"
#include "agent/schema/alloc.pb.h"
#include "agent/server/ingress/asking_jobs.h"
#include "agent/server/names/member_addresses.h"
#include "agent/state/settings/cluster_settings.h"

namespace steppe::ingress {
namespace {

constexpr size_t kTargetsPerCall = 128;
constexpr int kMaxReachCalls = 4;
constexpr Duration kReachCallLimit = std::chrono::seconds(30), kVisitsPause = std::chrono::seconds(3);

std::string outage_of(const state::Snapshot& snapshot, const state::AllocView& view, const schema::Allocation& alloc) {
  const auto& ports = alloc.allocated_resources().shared().ports();
  const auto https = std::ranges::find(ports, "https", &schema::AllocatedPortMapping::label);
  const auto node = snapshot.node(view.node_id());

  std::string cause = "its allocation is " + alloc.client_status();
  if (!node || node->status() != state::NodeStatus::kReady) cause = "that node is down";
  else if (view.client_status() == state::ClientStatus::kRunning) cause = "its check fails";
  return std::format("the ingress does not answer on port {} of node {}: {}",
                     https == ports.end() ? 443 : https->value(), alloc.node_name(), cause);
}

IngressFacts facts_of_ingress(const state::Snapshot& snapshot, const std::optional<Place>& place) {
  IngressFacts facts;
  facts.closes_label_ports = cluster_settings::kPrivatePorts.is_on(snapshot);
  for (const NodeId& id : server::unusual_ingress_nodes(snapshot).unmarked) {
    if (const auto node = snapshot.node(id)) facts.unmarked_node = node->name();
  }

  const auto allocs = snapshot.allocs_by_job(kNamespace, kJob, state::Incarnation::kCurrent);
  if (allocs.empty()) {
    facts.outage = "the ingress is not placed on any node";
    facts.relays = true;
    return facts;
  }

  const state::AllocView newest = std::ranges::max(allocs, {}, &state::AllocView::create_index);
  const schema::Allocation alloc = newest.decode(state::WithJob::kNo);
  const auto caddy = alloc.task_states().find(std::string(kTask));
  facts.run = std::format("{}/{}", alloc.id(), caddy == alloc.task_states().end() ? 0 : caddy->second.restarts());
  const auto node = snapshot.node(newest.node_id());
  facts.relays = !node || relays(*node);
  if (place) facts.node_name = place->node_name;
  else facts.outage = outage_of(snapshot, newest, alloc);
  return facts;
}

}  // namespace

void ReachProber::forget() {
  follow({});
  facts_index_ = 0;
}

void ReachProber::look(const state::Snapshot& snapshot, io::Scope& tasks) {
  const std::optional<Place> place = place_of_ingress(core_.services());
  if (std::exchange(facts_index_, snapshot.index()) != snapshot.index()) {
    const IngressFacts facts = facts_of_ingress(snapshot, place);
    if (std::exchange(facts_, facts) != facts) ++facts_version_;
  }
  if (!place) return alloc_id_.clear();

  const MonoTime now = core_.loop.now();
  if (std::exchange(alloc_id_, place->alloc_id) != place->alloc_id) schedule_.try_again(now);
  if (calls_ == kMaxReachCalls) return;

  // The reply also says how the visitors of quiet targets have fared.
  const std::vector<schema::IngressTarget> due = schedule_.take_due(now, kTargetsPerCall);
  if (due.empty() && (now < asked_at_ + kVisitsPause || !schedule_.has_quiet_targets())) return;

  schema::IngressReachRequest request;
  request.set_node_id(place->node_id);
  request.set_ingress_alloc_id(place->alloc_id);
  request.mutable_targets()->Add(due.begin(), due.end());
  for (const schema::IngressTarget& target : due) {
    if (!facts_.relays) request.add_addresses(target.address());
  }

  ++calls_;
  asked_at_ = now;
  tasks.spawn(ask_node(std::move(request), tasks.token()));
}

io::Task<void> ReachProber::ask_node(schema::IngressReachRequest request, std::stop_token stop) {
  endpoint::CallContext context{.home = &core_.loop,
                                .peer = {.role = endpoint::CertificateRole::kServer},
                                .deadline = io::Deadline::in(core_.loop, kReachCallLimit, std::move(stop))};
  const auto answer = co_await nodes_.call<endpoint::Method::kIngressReach>(request, std::move(context));
  --calls_;

  schema::IngressReachReply reply = answer.ok() ? std::move(**answer) : schema::IngressReachReply();
  // UPGRADE-FROM(0.3.0): its nodes only connect.
  if (reply.attempts().empty()) {
    for (const std::string& failure : reply.failures()) reply.add_attempts()->set_direct_failure(failure);
  }

  const bool has_answered = reply.attempts_size() == request.targets_size();
  for (int i = 0; i < request.targets_size(); ++i)
    schedule_.note(request.targets(i), has_answered ? &reply.attempts(i) : nullptr, core_.loop.now());
  for (const auto& [key, was_answered] : reply.visits()) schedule_.note_visit(key, was_answered, core_.loop.now());
}

}  // namespace steppe::ingress

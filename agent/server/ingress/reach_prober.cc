#include "agent/server/ingress/reach_prober.h"

#include <algorithm>
#include <format>

#include "agent/ingress/ingress_job.h"
#include "agent/schema/alloc.pb.h"
#include "agent/server/names/member_addresses.h"
#include "agent/state/settings/cluster_settings.h"
#include "init/base/or_default.h"
#include "init/base/text.h"

namespace steppe::ingress {
namespace {

constexpr size_t kAddressesPerCall = 128, kMaxReachFailureBytes = 120;
constexpr Duration kReachCallLimit = std::chrono::seconds(8), kReachPause = std::chrono::seconds(20);
constexpr Duration kReachPauseStep = std::chrono::seconds(1);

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
    return facts;
  }

  const state::AllocView newest = std::ranges::max(allocs, {}, &state::AllocView::create_index);
  const schema::Allocation alloc = newest.decode(state::WithJob::kNo);
  const auto caddy = alloc.task_states().find(std::string(kTask));
  facts.run = std::format("{}/{}", alloc.id(), caddy == alloc.task_states().end() ? 0 : caddy->second.restarts());
  if (place) facts.node_name = place->node_name;
  else facts.outage = outage_of(snapshot, newest, alloc);
  return facts;
}

}  // namespace

void ReachProber::follow(const std::set<std::string>& addresses) {
  const auto is_gone = [&](const auto& entry) { return !addresses.contains(entry.first); };
  std::erase_if(schedules_, is_gone);
  std::erase_if(connections_, is_gone);

  for (const std::string& address : addresses) {
    // Only Caddy resolves an address that is a name.
    if (address.ends_with(":0")) connections_.try_emplace(address, "the service has no port");
    else if (or_default(io::Address::parse(address)).ip.empty()) connections_.try_emplace(address);
    else schedules_.try_emplace(address, Schedule{core_.loop.now()});
  }
}

void ReachProber::forget() {
  follow({});
  facts_index_ = 0;
}

void ReachProber::look(const state::Snapshot& snapshot, io::Scope& tasks) {
  const std::optional<Place> place = place_of_ingress(core_.services());
  if (std::exchange(facts_index_, snapshot.index()) != snapshot.index()) {
    const IngressFacts facts = facts_of_ingress(snapshot, place);
    if (std::exchange(facts_, facts) != facts) ++version_;
  }
  if (!place) return alloc_id_.clear();
  if (is_asking_) return;

  const bool has_moved = std::exchange(alloc_id_, place->alloc_id) != place->alloc_id;
  std::vector<std::pair<MonoTime, std::string>> due;
  for (auto& [address, schedule] : schedules_) {
    if (has_moved) schedule = {core_.loop.now()};
    if (schedule.due <= core_.loop.now()) due.emplace_back(schedule.due, address);
  }
  if (due.empty()) return;

  std::ranges::sort(due);
  due.resize(std::min(due.size(), kAddressesPerCall));
  schema::IngressReachRequest request;
  request.set_node_id(place->node_id);
  request.set_ingress_alloc_id(place->alloc_id);
  for (const auto& [when, address] : due) request.add_addresses(address);
  is_asking_ = true;
  tasks.spawn(ask_node(std::move(request), tasks.token()));
}

io::Task<void> ReachProber::ask_node(schema::IngressReachRequest request, std::stop_token stop) {
  endpoint::CallContext context{.home = &core_.loop,
                                .peer = {.role = endpoint::CertificateRole::kServer},
                                .deadline = io::Deadline::in(core_.loop, kReachCallLimit, std::move(stop))};
  const auto reply = co_await nodes_.call<endpoint::Method::kIngressReach>(request, std::move(context));
  is_asking_ = false;

  // A node that does not answer says nothing of the instances.
  const bool has_answered = reply.ok() && (*reply)->failures_size() == request.addresses_size();
  for (int i = 0; i < request.addresses_size(); ++i) {
    if (has_answered) note(request.addresses(i), to_utf8((*reply)->failures(i).substr(0, kMaxReachFailureBytes)));
    else note(request.addresses(i), std::nullopt);
  }
}

void ReachProber::note(const std::string& address, const std::optional<std::string>& failure) {
  const auto found = schedules_.find(address);
  if (found == schedules_.end()) return;

  Schedule& schedule = found->second;
  schedule.failures = failure == "" ? 0 : schedule.failures + 1;
  const Duration pause =
      schedule.failures == 0 ? kReachPause : std::min(kReachPauseStep * schedule.failures, kReachPause);
  schedule.due = core_.loop.now() + pause;

  // One failure may be of an instance that is just starting or stopping.
  if (schedule.failures == 1 || (connections_.contains(address) && connections_.at(address) == failure)) return;
  connections_[address] = failure;
  ++version_;
}

}  // namespace steppe::ingress

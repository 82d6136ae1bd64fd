// Decides what a node runs when it returns from a reboot, or from a gap in its link (decision 0280).
#include <algorithm>

#include "agent/client/alloc/reboot_rules.h"
#include "agent/client/client.h"
#include "agent/client/updates/fallback.h"
#include "agent/model/edge.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {
namespace {

// An allocation on a share that hangs must not keep its node from registering.
constexpr Duration kRecoveryPatience = std::chrono::seconds(2), kRecoveryLook = std::chrono::milliseconds(2);

}  // namespace

// An edge node may be without any other for weeks.
io::Task<void> Client::start_unless_failed_over(std::string alloc_id) {
  constexpr Duration kHolderRetry = std::chrono::seconds(3);
  const auto waits = [&] {
    return find(alloc_id) != nullptr && (find(alloc_id)->held() || find(alloc_id)->recovering());
  };

  for (std::string logged; config_.check_not_failed_over && !model::is_edge(node()) && waits();) {
    const Result<> checked = co_await config_.check_not_failed_over(find(alloc_id)->alloc(), scope_.token());
    if (checked.ok()) break;

    const std::string why = checked.error().message();
    if (std::exchange(logged, why) != why)
      logger_.warn("an allocation waits for a server", {{"alloc_id", alloc_id}, {"why", why}});
    if (!(co_await io::sleep_for(loop_, kHolderRetry, scope_.token())).ok()) co_return;
  }

  AllocRunner* alloc = find(alloc_id);
  if (alloc == nullptr || collecting_.contains(alloc_id) || awaits_reconnect_verdict(alloc->alloc())) co_return;
  if (alloc->held())
    logger_.warn("no server has answered since the reboot: an allocation starts", {{"alloc_id", alloc_id}});
  alloc->allow_start();
}

io::Task<void> Client::start_without_servers() {
  const MonoTime began = loop_.now();
  const Duration brief = std::min(kBriefRebootWait, config_.reboot_wait);
  for (const Duration waited : {brief, config_.reboot_wait}) {
    const Result<> slept = co_await io::sleep_until(loop_, began + waited, scope_.token());
    if (!slept.ok()) co_return;

    for (const auto& [id, alloc] : allocs_) {
      const schema::TaskGroup* group = group_of(alloc->alloc());
      const bool kept_for_it = model::is_edge(node()) && group != nullptr && !group->has_disconnect();
      if (reboot_patience(alloc->alloc(), kept_for_it ? brief : config_.reboot_wait) != waited ||
          collecting_.contains(id))
        continue;
      if (awaits_reconnect_verdict(alloc->alloc())) continue;

      scope_.spawn(start_unless_failed_over(id));
    }
  }
}

io::Task<void> Client::fall_back_without_servers() {
  constexpr Duration kFallbackLook = std::chrono::seconds(3);
  while ((co_await io::sleep_for(loop_, kFallbackLook, scope_.token())).ok() && !leaving_) {
    if (!collecting_.empty() || (!reports_fail_ && !context_->without_servers())) continue;

    // The servers' order to stop is fetched again with their next list.
    for (const std::string& id : fall_back(allocs_)) seen_.erase(id);
  }
}

// Those that the servers have stopped know it by now.
void Client::allow_confirmed(const std::set<std::string>& listed) {
  for (const auto& [id, alloc] : allocs_) {
    if (listed.contains(id) && !awaits_reconnect_verdict(alloc->alloc())) alloc->allow_start();
  }
}

// A lost allocation is kept only if the servers hear of it before its node is ready.
io::Task<void> Client::mark_live_allocs() {
  const MonoTime limit = loop_.now() + kRecoveryPatience;
  const auto recovering = [](const auto& entry) { return entry.second->recovering(); };
  while (std::ranges::any_of(allocs_, recovering) && loop_.now() < limit && !scope_.token().stop_requested())
    (void)co_await io::sleep_for(loop_, kRecoveryLook, scope_.token());

  for (const auto& [id, alloc] : allocs_) {
    if (!alloc->finished()) dirty_.insert(id);
  }
}

// Is true once for each loss of an allocation that could go on here.
bool Client::should_reclaim(const schema::Allocation& theirs) {
  const AllocRunner* own = find(theirs.id());
  if (own == nullptr || theirs.client_status() != "lost" || !theirs.next_allocation().empty()) return false;
  if (config_.boot_id.empty() || own->stopping() || own->finished()) return false;

  return std::exchange(reclaimed_[theirs.id()], theirs.alloc_modify_index()) != theirs.alloc_modify_index();
}

// Registers again with a report of all allocations. The next list has the servers' decision.
io::Task<void> Client::reclaim_lost() {
  report_all_ = true;
  node_changed_.set();
  (void)co_await reported_all_.wait({.stop = scope_.token()});
}

}  // namespace steppe::client

#include "agent/volumes/sets/data_loss.h"

#include <algorithm>
#include <format>

#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/sets/backup_payload.h"
#include "init/base/text.h"

namespace steppe::volumes {
namespace {

constexpr int kRenewalNotesPerLimit = 6;

// A renewal is dated ahead by this much, so that only few renewals change the row.
Duration renewal_span(const DataSet& set) {
  return set.policy.max_loss.value_or(std::chrono::minutes(15)) / kRenewalNotesPerLimit;
}

// A task that is only cut off writes on until its lease ends. Without a lease, a home that is away counts until its last
// contact, since nothing is known of the time after that.
WallTime writes_until(const state::Snapshot& snapshot, const DataSet& set, WallTime now) {
  const auto is_elsewhere = [&](const schema::Home& home) { return home.copies(0).node_id() != set.node_id(); };
  if (std::ranges::any_of(set.homes, is_elsewhere)) return now;

  if (const std::optional<WallTime> stopped = stopped_at(snapshot, set)) return *stopped;
  const auto node = find_node(snapshot, set.node_id());
  const Duration lease = set.policy.lease.value_or(Duration());
  if (!node || set.home_state != DataState::kAway) return now + lease;

  WallTime until{(node->status_updated_at() + 1) * std::nano::den};
  if (set.policy.lease && set.standby.leased_until() > set.standby.copied_at()) {
    // A returning node gets its lease before it counts as up. After a power cut of all servers, a node is found down
    // much later than it was last heard.
    const WallTime leased_until{set.standby.leased_until()};
    until = std::clamp(until, leased_until + -renewal_span(set), leased_until);
  }
  return std::min(now, until) + lease;
}

// When the repository's last restore replaced the live data, or 0.
int64_t replaced_at(const schema::BackupRepository& row) {
  return row.restore().status() == "complete" && row.restore().beside().empty() ? row.restore().ended_at() : 0;
}

// A failover to a copy from before a restore brings back writes that the former home's later backups never had.
bool has_undone_restore(const DataSet& set) {
  const schema::Failover& failover = set.standby.failover();
  const auto is_by_restore = [&](const auto& row) { return row.restore().failover_id() == failover.id(); };
  if (!failover.installed() || failover.node_id() != set.node_id() ||
      std::ranges::any_of(set.repositories, is_by_restore))
    return false;

  return std::ranges::any_of(set.repositories, [&](const schema::BackupRepository& row) {
    const int64_t restored_at = replaced_at(row);
    return failover.copied_at() < restored_at && restored_at <= row.latest().time() &&
           row.latest().node_name() != failover.node_name();
  });
}

}  // namespace

std::optional<Duration> DataLoss::least() const {
  if (by_failover && by_restore) return std::min(*by_failover, *by_restore);
  return by_failover ? by_failover : by_restore;
}

DataLoss data_loss(const state::Snapshot& snapshot, const DataSet& set, WallTime now) {
  const WallTime until = writes_until(snapshot, set, now);
  const auto since = [until](WallTime saved) { return std::max(Duration(), until - saved); };

  DataLoss loss;
  if (!has_undone_restore(set)) loss.by_restore = backed_up_at(snapshot, set).transform(since);
  const bool is_of_home = set.standby.moment().node_id() == set.node_id() && set.standby.node_id() != set.node_id();
  const bool is_sound = !has_partial_copy(snapshot, set) && set.standby.damage().empty() && !restored_after_copy(set);
  if (is_of_home && is_sound && has_usable_copy(snapshot, set))
    loss.by_failover = since(WallTime{set.standby.copied_at()});
  return loss;
}

void note_renewal(const DataSet& set, WallTime now, schema::Standby& row) {
  if (row.leased_until() < now.unix_ns || set.home_state == DataState::kAway)
    row.set_leased_until((now + renewal_span(set)).unix_ns);
}

std::optional<WallTime> stopped_at(const state::Snapshot& snapshot, const DataSet& set) {
  const auto writer = set.homes.empty() ? std::nullopt : find_alloc(snapshot, set.homes.front().copies(0).alloc_id());
  if (!writer || writer->client_status() != state::ClientStatus::kComplete) return std::nullopt;

  int64_t ended_at = writer->modify_time();
  for (const state::AllocView& alloc : allocs_of(snapshot, set)) {
    if (alloc.node_id() != writer->node_id()) continue;
    // The node may have failed under an allocation of another group, or under the next one.
    const bool was_lost = alloc.client_status() == state::ClientStatus::kLost;
    if (!alloc.client_terminal() || (was_lost && alloc.modify_index() > writer->modify_index())) return std::nullopt;
    ended_at = std::max(ended_at, alloc.modify_time());
  }

  for (const state::AllocView& alloc : visitors_of(snapshot, set, set.node_id(), Access::kWrite)) {
    if (!alloc.client_terminal() || alloc.client_status() == state::ClientStatus::kLost) return std::nullopt;
    ended_at = std::max(ended_at, alloc.modify_time());
  }
  for (const schema::Home& home : set.homes) ended_at = std::max(ended_at, home.visited_at());
  return WallTime{ended_at};
}

std::optional<WallTime> restored_after_copy(const DataSet& set) {
  int64_t latest = 0;
  for (const schema::BackupRepository& row : set.repositories) latest = std::max(latest, replaced_at(row));
  if (!set.standby.has_moment() || latest <= set.standby.copied_at()) return std::nullopt;
  return WallTime{latest};
}

bool meets_former_home(const DataSet& set) {
  const auto has_files = [](const schema::HomeData& data) {
    return data.kind() != model::kStickyDisk && data.moved_to().empty() && data.fault().empty() && !is_unchanged(data);
  };
  return std::ranges::any_of(set.homes, [&](const schema::Home& home) {
    const schema::HomeCopy* former = copy_on(home, set.standby.node_id());
    return former != nullptr && !former->released() && std::ranges::any_of(former->data(), has_files);
  });
}

Result<> check_loss_is_agreed(const state::Snapshot& snapshot, const DataSet& set, WallTime now) {
  if (restored_after_copy(set)) return {Code::kDenied, "the copy is from before its restore"};

  const std::optional<Duration> loss = data_loss(snapshot, set, now).by_failover;
  if (!loss) return {Code::kDenied, "no node that is up has a whole and sound copy"};
  if (set.policy.overlaps) return {};
  if (*loss > Duration() && (set.standby.shut_down() || stopped_at(snapshot, set)))
    return {Code::kDenied, "its stop was planned, and the copy is from before that"};
  if (set.policy.max_loss && *loss > *set.policy.max_loss)
    return {Code::kDenied,
            "the copy lacks more than the " + format_duration(*set.policy.max_loss) + " that it may lose"};
  return {};
}

std::string describe_loss(std::optional<Duration> loss) {
  if (!loss) return "everything";
  if (*loss == Duration()) return "nothing";
  return std::format("up to {} of writes", format_duration(std::chrono::ceil<std::chrono::seconds>(*loss)));
}

}  // namespace steppe::volumes

#include "agent/ingress/probe_schedule.h"

#include <algorithm>
#include <ranges>

#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::ingress {
namespace {

using Outcome = Observation::Result;

constexpr Duration kUsualPause = std::chrono::seconds(20), kLongestQuietPause = std::chrono::hours(1);
constexpr Duration kLongestDirectPause = std::chrono::minutes(2), kPauseAfterVisit = std::chrono::seconds(10);
constexpr MonoTime kNever{std::numeric_limits<int64_t>::max()};
constexpr size_t kMaxCauseBytes = 120;

Duration doubled(Duration first, int times, Duration longest) {
  return std::min(first * (int64_t{1} << std::clamp(times, 0, 20)), longest);
}

bool is_ip_and_port(std::string_view address) {
  const std::string_view host = address.substr(0, address.rfind(':'));
  return kernel::IpAddress::parse(host.starts_with('[') ? host.substr(1, host.size() - 2) : host).ok();
}

// Says nothing of the way.
Observation result_of(const schema::IngressTarget& asked, const schema::IngressAttempt& attempt) {
  const auto with = [](Outcome result, const std::string& cause) {
    return Observation{result, to_utf8(cause.substr(0, kMaxCauseBytes))};
  };

  if (!attempt.relay_failure().empty())
    return with(attempt.node_is_absent() ? Outcome::kNodeAbsent : Outcome::kNoConnection, attempt.relay_failure());
  if (!attempt.direct_failure().empty() && !asked.tries_relay())
    return with(Outcome::kNoConnection, attempt.direct_failure());
  return with(attempt.answer_failure().empty() ? Outcome::kAnswered : Outcome::kNoHttp, attempt.answer_failure());
}

}  // namespace

void ProbeSchedule::follow(const std::map<std::string, ProbeTarget>& targets, MonoTime now) {
  const auto is_gone = [&](const auto& entry) { return !targets.contains(entry.first); };
  std::erase_if(entries_, is_gone);
  std::erase_if(observations_, is_gone);

  for (const auto& [key, target] : targets) {
    // Only Caddy resolves an address that is a name.
    if (target.port == 0 || !is_ip_and_port(target.address)) {
      observations_[key] =
          target.port == 0 ? Observation{Outcome::kNoConnection, "the service has no port"} : Observation();
      entries_.erase(key);
      continue;
    }

    const auto [found, is_new] = entries_.try_emplace(key, Entry{target, now, kNever});
    Entry& entry = found->second;
    const ProbeTarget old = std::exchange(entry.target, target);
    if (is_new && target.stored) {
      observations_[key] = *target.stored;
      entry.direct_failures = target.stored->is_relayed == true ? 2 : 0;
      plan(entry, Outcome::kAnswered, now);
    } else if (old.address != target.address || old.tries_direct != target.tries_direct ||
               old.tries_relay != target.tries_relay) {
      entry = {.target = target, .due = now, .direct_due = kNever, .is_asked = entry.is_asked};
      version_ += observations_.erase(key);
    }
  }
}

void ProbeSchedule::try_again(MonoTime now) {
  for (Entry& entry : entries_ | std::views::values) {
    const bool is_relayed_and_quiet = entry.due == kNever && (entry.direct_failures > 0 || !entry.target.tries_direct);
    if (!is_relayed_and_quiet) entry.due = now;
    else if (entry.target.tries_direct) entry.direct_due = now;
  }
}

std::vector<schema::IngressTarget> ProbeSchedule::take_due(MonoTime now, size_t most) {
  std::vector<Entry*> due;
  for (Entry& entry : entries_ | std::views::values) {
    if (!entry.is_asked && std::min(entry.due, entry.direct_due) <= now) due.push_back(&entry);
  }
  std::ranges::stable_sort(due, {}, [](const Entry* entry) { return entry->due; });

  std::vector<schema::IngressTarget> targets;
  for (Entry* entry : due | std::views::take(most)) {
    entry->is_asked = true;
    schema::IngressTarget& target = targets.emplace_back();
    if (entry->target.tries_direct) target.set_address(entry->target.address);
    target.set_host(entry->target.host);
    target.set_alloc_id(entry->target.alloc_id);
    target.set_port(entry->target.port);
    target.set_tries_relay(entry->target.tries_relay && entry->due <= now);
  }
  return targets;
}

void ProbeSchedule::note(const schema::IngressTarget& asked, const schema::IngressAttempt* attempt, MonoTime now) {
  const std::string key = target_key(asked.alloc_id(), asked.port());
  const auto found = entries_.find(key);
  if (found == entries_.end()) return;

  Entry& entry = found->second;
  entry.is_asked = false;
  if (asked.address() != (entry.target.tries_direct ? entry.target.address : "")) return;

  const bool has_failed_directly = attempt != nullptr && !attempt->direct_failure().empty();
  if (attempt != nullptr) entry.direct_failures = has_failed_directly ? entry.direct_failures + 1 : 0;
  if (entry.target.tries_relay && !asked.tries_relay() && (attempt == nullptr || has_failed_directly)) {
    entry.direct_due = now + doubled(kUsualPause, entry.direct_failures - 2, kLongestDirectPause);
    return;
  }

  Observation seen = attempt == nullptr ? Observation() : result_of(asked, *attempt);
  if (observations_.contains(key)) seen.is_relayed = observations_.at(key).is_relayed;

  // One failure may be of an instance that is just starting or stopping. Caddy reloads for a change of the way, unless
  // the target is quiet.
  const bool has_connected = seen.result == Outcome::kAnswered || seen.result == Outcome::kNoHttp;
  const bool is_way_unsure = has_connected && entry.direct_failures == 1 && !entry.target.is_quiet;
  if (has_connected && !is_way_unsure) seen.is_relayed = has_failed_directly || asked.address().empty();

  entry.failures = seen.result == Outcome::kAnswered && !is_way_unsure ? 0 : entry.failures + 1;
  entry.tried_at = now;
  plan(entry, seen.result, now);
  if (entry.failures != 1) observe(key, std::move(seen));
}

void ProbeSchedule::plan(Entry& entry, Observation::Result result, MonoTime now) {
  // An attempt costs a node nothing while it is not connected.
  const bool is_costly = entry.target.is_quiet && result != Outcome::kNodeAbsent && result != Outcome::kUnknown;
  entry.direct_due = kNever;
  if (entry.failures > 0) {
    entry.due =
        now + doubled(std::chrono::seconds(1), entry.failures - 1, is_costly ? kLongestQuietPause : kUsualPause);
    return;
  }

  entry.due = entry.target.is_quiet ? kNever : now + kUsualPause;
  if (entry.target.is_quiet && entry.target.tries_direct && entry.direct_failures > 0)
    entry.direct_due = now + kUsualPause;
}

void ProbeSchedule::note_visit(const std::string& key, bool was_answered, MonoTime now) {
  const auto found = entries_.find(key);
  if (found == entries_.end() || was_answered == (found->second.failures == 0)) return;

  Entry& entry = found->second;
  entry.due = std::min(entry.due, std::max(now, entry.tried_at + kPauseAfterVisit));
}

bool ProbeSchedule::has_quiet_targets() const {
  return std::ranges::any_of(entries_, [](const auto& entry) { return entry.second.target.is_quiet; });
}

void ProbeSchedule::observe(const std::string& key, Observation observation) {
  if (observations_.contains(key) && observations_.at(key) == observation) return;
  observations_[key] = std::move(observation);
  ++version_;
}

}  // namespace steppe::ingress

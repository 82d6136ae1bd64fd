#include "agent/monitoring/conditions/tracker.h"

#include <algorithm>

namespace steppe::conditions {
namespace {

constexpr Duration kLongestValidity = std::chrono::hours(1);  // the wall clock may be stepped meanwhile

}  // namespace

Tracker::Tracker(ConditionMap stored) : active_(std::move(stored)) {
  for (const auto& [id, condition] : active_) subjects_[Subject::of(condition)].first_found.try_emplace(id);
}

void Tracker::update(Findings findings, MonoTime now, WallTime wall) {
  Watched& watched = subjects_[findings.subject];
  due_.erase({watched.due, findings.subject});

  for (const auto& [id, first] : std::exchange(watched.first_found, {})) {
    if (findings.found.contains(id)) {
      watched.first_found[id] = first;
    } else {
      pending_.erase(id);
      if (active_.contains(id)) changed_.insert(id);
      version_ += active_.erase(id);
    }
  }

  std::optional<Duration> again = findings.valid_for;
  for (auto& [id, finding] : findings.found) {
    const bool was_active = active_.contains(id);
    schema::Condition& kept = was_active ? active_[id] : pending_[id];
    finding.condition.set_since(kept.since() != 0 ? kept.since() : wall.unix_ns);
    kept = std::move(finding.condition);
    if (was_active) continue;

    const Duration left = finding.hold - (now - watched.first_found.try_emplace(id, now).first->second);
    if (left > Duration::zero()) {
      again = std::min(left, again.value_or(left));
    } else {
      active_.insert(pending_.extract(id));
      changed_.insert(id);
      ++version_;
    }
  }

  if (again) {
    watched.due = now + std::min(*again, kLongestValidity);
    due_.emplace(watched.due, findings.subject);
  } else if (watched.first_found.empty()) {
    subjects_.erase(findings.subject);
  }
}

std::vector<Subject> Tracker::take_due(MonoTime now) {
  std::vector<Subject> out;
  while (!due_.empty() && due_.begin()->first <= now) out.push_back(due_.extract(due_.begin()).value().second);
  return out;
}

std::vector<const schema::Condition*> Tracker::all_of(const Subject& subject) const {
  std::vector<const schema::Condition*> out;
  const auto watched = subjects_.find(subject);
  if (watched == subjects_.end()) return out;

  out.reserve(watched->second.first_found.size());
  for (const auto& [id, first] : watched->second.first_found)
    out.push_back(&(active_.contains(id) ? active_ : pending_).at(id));
  return out;
}

std::set<std::string> Tracker::active_of(const Subject& subject) const {
  std::set<std::string> out;
  const auto watched = subjects_.find(subject);
  if (watched == subjects_.end()) return out;

  for (const auto& [id, first] : watched->second.first_found) {
    if (active_.contains(id)) out.insert(id);
  }
  return out;
}

}  // namespace steppe::conditions

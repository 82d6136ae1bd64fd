#include "agent/monitoring/conditions/election_history.h"

#include <format>
#include <utility>

namespace steppe::conditions {
namespace {

constexpr size_t kTooManyElections = 6;
constexpr std::chrono::minutes kElectionWindow{10};

}  // namespace

void ElectionHistory::note_leader(uint64_t term, MonoTime now) {
  // The first leader that a server meets may have been elected long ago.
  const uint64_t before = std::exchange(term_, term);
  if (before == 0 || before == term) return;

  elections_.push_back(now);
  if (elections_.size() > kTooManyElections) elections_.pop_front();
}

void ElectionHistory::examine(MonoTime now, Findings& out) const {
  if (elections_.size() < kTooManyElections || now - elections_.front() > kElectionWindow) return;

  out.add(kLeaderUnstable, "",
          {std::format("the servers have elected a leader at least {} times in {} minutes, and each election "
                       "interrupts backups, restores and standby copies",
                       kTooManyElections, kElectionWindow.count()),
           "check the servers for busy processors, slow disks and packet loss: they must answer each other within a "
           "second"});
}

}  // namespace steppe::conditions

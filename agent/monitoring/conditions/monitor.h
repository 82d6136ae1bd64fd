#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/monitoring/conditions/content_conditions.h"
#include "agent/monitoring/conditions/job_conditions.h"
#include "agent/monitoring/conditions/tracker.h"
#include "agent/server/core/certificate_expiry.h"
#include "agent/server/core/core.h"
#include "agent/server/membership/autopilot.h"
#include "agent/server/membership/election_history.h"
#include "agent/server/names/name_clashes.h"
#include "agent/telemetry/report.h"

namespace steppe::conditions {

// Keeps the cluster's conditions, on the leader. The jobs and nodes whose rows have changed (duty_list.cc) are
// examined on the thread pool. Everything is examined once after an election; an idle cluster costs one look at its
// servers a second. Conditions live in memory, so they are reported even when the log cannot be written. Loop thread only.
class Monitor {
 public:
  using Members = std::function<std::vector<server::MemberHealth>()>;

  // `exposure` says what other hosts can do to this server without proving anything, or is empty.
  Monitor(server::Core& core, Members members, std::string exposure = {});
  Monitor(const Monitor&) = delete;

  io::Task<void> run(std::stop_token stop);
  void note_leader(uint64_t term) { elections_.note_leader(term, core_.loop.now()); }

  // Whether this server leads and has loaded what the last leader knew.
  bool ready() const { return core_.leader && following_ == core_.store.snapshot().restored_index(); }
  // Rises each time that it becomes ready. What was kept in memory before is then out of date.
  uint64_t epoch() const { return epoch_; }
  const Tracker& tracker() const { return tracker_; }
  // Pulses after each pass over the subjects that have changed, at least once a second while ready().
  io::Event& examined() { return examined_; }
  // Returns when all that is applied has been examined, or at the deadline.
  io::Task<void> catch_up(io::Deadline deadline);
  // How many times a job or node has been examined.
  uint64_t examinations() const { return examinations_; }

  void report(const telemetry::LabelPairs& labels, telemetry::Report& out) const;

 private:
  // What the cluster's own conditions need of large tables. It is updated on the thread pool.
  struct Survey {
    void update(const state::Snapshot& snapshot, const server::Changes& changes, WallTime now);
    // For what changes with time. It reads a row for each agent or job.
    void refresh(const state::Snapshot& snapshot, WallTime now);

    std::vector<server::ExpiringCertificate> certificates;
    std::string channel_problem;
    Findings machines_behind;
    MissingContent content;
    server::HostNetworkJobs on_host;
    std::optional<uint64_t> names_index;  // the catalogue's shared_index(), while the name clashes are current
  };

  io::Task<Result<>> mark_changes(server::DutyPass& pass);
  void mark_node(const state::Snapshot& snapshot, const NodeId& id, const server::Changes& changes);
  void mark_dependants();
  io::Task<Result<>> update_survey(server::DutyPass& pass);
  void mark_job(const state::Snapshot& snapshot, std::string_view space, std::string_view id);
  void begin_epoch();
  void update_cluster();
  io::Task<Result<>> examine_marked(std::stop_token stop);
  io::Task<endpoint::Outcome<>> examine(server::DutyPass& pass);
  io::Task<endpoint::Outcome<>> store_conditions(server::DutyPass& pass);

  server::Core& core_;
  const Members members_;
  const std::string exposure_;
  Tracker tracker_;
  server::ElectionHistory elections_;
  std::map<Subject, JobHistory> histories_;
  std::set<Subject> marked_;
  std::map<Subject, uint64_t> dependants_;  // whose findings depend on others, with the index that they were made at
  MonoTime dependants_due_;

  Survey survey_;
  std::vector<server::NameClash> name_clashes_;
  MonoTime read_again_at_;

  std::optional<uint64_t> following_;  // the state's restored_index() at begin_epoch(), until the term ends
  uint64_t epoch_ = 0, examinations_ = 0;
  std::optional<uint64_t> examined_index_;
  uint64_t stored_epoch_ = 0;  // in which the table has had all but the tracker's latest changes
  io::Event examined_{core_.loop};
};

}  // namespace steppe::conditions

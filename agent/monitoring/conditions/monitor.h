#pragma once

#include <functional>
#include <map>
#include <set>
#include <vector>

#include "agent/monitoring/conditions/job_conditions.h"
#include "agent/monitoring/conditions/tracker.h"
#include "agent/server/core/certificate_expiry.h"
#include "agent/server/core/core.h"
#include "agent/server/membership/autopilot.h"
#include "agent/server/membership/election_history.h"
#include "agent/server/names/name_clashes.h"
#include "agent/telemetry/report.h"

namespace steppe::conditions {

// Keeps the cluster's conditions, on the leader. Each log entry marks the jobs and nodes that it touches, and those are
// examined on the thread pool. Everything is examined once after an election; an idle cluster costs one look at its
// servers a second. Conditions live in memory, so they are reported even when the log cannot be written. Loop thread only.
class Monitor {
 public:
  using Members = std::function<std::vector<server::MemberHealth>()>;

  Monitor(server::Core& core, Members members);
  Monitor(const Monitor&) = delete;
  ~Monitor();

  io::Task<void> run(std::stop_token stop);
  void note_leader(uint64_t term) { elections_.note_leader(term, core_.loop.now()); }

  // Whether this server leads and has loaded what the last leader knew.
  bool ready() const { return core_.leader && following_; }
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
  void applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome);
  void mark(const state::Snapshot& snapshot, const state::Change& change);
  void mark_job(const state::Snapshot& snapshot, std::string_view space, std::string_view id);
  void begin_epoch();
  void update_cluster();
  io::Task<void> examine_marked(std::stop_token stop);
  io::Task<endpoint::Outcome<>> examine(server::DutyPass& pass);
  io::Task<endpoint::Outcome<>> store_conditions(server::DutyPass& pass);

  server::Core& core_;
  const Members members_;
  Tracker tracker_;
  server::ElectionHistory elections_;
  std::map<Subject, JobHistory> histories_;
  std::set<Subject> marked_;
  Subject last_job_;  // that this entry has marked: a plan holds many allocations of one job

  std::vector<server::ExpiringCertificate> certificates_;
  uint64_t certificates_index_ = 0;
  std::string channel_problem_;
  uint64_t content_index_ = 0;
  std::map<std::string, std::string> missing_content_;  // as of that index
  std::vector<server::NameClash> name_clashes_;
  uint64_t names_index_ = 0;
  bool has_unpinned_tags_ = false;
  MonoTime read_again_at_;

  bool following_ = false;  // every entry since begin_epoch() was seen as the leader
  uint64_t epoch_ = 0, examinations_ = 0;
  uint64_t marked_index_ = 0, examined_index_ = 0;
  std::pair<uint64_t, uint64_t> stored_;  // the epoch, and the tracker's version
  io::Event examined_{core_.loop};
};

}  // namespace steppe::conditions

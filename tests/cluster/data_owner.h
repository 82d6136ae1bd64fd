#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/cluster/ledger.h"
#include "tests/cluster/nodes.h"
#include "tests/cluster/sim_restic.h"

namespace steppe::cluster {

// Someone who runs a job on each kind of storage, and does everything to them except deleting data or giving it up.
// Its methods run the loop.
class DataOwner {
 public:
  struct Site {
    sim::SimLoop& loop;
    Rng& rng;
    Ledger& ledger;
    std::vector<SimNode*> nodes;
    std::function<SimServer*()> leader;  // returns null while there is none
    std::function<void(const std::string&)> tell;
    const SimRestic* restic = nullptr;  // null: it makes no backups
  };
  explicit DataOwner(Site site) : site_(std::move(site)) {}

  // Each of these three says what is wrong, or nothing.
  std::string begin();
  // Acts at random and does not wait for the effects, so that they overlap.
  std::string work_for(Duration time);
  // Ends the drains and starts what it has stopped. In a healed cluster every instance must then run, and each start
  // without the newest data must have a condition.
  std::string finish();

 private:
  template <endpoint::Method M>
  bool ask(const typename endpoint::Messages<M>::Request& request);
  void act();
  void submit(const std::string& job);
  void stop_job(const std::string& job);
  void end_nightly_run();
  void stop_alloc(const std::string& job);
  void drain(const SimNode& node);
  void reopen(const SimNode& node);
  void move_volume(const SimNode& target);
  void save_or_restore();
  void fail_over();
  void lose_disk();
  bool set_up_backups();
  void restore_backup();

  void pass(Duration time);
  std::string fault_of_records() const;
  std::string fault_of_stated_loss() const;
  std::string await_instances();
  std::string unreported_start() const;

  Site site_;
  std::map<std::string, int> versions_;  // by job
  std::string snapshot_, last_refusal_;
  bool was_restored_ = false, saw_wrong_clock_ = false;
};

}  // namespace steppe::cluster

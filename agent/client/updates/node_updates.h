#pragma once

#include "agent/client/updates/downloads_ahead.h"
#include "agent/client/updates/early_download.h"
#include "agent/client/updates/fallback.h"
#include "agent/model/next_version.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {

// Prepares the versions that the scheduler asks this node's allocations for: it downloads what they need, waits for the
// update lock, and reports each stage. Loop thread only.
class NodeUpdates {
 public:
  // `scope` is joined before this is destroyed. `changed` is called when describe() has news of an allocation.
  NodeUpdates(DownloadParts parts, const AllocRunners& allocs, io::Scope& scope,
              std::function<void(const std::string&)> changed)
      : parts_(parts), allocs_(allocs), scope_(scope), changed_(std::move(changed)) {}

  // Hands the servers' newer picture to its runner. A stop for an update waits for the update lock.
  void deliver(AllocRunner& runner, std::unique_ptr<schema::Allocation> alloc);
  // Comes before the runner is destroyed.
  void forget(const std::string& alloc_id);

  void describe(schema::Allocation& status) const;
  // Removes the staged artifacts that no allocation will take, and kept ones while more than `threshold` percent of the
  // disk are in use. Notes what each instance needs for going back, so it comes before allocations are collected.
  io::Task<void> sweep(double threshold);
  DownloadsAhead& ahead() { return ahead_; }

 private:
  using Stage = model::UpdateReport::Stage;
  struct Preparation {
    AllocRunner& runner;  // may be gone once `stop` is requested
    model::UpdateReport report;
    std::stop_source stop = {};
    kernel::Fd lock = {};
    std::unique_ptr<schema::Allocation> deferred_stop = {};
    std::string last_failure = {};  // of a download
  };

  io::Task<void> prepare(std::shared_ptr<Preparation> work);
  io::Task<Result<std::optional<schema::Job>>> fetch_next_job(Preparation& work) const;
  io::Task<Result<>> download_once(Preparation& work, schema::Job next) const;
  io::Task<Result<>> download(Preparation& work) const;
  io::Task<Result<>> await_lock(Preparation& work) const;
  io::Task<Result<>> announce_ready(Preparation& work) const;
  io::Task<Result<>> stop_under_lock(Preparation& work) const;
  io::Task<Result<>> pause(const Preparation& work, Duration time) const;
  void report(Preparation& work, Stage stage, std::string message) const;
  void report_trouble(Preparation& work, Stage stage, std::string message) const;

  const DownloadParts parts_;
  const AllocRunners& allocs_;
  io::Scope& scope_;
  const std::function<void(const std::string&)> changed_;
  std::map<std::string, std::shared_ptr<Preparation>> preparations_;  // by allocation
  DownloadsAhead ahead_{parts_, scope_};
};

}  // namespace steppe::client

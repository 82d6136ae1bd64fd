#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "agent/client/updates/early_download.h"
#include "agent/client/updates/update_machine.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {

using Successors = std::vector<std::shared_ptr<const schema::Allocation>>;

// The shell around one allocation's UpdateMachine: it downloads, takes the update lock, and reports. Loop thread only.
class Preparation {
 public:
  struct Owner {
    std::function<void()> report_changed;
    std::function<void()> stop_began;
  };

  // `runner` lives until end() is called.
  Preparation(DownloadParts parts, AllocRunner& runner, Owner owner)
      : parts_(parts), runner_(runner), owner_(std::move(owner)) {}

  io::Task<void> run();
  void end();
  bool has_stopped_runner() const { return machine_.state() == UpdateMachine::State::kStopping; }

  // Keeps the servers' order to stop until the node is ready for it.
  void defer(std::unique_ptr<schema::Allocation> stop) { deferred_stop_ = std::move(stop); }
  // Null once the runner has it.
  const schema::Allocation* deferred_stop() const { return deferred_stop_.get(); }
  // Goes by the deferred stop and these successors, or else by the runner's order.
  void follow_servers(Successors successors);

  const std::optional<schema::UpdateReport>& report() const { return report_; }

 private:
  using Stage = schema::UpdateReport::Stage;

  // Each of these fails when it is interrupted, and touches the runner no more then.
  io::Task<Result<>> work(std::stop_token stop);
  io::Task<Result<>> download(std::stop_token stop);
  io::Task<Result<>> download_once(const schema::Job& next, std::stop_token stop);
  io::Task<Result<schema::Job>> next_job(std::stop_token stop);
  io::Task<Result<>> await_lock(std::stop_token stop);
  io::Task<Result<>> hold_lock(std::stop_token stop);
  io::Task<Result<>> stop_runner(std::stop_token stop);
  io::Task<Result<>> rest(std::stop_token stop);
  io::Task<Result<>> pause(Duration time, std::stop_token stop) const;

  uint64_t version() const;
  bool has_nothing_to_keep() const { return deferred_stop_ != nullptr && runner_.finished(); }
  void tell(Stage stage, std::string message);
  void tell_trouble(Stage stage, std::string message);
  void clear_report();

  const DownloadParts parts_;
  AllocRunner& runner_;
  const Owner owner_;
  UpdateMachine machine_;
  std::unique_ptr<schema::Allocation> deferred_stop_;
  Successors successors_;
  std::optional<schema::UpdateReport> report_;
  std::optional<Error> last_failure_;  // of a download
  MonoTime last_progress_;  // of a download
  kernel::Fd lock_;
  std::stop_source interrupt_;
  bool ended_ = false;
};

}  // namespace steppe::client

#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "agent/client/context/alloc_dir.h"
#include "agent/client/context/client_context.h"
#include "agent/client/lifecycle/task_event.h"

namespace steppe::client {

// One allocation's directory: what it inherits from the allocation before, and how much of the disk it takes. Loop thread
// only.
class AllocDisk {
 public:
  using Alloc = std::shared_ptr<const schema::Allocation>;

  // `logger` outlives it. `changed` is called when waiting() or copying() has.
  AllocDisk(ClientContext& context, const log::Logger& logger, std::string alloc_id, std::function<void()> changed)
      : context_(context), logger_(logger), id_(std::move(alloc_id)), changed_(std::move(changed)) {}

  // kBegun: a task of it has been started, so its directory holds whatever it has inherited.
  enum class Past : uint8_t { kNew, kRecorded, kBegun };
  // Makes the directory, or finds it again. A sticky or migrating disk is taken over first, once nobody writes to it.
  io::Task<Result<>> build(Alloc alloc, Past past, std::stop_token stop);
  // build() no longer waits for the disk of the allocation before, nor copies it.
  void stop_inheriting() { inheriting_.request_stop(); }
  bool copying() const { return copying_; }
  bool waiting() const { return waiting_; }
  bool arrived() const { return arrived_; }  // from another node
  const std::optional<TaskEvent>& inheritance_note() const { return note_; }  // what came of it, for the tasks' events

  const std::shared_ptr<const AllocDir>& directory() const { return directory_; }  // null until it is built

  // The tasks' secrets are in memory while a task may run, and no longer.
  io::Task<void> drop_secrets();
  io::Task<Result<>> restore_secrets(Alloc alloc);
  // Whatever tasks have left mounted there is detached, and keeps its files. After kTimeout the removal goes on.
  io::Task<Result<>> remove();

  // Looks at what it takes, with its containers' layers and the deleted files that `pids` hold.
  // True: it has just gone over `limit_mb`.
  io::Task<bool> measure(std::vector<int> pids, uint64_t limit_mb);
  Bytes used() const { return used_; }  // as last measured
  // By how much it was over, as last measured; what cannot be measured is over by any amount.
  uint64_t over() const { return over_; }
  const std::string& excess() const { return excess_; }  // the same in words; empty while it is not over

  // Another node fetches this disk, or waits to: it is no garbage until that one has not asked for a while.
  void note_wanted() { asked_ = context_.loop.now(); }
  bool wanted() const { return asked_ && context_.loop.now() - *asked_ < context_.disk_patience; }

 private:
  io::Task<Result<DiskSource>> find_source(const schema::Allocation& alloc);
  io::Task<Result<std::string>> obtain_previous(const schema::Allocation& alloc);
  io::Task<void> copy_previous(const schema::Allocation& alloc, DiskSource source);

  ClientContext& context_;
  const log::Logger& logger_;
  const std::string id_;
  std::function<void()> changed_;
  std::shared_ptr<const AllocDir> directory_;

  std::stop_source inheriting_;
  bool waiting_ = false, copying_ = false, arrived_ = false;
  std::optional<TaskEvent> note_;

  Bytes used_;
  uint64_t over_ = 0;
  std::string excess_;
  std::optional<MonoTime> asked_;
};

// In which way `usage` is more than the limit allows; "" when it is not.
std::string disk_excess(const kernel::TreeUsage& usage, uint64_t limit_mb);

}  // namespace steppe::client

#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "agent/client/homes/home_records.h"

namespace steppe::client {

// Holds a task back until it can be the only writer of its data, and the only user of its ports.
//
//   wait                  who knows     when
//   for predecessors      the servers   before a task's first start
//   for its data          this node     before every start, if a path no longer has what it held
//   for the home          the servers   before the first start of a service's task with lasting data
//   for stopping ones     this node     before every start. It also covers what the servers have given up as lost
//
// Each wait ends with kCancelled at `stop`, and calls `report` when it has lasted a moment. Loop thread only.
class StartGate {
 public:
  using Report = std::function<void(const std::string& waiting_for)>;

  // Gives what is waited for, or "". An error is a reason to wait, too.
  using Look = std::function<io::Task<Result<std::string>>()>;

  explicit StartGate(HomeNode node) : node_(std::move(node)), records_(node_) {}

  const HomeNode& node() const { return node_; }
  HomeRecords& records() { return records_; }

  // Where the servers are not asked, it waits only for a predecessor on this node, and then gives kUnsupported.
  io::Task<Result<schema::PredecessorReply>> await_predecessors(schema::PredecessorRequest request, Report report,
                                                                std::stop_token stop);
  // Repeats `look` until there is nothing to wait for.
  io::Task<Result<>> until_free(std::string alloc_id, Look look, Report report, std::stop_token stop) const;
  io::Task<Result<>> await_stopping(std::string alloc_id, std::vector<std::string> paths, Report report,
                                    std::stop_token stop);

  // A task of the allocation can write there. This counts until all of its tasks have ended.
  void add_written(const std::string& alloc_id, const std::vector<std::string>& paths);
  void forget_written(const std::string& alloc_id) { written_.erase(alloc_id); }

  // ClientContext::find_disk. The allocation's tasks cannot have events yet, so describe() shows what it waits for, and
  // `changed` gets its id whenever that changes.
  io::Task<Result<DiskSource>> find_disk(std::function<void(const std::string&)> changed, std::string alloc_id,
                                         std::stop_token stop);
  void describe(schema::Allocation& status) const;

  // After a restore the servers hand out old allocations before the node has stopped those that they no longer list.
  void note_listed(const std::map<std::string, uint64_t>& listed);

  // Of the allocations that the servers have collected, returns those whose sticky disk a successor will want. The
  // caller stops them, and keeps their directories.
  io::Task<std::set<std::string>> choose_kept_disks(std::set<std::string> collected, std::stop_token stop);
  bool keeps_disk(const std::string& alloc_id) const { return kept_disks_.contains(alloc_id); }

 private:
  bool holds_last_disk(const AllocRunner& runner) const;
  std::string unlisted_disk_holder(const schema::Allocation& alloc) const;
  io::Task<Result<std::string>> ask_for_predecessors(schema::PredecessorRequest& request,
                                                     Result<schema::PredecessorReply>& reply,
                                                     std::stop_token stop) const;
  io::Task<Result<std::string>> stopping_in_the_way(const std::string& alloc_id,
                                                    const std::vector<std::string>& paths) const;
  std::string shared_with(const AllocRunner& other, const schema::Allocation& alloc,
                          const std::vector<std::string>& paths) const;

  const HomeNode node_;
  HomeRecords records_;
  std::map<std::string, std::set<std::string>> written_;  // by allocation
  std::map<std::string, std::string> disk_waits_;  // by allocation
  std::set<std::string> unlisted_, kept_disks_;
};

// The ports of the host that the allocation has to itself.
std::set<int64_t> exclusive_ports(const schema::Allocation& alloc);

}  // namespace steppe::client

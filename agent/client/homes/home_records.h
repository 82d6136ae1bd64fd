#pragma once

#include <map>
#include <memory>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "agent/client/homes/home_node.h"
#include "init/io/hang_guard.h"

namespace steppe::client {

// The instances that have written data on this node (agent/volumes/homes.h). A record outlives allocation, job and the
// servers' rows. It ends when its files are deleted. For a directory of the host, the instance must be gone as well.
// Loop thread only.
class HomeRecords {
 public:
  struct Use {
    std::shared_ptr<const schema::Allocation> alloc;
    std::vector<schema::HomeData> data = {};
    bool blank = false, disk_arrived = false;  // as in HomeReportRequest
  };

  explicit HomeRecords(const HomeNode& node);

  // Reads the file, before any task is recovered. Without one, it records the named volumes that are there already.
  io::Task<void> load();
  // Keeps records and rows equal until `stop`. A node without records makes no calls.
  io::Task<void> run(std::stop_token stop);

  // Asks the servers whether a new allocation may start on this data, and records it if so. Returns what it has to wait
  // for, or "".
  io::Task<Result<std::string>> claim(Use use, std::stop_token stop);
  // Records an allocation that has started already, without the servers.
  io::Task<void> note(Use use, std::stop_token stop);

  // Whether the owner has given up this node's copy of the allocation's instance.
  bool is_released(const schema::Allocation& alloc) const;
  // Whether its copy here was released, or another allocation has started on it since.
  bool is_superseded(const schema::Allocation& alloc) const;
  // Whether the allocation's directory has the sticky disk that its successor will want.
  bool holds_sticky_disk(const schema::Allocation& alloc) const;

 private:
  const schema::HomeCopy& copy_of(const schema::Allocation& alloc) const;
  schema::Home record_with(const Use& use) const;
  io::Task<void> note_with_turn(const Use& use);
  io::Task<void> keep(const schema::Home& record);
  io::Task<void> save();
  io::Task<void> adopt_named_volumes();
  // Drops the data that ends with its files. Returns the keys of the records that have other deleted data.
  io::Task<std::set<std::string>> drop_deleted(std::stop_token stop);
  io::Task<Result<bool>> differs(std::set<std::string> with_deleted, std::stop_token stop);
  io::Task<Result<>> report(std::stop_token stop);

  const HomeNode& node_;
  io::Loop& loop_;
  std::map<std::string, schema::Home> records_;  // by home_key(); a copy without data has yet to be reported as gone
  std::set<std::string> ended_;  // keys of records whose instance is gone, by the servers' last answer
  std::string saved_;  // the file's content
  io::Permits turn_;  // is held for each change of the records, with the call that leads to it
  io::Event changed_;
  std::stop_source watching_;
  io::HangGuard disks_;
};

}  // namespace steppe::client

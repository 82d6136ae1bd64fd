#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "agent/client/homes/data_check.h"
#include "agent/client/homes/home_node.h"
#include "init/io/hang_guard.h"

namespace steppe::client {

// The instances that have written data on this node, and its other volumes (agent/volumes/homes.h). A record outlives allocation, job and the
// servers' rows. It ends when its files are deleted. For a directory of the host, the instance must be gone as well.
// Loop thread only.
class HomeRecords {
 public:
  struct Use {
    std::shared_ptr<const schema::Allocation> alloc;
    std::vector<schema::HomeData> data = {};
    std::vector<schema::HomeData> shares = {};  // These would be among `data`, but are on shared file systems.
    bool blank = false, disk_arrived = false;  // as in HomeReportRequest
  };

  explicit HomeRecords(const HomeNode& node);

  // Reads the file, before any task is recovered.
  io::Task<void> load();
  // Keeps records and rows equal until `stop`, and notes when a path gets its first files or changes. A node without
  // records makes no calls.
  io::Task<void> run(std::stop_token stop);

  // Asks the servers whether a new allocation may start on this data, and records it if so. Returns what it has to wait
  // for, or "".
  io::Task<Result<std::string>> claim(Use use, std::stop_token stop);
  // Records an allocation that has started already, without the servers.
  io::Task<void> note(Use use, std::stop_token stop);
  // Records an import (agent/volumes/imports.h). The servers know of it by the time this returns, if they answer.
  io::Task<void> note_import(std::string space, std::string kind, std::string name, std::stop_token stop);
  // Records soon what a task mounts outside its instance's home.
  void note_mounts(const schema::Allocation& alloc, const std::vector<TaskData>& all);
  // Returns the recorded data, with its fault, that keeps a task from starting on such mounts. It records the faults.
  io::Task<std::vector<schema::HomeData>> check_mounts(std::shared_ptr<const schema::Allocation> alloc,
                                                       std::vector<TaskData> all, std::set<std::string> emptied,
                                                       std::stop_token stop);
  // Records that the owner has removed a named volume, so that its tasks start on a new one.
  io::Task<void> note_removal(std::string space, std::string name, std::stop_token stop);

  // Marks the host paths whose content is worth a digest before this allocation's task starts.
  void ask_for_digests(const schema::Allocation& alloc, std::vector<TaskData>& all) const;
  // Returns the recorded data, with its fault, that a task of the allocation must not start on. `emptied` has the paths
  // that the caller has found empty before. Files that appear there may be half a restore, so that fault stays.
  std::vector<schema::HomeData> faults(const schema::Allocation& alloc, const std::vector<TaskData>& all,
                                       const std::set<std::string>& emptied) const;
  // Records faults. They last until a task starts on the data, or the servers send a newer record.
  io::Task<void> note_faults(Use use, std::stop_token stop);
  // Returns the lasting data and the shares, as they are to be recorded when a task starts on them.
  Use use_of(std::shared_ptr<const schema::Allocation> alloc, const std::vector<TaskData>& all) const;
  // For a task that runs already: what the node has recorded of a path stays, whatever the path holds now.
  void keep_findings(Use& use) const;
  // Remembers the use's shares, and takes them out of its instance's record.
  io::Task<void> note_shares(Use use, std::stop_token stop);

  // A task of any job can write to these paths from now on. The records that they touch are in use, also on disk, by the
  // time this returns, so that a power cut cannot make the task's own deletions look like a loss. It asks no server.
  using TaskName = std::pair<std::string, std::string>;  // the allocation's id, and the task
  io::Task<void> begin_writing(TaskName task, std::vector<TaskData> all);
  // The task's process has ended.
  void end_writing(const TaskName& task);

  // Whether the owner has given up this node's copy of the allocation's instance.
  bool is_released(const schema::Allocation& alloc) const;
  // Whether its copy here was released, or another allocation has started on it since.
  bool is_superseded(const schema::Allocation& alloc) const;
  // Whether the allocation's directory has the sticky disk that its successor will want.
  bool holds_sticky_disk(const schema::Allocation& alloc) const;

 private:
  const schema::HomeCopy& copy_of(const schema::Allocation& alloc) const;
  const schema::HomeData* known_data(const schema::Allocation& alloc, const schema::HomeData& place) const;
  const schema::HomeData* known_share(const schema::Allocation& alloc, const schema::HomeData& place) const;
  void remember_shares(const Use& use);
  schema::Home record_with(const Use& use) const;
  io::Task<void> note_with_turn(const Use& use);
  io::Task<void> keep(const schema::Home& record);
  io::Task<void> save();
  // Drops the data that ends with its files. Returns the keys of the records that have other deleted data.
  io::Task<std::set<std::string>> drop_deleted(std::stop_token stop);
  io::Task<Result<bool>> differs(std::set<std::string> with_deleted, std::stop_token stop);
  io::Task<Result<>> report(std::stop_token stop);
  io::Task<void> keep_in_step(std::stop_token stop);

  // home_volumes.cc
  struct Mount {
    std::string space;
    TaskData data;
    std::optional<schema::HomeUser> user = {};  // absent: the node has found the volume, or an import has filled it
    bool is_imported = false;
  };
  // Returns the record that has this data, or null. That of an instance comes first.
  const schema::Home* record_of(std::string_view space, const schema::HomeData& place) const;
  bool is_mounted(const schema::Home& record) const;
  io::Task<void> note_cache(const Mount& mount);
  io::Task<void> note_mount(Mount mount, std::stop_token stop);
  std::vector<Mount> unknown_dynamic_volumes() const;
  bool needs_record(const Mount& found) const;
  io::Task<void> find_volumes(std::stop_token stop);
  io::Task<void> keep_finding_volumes(std::stop_token stop);

  // home_looks.cc
  // Whether a task may write to the record's data.
  bool is_active(const schema::Home& record) const;
  // Whether the record's allocation may have written something that no look has seen.
  bool needs_look(const std::string& key, const schema::HomeCopy& copy) const;
  io::Task<void> look_at(std::string key, std::stop_token stop);
  io::Task<void> keep_looking(std::stop_token stop);

  // home_writers.cc
  bool has_writer(const schema::HomeData& data) const;
  bool knows_its_tasks() const;
  // Counts a task without a home in the records of the instances whose data it writes to. Returns whether there are any.
  bool count_visit(const std::vector<TaskData>& all);
  bool awaits_rest(const schema::HomeData& data) const;
  // Returns whether that has changed a record.
  bool mark_used_data();
  io::Task<void> note_rest(std::string key, std::stop_token stop);
  io::Task<void> keep_noting_rests(std::stop_token stop);

  const HomeNode& node_;
  io::Loop& loop_;
  std::map<std::string, schema::Home> records_;  // by home_key(); a copy without data has yet to be reported as gone
  std::vector<schema::Home> shares_;  // as in HomeFile
  std::set<std::string> settled_;  // keys of records that were looked at after their allocation had ended
  std::map<std::string, uint64_t> stamps_;  // by record and path: content_stamp() when the digest last matched
  std::set<std::string> ended_;  // keys of records whose instance is gone, by the servers' last answer
  std::string saved_;  // the file's content
  io::Permits turn_;  // is held for each change of the records, with the call that leads to it
  io::Event changed_, started_;
  std::stop_source watching_;
  io::HangGuard disks_, looks_;

  std::map<TaskName, std::vector<TaskData>> writers_;
  std::optional<std::set<std::string>> written_during_look_;  // set while note_rest() looks
  io::Permits saving_{loop_, 1};
  io::Event may_rest_{loop_};
  io::HangGuard rests_{loop_};

  std::deque<Mount> mounts_;  // that have yet to be recorded
  std::vector<std::string> caches_;  // as in HomeFile
  MonoTime search_at_;
  io::Event may_find_{loop_};
  io::HangGuard finds_{loop_};
};

}  // namespace steppe::client

#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "init/sys/kernel/fd.h"
#include "tests/cluster/twin_volumes.h"

namespace steppe::cluster {

// Tasks that append numbered records to a real file, and the numbers that they have acknowledged.
class Ledger {
 public:
  // An instance has started on a copy that lacks its last record.
  struct StaleStart {
    std::string instance, node;
    bool empty = false;
  };

  // All copies on a machine lie below `folder`.
  void add_disk(std::filesystem::path folder) { disks_.push_back(std::move(folder)); }

  // The task keeps its file open, as a database does.
  void begin(const std::string& task, const std::string& instance, const std::string& node,
             const std::filesystem::path& directory);
  void write(const std::string& task);
  void write_all();
  void end(const std::string& task);

  // Each of these two says what is wrong, or nothing.
  const std::string& second_writer() const { return second_writer_; }
  std::string lost_record() const;

  const std::vector<StaleStart>& stale_starts() const { return stale_starts_; }
  size_t writers_of(const std::string& instance) const;
  uint64_t records() const { return authors_.size(); }

  std::function<void(const std::string&)> tell;  // hears of starts and ends, if it is set
  TwinVolumes twins;  // has the tasks of its job instead

 private:
  struct Writer {
    std::string instance;
    kernel::Fd file;
    uint64_t inode = 0;
  };

  std::vector<std::filesystem::path> disks_;
  std::map<std::string, Writer> writers_;  // by task
  std::vector<std::string> authors_;  // the instance of each record, by its number
  std::map<std::string, uint64_t> last_;  // by instance
  std::vector<StaleStart> stale_starts_;
  std::string second_writer_;
};

}  // namespace steppe::cluster

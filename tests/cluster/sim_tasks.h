#pragma once

#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "drivers/api/driver.h"
#include "tests/cluster/nodes.h"

namespace steppe::cluster {

// The tasks of one machine, which are but time. They outlive the program that started them, not the machine's power.
class SimTasks {
 public:
  // All outlive it.
  SimTasks(SimNode& machine, Rng& rng, Ground& ground) : machine_(machine), rng_(rng), ground_(ground) {}

  // The driver of that name for the program that runs now. After end() it touches no task.
  std::unique_ptr<drivers::Driver> driver(std::string name);
  void end(End how);

  // With a ledger, each task writes records to its first mount, or else to its allocation's directory.
  struct Storage {
    Ledger* ledger = nullptr;
    std::string named_volumes, host_paths;
  } storage;

 private:
  class Driver;
  class Handle;
  struct Process;

  std::shared_ptr<Process> begin(const std::string& driver, const drivers::TaskConfig& config);
  std::filesystem::path data_directory(const drivers::TaskConfig& config) const;
  void end_writing(const Process& process);
  void write_twins(const std::shared_ptr<Process>& process);
  void keep_lease(const std::shared_ptr<Process>& process);
  void exit_after(const std::shared_ptr<Process>& process, Duration time, drivers::ExitResult how);
  void exit_now(Process& process, drivers::ExitResult how);

  SimNode& machine_;
  Rng& rng_;
  Ground& ground_;
  uint64_t life_ = 0;  // programs that have ended
  std::map<std::string, std::shared_ptr<Process>, std::less<>> processes_;  // by attempt
};

}  // namespace steppe::cluster

#pragma once

#include <functional>
#include <string>

#include "init/base/log.h"
#include "init/io/loop.h"
#include "init/io/task.h"
#include "init/io/wait.h"
#include "init/machine/config_trial.h"
#include "init/machine/hardware/finding.h"

namespace steppe::node {

// Judges the trial of an applied configuration (init/machine/config_trial.h). Loop thread only.
class ConfigJudge {
 public:
  struct Machine {
    std::string root;
    std::function<io::Task<bool>(std::stop_token)> hears_network;
    std::function<void(const std::string& line)> show;
    std::function<void()> read_again, reboot;
    std::function<std::optional<hardware::Findings>()> findings = [] { return hardware::Findings(); };
    std::function<machine::BootSettings()> boot = [] { return machine::BootSettings(); };  // as the sources have it
  };

  ConfigJudge(io::Loop& loop, log::Logger logger, Machine machine)
      : loop_(loop), logger_(std::move(logger)), machine_(std::move(machine)), applied_(loop) {}

  // Before the configuration is first used, which may be what crashes the machine.
  void count_start();
  io::Task<void> run(std::stop_token stop);
  void document_applied() { applied_.set(); }

 private:
  // Why the document has failed; empty: it has passed. Nullopt: another one has come, or `stop`.
  io::Task<std::optional<std::string>> observe(machine::ConfigTrial trial, std::stop_token stop);
  std::string refusal(const machine::ConfigTrial& trial, const hardware::Findings& findings) const;
  Result<> conclude(const machine::ConfigTrial& trial, const std::string& fault);

  io::Loop& loop_;
  log::Logger logger_;
  Machine machine_;
  io::Event applied_;
};

}  // namespace steppe::node

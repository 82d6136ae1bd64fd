#pragma once

#include <functional>
#include <memory>

#include "init/base/log.h"
#include "init/io/epoll_loop.h"
#include "init/io/stream.h"
#include "init/machine/console/rescue.h"
#include "init/machine/node/console_line.h"
#include "init/machine/node/machine_status.h"

namespace steppe::node {

// Serves all consoles of a machine: it keeps the screen current and carries out what is typed. Loop thread only.
class MachineConsole final : private console::RescuedMachine {
 public:
  struct Flow {
    std::string root, run;
    std::function<FlowStatus()> status;
    std::function<std::string(ConsoleLine)> set_address;  // returns the answer
    std::function<void()> retry_agent;  // ends the pause after an agent that did not get ready
    std::function<void(std::string_view why)> reboot;
  };

  MachineConsole(io::EpollLoop& loop, log::Logger logger, Flow flow);

  io::Task<void> run(std::stop_token stop);
  // The page has the last few of these lines while the machine is offline or in maintenance mode.
  void add_notice(std::string line);

 private:
  io::Task<void> serve_log_terminal(std::string path);
  io::Task<void> serve_screen();
  io::Task<void> keep_join_log();
  io::Task<void> serve_commands(console::Terminal& terminal);
  io::Task<Result<std::string>> carry_out(ConsoleLine line, console::Terminal& terminal);
  io::Task<Result<std::string>> name_server(std::string address);
  io::Task<console::StatusPage> gather_page();

  std::string name() override;
  bool allows_rescue() override;
  bool is_encrypted() override;
  io::Task<Result<>> check_recovery_key(Secret typed) override;
  io::Task<Result<std::string>> ask(std::string request) override;
  io::Task<Result<>> reset() override;
  bool has_damaged_partition() override;
  io::Task<Result<>> repair() override;

  io::Loop& loop_;
  log::Logger logger_;
  Flow flow_;
  std::string directory_;
  std::unique_ptr<io::Network> network_;
  std::stop_token stop_;
  std::vector<std::string> notices_;
  const console::Terminal* screen_ = nullptr;
};

}  // namespace steppe::node

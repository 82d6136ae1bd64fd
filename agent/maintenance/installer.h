#pragma once

#include <memory>
#include <string>

#include "init/io/child.h"
#include "init/io/wait.h"
#include "init/sys/kernel/descriptor_io.h"

namespace steppe::maintenance {

// The privileged child `steppe-node setup` (init/machine/node/setup_command.h). It is started before this process confines
// itself, and ends with it. Loop thread.
class Installer {
 public:
  // If the program does not start, ask() says why.
  Installer(io::Loop& loop, io::Processes& processes, const std::string& program);

  // One request after the other. Gives the answer's JSON, or the error in it.
  io::Task<Result<std::string>> ask(std::string request, std::stop_token stop);

  // The step of the request in progress, or empty.
  const std::string& step() const { return step_; }

 private:
  Result<> start(io::Processes& processes, const std::string& program);
  io::Task<Result<std::string>> read_answer(std::stop_token stop);

  io::Loop& loop_;
  io::Permits turn_;
  std::unique_ptr<io::Child> child_;
  kernel::Fd requests_, answers_;
  std::string step_;
  Result<> usable_;
};

}  // namespace steppe::maintenance

#pragma once

#include <functional>
#include <map>
#include <string>

#include "init/io/hang_guard.h"
#include "init/sys/kernel/fd.h"

namespace steppe::client {

// Opens directories that may lie on a user's disk or share. One that hangs costs a spare thread, however often it is
// asked for. Loop thread only.
class MountProbes {
 public:
  static constexpr Duration kAnswerLimit = std::chrono::seconds(3);
  // Blocks, and owns all that it uses.
  using Open = std::function<Result<kernel::Fd>()>;

  explicit MountProbes(io::Loop& loop) : loop_(loop) {}

  // Calls `open`, and then asks the file system something that it cannot answer from a cache. kUnavailable, naming
  // `path`, when that fails or takes longer than kAnswerLimit.
  io::Task<Result<kernel::Fd>> open(std::string path, Open open, std::stop_token stop);
  // The same for a directory of the host, with O_PATH.
  io::Task<Result<kernel::Fd>> open_directory(std::string path, std::stop_token stop);

 private:
  struct Probe {
    io::HangGuard guard;
    io::Permits turn;
    size_t users = 0;
    explicit Probe(io::Loop& loop) : guard(loop), turn(loop, 1) {}
  };
  io::Task<Result<kernel::Fd>> ask(Probe& probe, Open open, io::Deadline deadline);

  io::Loop& loop_;
  std::map<std::string, Probe> probes_;  // by path, while in use or stuck
};

}  // namespace steppe::client

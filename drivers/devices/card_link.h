#pragma once

#include <optional>
#include <string>
#include <vector>

#include "init/io/loop.h"
#include "init/io/task.h"
#include "init/io/wait.h"
#include "init/sys/kernel/process.h"

namespace steppe::devices {

// The commands and replies of program/gpu_main.cc.
using Commands = std::vector<std::string>;

struct Reply {
  int64_t code = -1;
  std::string text;
  friend bool operator==(const Reply&, const Reply&) = default;

  // The word at `position`, divided by `per_unit`. Empty when the command has failed or the word is no number.
  std::optional<double> number(size_t position = 0, double per_unit = 1) const;
  int64_t integer(size_t position = 0, double per_unit = 1) const;  // 0 in place of nothing
};
using Replies = std::vector<Reply>;

// The process steppe-gpu for one card. Loop thread only.
class CardLink {
 public:
  CardLink(io::Loop& loop, std::string address) : loop_(loop), address_(std::move(address)) {}

  bool running() const { return socket_.valid(); }
  // kUnavailable while the previous process has not ended: one that is stuck in the kernel cannot be killed.
  Result<> start();
  // One reply for each command. After an error the process is killed, and its guard runs the undo commands.
  io::Task<Result<Replies>> run(Commands commands, io::Deadline deadline);
  // Lets the process run its undo commands and exit; kills it at the deadline.
  io::Task<void> close(io::Deadline deadline);

 private:
  io::Task<Result<Replies>> exchange(Commands commands, io::Deadline deadline);
  bool reaped();

  io::Loop& loop_;
  std::string address_;
  kernel::Fd socket_;
  kernel::Process process_;
};

}  // namespace steppe::devices

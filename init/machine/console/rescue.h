#pragma once

#include "init/base/secret.h"
#include "init/machine/console/terminal.h"

namespace steppe::console {

// Gives the rescue commands what they need of the machine.
class RescuedMachine {
 public:
  virtual ~RescuedMachine() = default;

  virtual std::string name() = 0;
  virtual bool allows_rescue() = 0;
  virtual bool is_encrypted() = 0;
  virtual io::Task<Result<>> check_recovery_key(Secret typed) = 0;
  // Takes a request of agent_socket.h.
  virtual io::Task<Result<std::string>> ask(std::string request) = 0;
  // Marks state and data to be erased, and reboots.
  virtual io::Task<Result<>> reset() = 0;
  virtual bool has_damaged_partition() = 0;
  // Marks state and data for a full repair, and reboots.
  virtual io::Task<Result<>> repair() = 0;
};

// Leads through the commands that give away or destroy something. Each needs the machine's setting and, on an encrypted
// machine, the recovery key. Each returns its last message.
class Rescue {
 public:
  Rescue(const Clock& clock, RescuedMachine& machine, Terminal& terminal, std::stop_token stop)
      : clock_(clock), machine_(machine), terminal_(terminal), stop_(std::move(stop)) {}

  io::Task<Result<std::string>> token();
  io::Task<Result<std::string>> recover();
  io::Task<Result<std::string>> reset();
  // A damaged partition is of no use as it is, so its repair needs neither the setting nor the key.
  io::Task<Result<std::string>> repair();

 private:
  io::Task<Result<std::string>> ask_person(std::string question, Input input);
  io::Task<Result<>> authorise();
  io::Task<Result<>> confirm(std::string consequences);

  const Clock& clock_;
  RescuedMachine& machine_;
  Terminal& terminal_;
  std::stop_token stop_;
  bool needs_setting_ = true;
};

}  // namespace steppe::console

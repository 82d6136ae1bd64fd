#pragma once

#include <string>
#include <vector>

#include "agent/schema/rollout.pb.h"
#include "init/machine/config_trial.h"

namespace steppe::machine_api {

// Changes the settings that this machine has from profiles (init/machine/kept_profile.h). All calls block and may be
// repeated. kUnavailable passes by itself; kInvalid does not.
class ProfileStore {
 public:
  enum class When : uint8_t { kNow, kNextStart };
  struct Needs {
    bool reboot = false;
    std::vector<std::string> extensions;
  };

  explicit ProfileStore(std::string root) : root_(std::move(root)) {}

  schema::MachineProfileReport look() const;
  // Checks the settings together with the machine's own.
  Result<Needs> check(const std::string& settings) const;
  // `standard` says what has to keep working.
  Result<> put(const schema::ProfileOrder& order, const std::string& settings, When when,
               machine::ConfigTrial standard) const;
  // Returns to the settings from before put().
  Result<> take_back(When when) const;
  // Drops settings that wait for the next start.
  Result<> unstage() const;
  Result<> forget_previous() const;
  // Gives the next start the kernel arguments of the settings that it will have. Call it right before a reboot.
  Result<> arrange_arguments() const;

  // Returns all settings of the machine with their origins, and with secrets hidden.
  Result<std::string> show_origins() const;
  // Refuses a document for `config apply` that does not fit the profiles in force, or Secure Boot.
  Result<> check_own_document(const std::string& text) const;

 private:
  std::string own_settings() const;

  std::string root_;
};

}  // namespace steppe::machine_api

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "init/machine/hardware/argument_files.h"
#include "init/machine/hardware_config.h"

// Carries out the `boot` block. New kernel arguments get one start. Every other start has the *kept* ones, so whatever
// ends that start, a panic or a reset, brings those back without any program of ours having run.
//
//   when               the wanted words are                      what happens
//   before a reboot    not the kept ones                         the next start gets them, once
//   at a start         the kept ones                             nothing, or a reboot if the ESP had to be corrected
//   at a start         not kept, but on the command line         they are on trial, and keep() ends that
//   at a start         neither, and an earlier start tried them  they have failed, and are not tried again
//   at a start         neither, and untried                      the next start gets them, once: reboot
//
// Overlays are one more word, on a card whose script takes them.
//
// `root` is "/" but in tests. All calls block.
namespace steppe::hardware {

class BootArguments {
 public:
  enum class Verdict : uint8_t { kNothing, kOnTrial, kReboot, kFailed };

  explicit BootArguments(std::string root) : root_(std::move(root)) {}

  // kInvalid if Secure Boot would drop the arguments.
  Result<> check(const machine::BootSettings& wanted) const;
  Result<> before_reboot(const machine::BootSettings& wanted) const;
  Result<Verdict> at_start(const machine::BootSettings& wanted) const;
  // Returns whether this start is the trial of `wanted`.
  bool is_on_trial(const machine::BootSettings& wanted) const;
  // Requires is_on_trial().
  Result<> keep(const machine::BootSettings& wanted) const;

  // Returns why a module has refused a parameter that is on trial, or U-Boot an overlay, or "".
  std::string refusal(const machine::BootSettings& wanted) const;
  // Returns sentences for the owner about arguments that are not in force and will not be.
  std::vector<std::string> problems(const machine::BootSettings& wanted) const;
  // Returns what an installation of the image `version` needs to start with the kept arguments.
  arguments::LoaderFiles files_for_installation(std::string_view version) const;

 private:
  enum class Loader : uint8_t { kScript, kSystemdBoot };
  struct Disk {
    Loader loader;
    ArgumentFiles files;
  };

  // kUnsupported says why this way of booting takes no arguments.
  Result<Disk> open() const;
  Result<kernel::Fd> lock() const;
  arguments::Words words_in(const char* path) const;
  arguments::Words words_for(const machine::BootSettings& wanted) const;
  Result<ArgumentSet> set_of(const machine::BootSettings& wanted, const ArgumentFiles& files) const;
  bool runs(const arguments::Words& words, const ArgumentFiles& files) const;
  bool has_failed(const arguments::Words& words, const ArgumentFiles& files) const;
  Result<bool> restore(const machine::BootSettings& wanted, const ArgumentFiles& files) const;
  Result<> arm(const machine::BootSettings& wanted, const Disk& disk) const;
  std::string refused_word(const arguments::Words& words) const;
  std::string argument_problem(const machine::BootSettings& wanted) const;
  std::string card_problem(const machine::BootSettings& wanted) const;

  std::string root_;
};

// Returns why a trial has failed whose verdict is kFailed.
std::string failed_arguments(const machine::BootSettings& wanted);

}  // namespace steppe::hardware

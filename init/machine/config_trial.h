#pragma once

#include <optional>
#include <string>

#include "init/base/clock.h"
#include "init/machine/applied_document.h"
#include "init/machine/machine_config.h"

// A document that is applied through a running agent is on trial. The agent records the trial and reports what it sees.
// The machine service, which runs whatever becomes of the agent, judges it.
//
//   state     event                                          -> state
//   (none)    a document is applied                          -> running, or waiting if nothing of it counts before a reboot
//   running   nothing is missing for steady_time()           -> (none), or waiting if some of it needs a reboot
//   waiting   the machine starts                             -> running
//   running   the deadline passes, or a third start begins   -> (none); the previous document returns
//   any       another document is applied                    -> as above; `previous` stays the last one that passed
//
// Calls with a `root`, which is "/" but in tests, block.
namespace steppe::machine {

// PID 1 reboots a machine whose agent is not ready after ten minutes, and one whose image is not blessed after five.
inline constexpr Duration kUsualTrial = std::chrono::minutes(4);
inline constexpr Duration kShortestTrial = std::chrono::seconds(15), kLongestTrial = std::chrono::minutes(9);
inline constexpr uint64_t kMostTrialStarts = 2;

// Whether a change of the section counts without a reboot.
bool counts_at_once(Section section);

struct ConfigTrial {
  std::string previous;  // empty: no document was applied
  // Checksums of the document on trial and of the one that it replaces. The record is written before the document, and
  // is void beside any other: maintenance mode and older images apply documents without a trial.
  uint64_t document = 0, replaced = 0;
  std::string boot;  // the kernel's boot id when the record was last written
  uint64_t starts = 0;  // of the machine since
  Duration limit = kUsualTrial;
  bool running = false, needs_reboot = false;
  bool needs_servers = false;  // the machine reached servers other than itself
  bool needs_network = false;  // it was reached over its network, which changes
  bool of_profile = false;  // The document is profile.hcl (kept_profile.h), not the applied one.

  std::string id() const;
  Duration steady_time() const { return std::min<Duration>(limit / 8, std::chrono::seconds(30)); }
  bool operator==(const ConfigTrial&) const = default;
};

std::string encode_trial(const ConfigTrial& trial);
Result<ConfigTrial> decode_trial(std::string_view text);

struct TrialEvidence {
  bool agent = false;  // is ready
  bool servers = false;  // the leader answers
  bool network = false;  // another host has been heard from
};
// Empty when the document does what it has to.
std::string_view what_trial_lacks(const ConfigTrial& trial, const TrialEvidence& evidence);

// The agent's report, which the judge consumes: one that is not renewed is of an agent that has ended.
Result<> report_evidence(const std::string& root, const ConfigTrial& trial, const TrialEvidence& evidence);
std::optional<TrialEvidence> take_evidence(const std::string& root, const ConfigTrial& trial);

// Returns "" for a file that is not there.
std::string read_beside_applied(const std::string& root, std::string_view name);
Result<> remove_beside_applied(const std::string& root, std::string_view name);

// Held by whoever changes the applied document or its trial. kUnavailable: somebody else has it.
Result<kernel::Fd> lock_config(const std::string& root);
std::string boot_id(const std::string& root);

std::optional<ConfigTrial> read_trial(const std::string& root);
// Keeps `text` as the applied document. `wanted` has the four flags and the limit, of which 0 means no trial.
// With `of_profile` it keeps profile.hcl instead. kUnavailable while the other document is on trial.
Result<AppliedDocument> apply_on_trial(const std::string& root, const std::string& text, ConfigTrial wanted);
// Counts this start of the machine, once.
Result<> resume_trial(const std::string& root);
Result<> pass_trial(const std::string& root, ConfigTrial trial);
// Puts the previous document back. True: that needs a reboot.
Result<bool> fail_trial(const std::string& root, const ConfigTrial& trial, std::string_view why);

// For `machine info`: the trial's state, or why the last document was reverted. Empty when there is neither.
std::string describe_trial(const std::string& root);

}  // namespace steppe::machine

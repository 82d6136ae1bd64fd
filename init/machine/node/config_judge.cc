#include "init/machine/node/config_judge.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/machine/hardware/boot_arguments.h"
#include "init/machine/host/kernel_tuning.h"
#include "init/machine/kept_profile.h"
#include "init/machine/node/given_up.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::node {
namespace {

constexpr Duration kJudgePeriod = std::chrono::seconds(1);
constexpr Duration kEvidenceLife = std::chrono::seconds(10);

machine::TextMap sysctls_of(const machine::KeptProfile& profile) {
  hcl::Diagnostics ignored;  // The agent has checked the settings.
  return machine::read_machine_config("profile", profile.text, ignored).kernel.sysctl;
}

// Returns the problem of a value that the profiles on trial have brought and that the kernel refuses, or "".
// Values from before the turn do not count, because they would fail every later change and the way back.
std::string newly_refused_sysctl(const std::string& root) {
  const std::string problems = kernel::read_host_file(root + "run/steppe/kernel-problems").value_or("");
  const std::vector<std::string_view> lines = split(problems, '\n');
  const machine::TextMap before = sysctls_of(machine::read_kept_profile(root, machine::kPreviousProfileName));

  for (const auto& [name, value] : sysctls_of(machine::read_kept_profile(root))) {
    if (before.contains(name) && before.at(name) == value) continue;

    std::string problem = host::refused_sysctl(name, value);
    if (std::ranges::contains(lines, problem)) return problem;
  }
  return "";
}

machine::HardwareSettings hardware_of(const std::string& text) {
  hcl::Diagnostics ignored;
  return machine::read_machine_config("document", text, ignored).hardware;
}

}  // namespace

// Returns what the kernel refuses of the settings that are new in this trial, or "".
std::string ConfigJudge::refusal(const machine::ConfigTrial& trial, const hardware::Findings& findings) const {
  const std::string& root = machine_.root;
  if (std::string why = trial.of_profile ? newly_refused_sysctl(root) : ""; !why.empty()) return why;
  if (std::string why = hardware::BootArguments(root).refusal(machine_.boot()); !why.empty()) return why;

  const std::string before =
      trial.of_profile ? machine::read_kept_profile(root, machine::kPreviousProfileName).text : trial.previous;
  const std::string after = trial.of_profile ? machine::read_kept_profile(root).text
                                             : machine::read_beside_applied(root, machine::kAppliedName);
  return hardware::new_refusal(findings, hardware_of(before), hardware_of(after));
}

void ConfigJudge::count_start() {
  if (const Result<> resumed = machine::resume_trial(machine_.root); !resumed.ok())
    logger_.error("the trial of the configuration is not recorded", {{"error", resumed.error()}});

  const std::optional<machine::ConfigTrial> trial = machine::read_trial(machine_.root);
  if (!trial || trial->starts <= machine::kMostTrialStarts) return;

  const std::string why = "the machine went down twice before it had passed";
  if (machine::fail_trial(machine_.root, *trial, why).ok()) machine_.show("configuration reverted: " + why);
}

io::Task<std::optional<std::string>> ConfigJudge::observe(machine::ConfigTrial trial, std::stop_token stop) {
  const MonoTime deadline = loop_.now() + trial.limit;
  MonoTime reported = loop_.now(), lacked = loop_.now();
  machine::TrialEvidence evidence;

  while ((co_await io::sleep_for(loop_, kJudgePeriod, stop)).ok() && machine::read_trial(machine_.root) == trial) {
    const std::optional<machine::TrialEvidence> fresh = machine::take_evidence(machine_.root, trial);
    if (fresh) {
      reported = loop_.now();
      evidence = *fresh;
      if (trial.needs_network && !evidence.network) evidence.network = co_await machine_.hears_network(stop);
    }
    if (loop_.now() - reported > kEvidenceLife) evidence = {};

    const std::string_view lacks = machine::what_trial_lacks(trial, evidence);
    if (!lacks.empty()) lacked = loop_.now();
    if (fresh && loop_.now() - lacked >= trial.steady_time()) {
      if (const std::optional<hardware::Findings> findings = machine_.findings()) co_return refusal(trial, *findings);
      if (loop_.now() >= deadline)
        co_return std::format("the hardware did not take its settings within {}", format_duration(trial.limit));
    }
    if (lacks.empty() || loop_.now() < deadline) continue;

    const std::string said = evidence.agent ? "" : last_error_of_boot(machine_.root, trial.boot);
    co_return std::format("{} within {}{}{}", lacks, format_duration(trial.limit), said.empty() ? "" : ": ", said);
  }
  co_return std::nullopt;
}

Result<> ConfigJudge::conclude(const machine::ConfigTrial& trial, const std::string& fault) {
  STEPPE_TRY([[maybe_unused]] const kernel::Fd lock, machine::lock_config(machine_.root));
  if (machine::read_trial(machine_.root) != trial) return {};

  if (fault.empty()) {
    // After a power cut between the two, the trial goes on. In the other order, good arguments would count as failed.
    const hardware::BootArguments arguments(machine_.root);
    if (arguments.is_on_trial(machine_.boot())) STEPPE_TRY_VOID(arguments.keep(machine_.boot()));

    logger_.info("the configuration has passed its trial");
    return machine::pass_trial(machine_.root, trial);
  }

  STEPPE_TRY(const bool needs_reboot, machine::fail_trial(machine_.root, trial, fault));
  logger_.error("configuration reverted", {{"why", fault}});
  machine_.read_again();
  if (needs_reboot) machine_.reboot();
  return {};
}

io::Task<void> ConfigJudge::run(std::stop_token stop) {
  while (!stop.stop_requested()) {
    applied_.reset();
    const std::optional<machine::ConfigTrial> trial = machine::read_trial(machine_.root);
    if (!trial || !trial->running) {
      (void)co_await applied_.wait({.stop = stop});
      continue;
    }

    const std::optional<std::string> fault = co_await observe(*trial, stop);
    if (const Result<> done = fault ? conclude(*trial, *fault) : Result<>(); !done.ok())
      logger_.error("the trial of the configuration cannot be ended", {{"error", done.error()}});
  }
}

}  // namespace steppe::node

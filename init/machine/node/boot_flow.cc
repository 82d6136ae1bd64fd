#include "init/machine/node/boot_flow.h"

#include <cstdio>

#include "init/base/text.h"
#include "init/control/ask.h"
#include "init/control/cold_start.h"
#include "init/machine/config_trial.h"
#include "init/machine/kept_profile.h"
#include "init/machine/node/given_up.h"

namespace steppe::node {
namespace {

using Verdict = hardware::BootArguments::Verdict;

Result<AfterArguments> follow_arguments(const std::string& root, const machine::BootSettings& wanted) {
  const hardware::BootArguments arguments(root);
  std::optional<machine::ConfigTrial> trial = machine::read_trial(root);
  if (trial && !trial->running) trial.reset();

  const Result<Verdict> verdict = arguments.at_start(wanted);
  if (verdict.ok() && *verdict == Verdict::kReboot) return AfterArguments::kReboot;
  // Arguments from the medium have no trial of their own to wait for, and they have brought the machine this far.
  if (verdict.ok() && *verdict == Verdict::kOnTrial && !trial) STEPPE_TRY_VOID(arguments.keep(wanted));
  if (verdict.ok() && (*verdict != Verdict::kFailed || !trial)) return AfterArguments::kGoOn;
  if (!trial) return verdict.error();

  const std::string why = verdict.ok() ? hardware::failed_arguments(wanted) : verdict.error().message();
  STEPPE_TRY_VOID(machine::fail_trial(root, *trial, why));
  return AfterArguments::kLookAgain;
}

}  // namespace

AfterArguments settle_arguments(const std::string& root, const machine::BootSettings& wanted, bool complete,
                                const log::Logger& logger) {
  // This service may have been started again beside an agent that runs.
  if (is_told(root)) return AfterArguments::kGoOn;
  const bool may_lack_sources = !complete || machine::state_is_in_memory(root);
  if (wanted.empty() && may_lack_sources && !machine::read_trial(root)) return AfterArguments::kGoOn;

  const Result<AfterArguments> next = follow_arguments(root, wanted);
  if (!next.ok()) logger.error("the kernel's arguments stay as they are", {{"error", next.error()}});
  return next.value_or(AfterArguments::kGoOn);
}

int cold_start_command() {
  const auto ask = []() -> Result<> {
    const control::Request request{
        .verb = control::Verb::kEnd, .ending = control::Ending::kPowerOff, .reason = std::string_view("a cold start")};
    STEPPE_TRY_VOID(control::ask_for_cold_start("/"));
    STEPPE_TRY_VOID(control::ask(request, std::chrono::seconds(5)));
    return {};
  };

  const Result<> asked = ask();
  if (asked.ok()) return 0;

  control::cancel_cold_start("/");
  std::fprintf(stderr, "steppe-node: cold-start: %s\n", asked.error().message().c_str());
  return 1;
}

}  // namespace steppe::node

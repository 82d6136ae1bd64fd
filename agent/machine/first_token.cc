#include "agent/machine/first_token.h"

#include "agent/config/load.h"
#include "init/machine/config_trial.h"
#include "init/machine/secret_settings.h"

namespace steppe::machine_api {

Result<> remove_first_token(const std::string& root) {
  STEPPE_TRY([[maybe_unused]] const kernel::Fd lock, machine::lock_config(root));
  if (machine::read_trial(root)) return {Code::kUnavailable, "the configuration is on trial"};

  STEPPE_TRY(const std::optional<machine::AppliedDocument> applied, machine::read_applied(root));
  const std::string text = applied ? machine::without_first_token(applied->text) : "";
  if (!applied || text == applied->text) return {};
  STEPPE_TRY_VOID(machine::keep_applied(machine::applied_places(root), text));

  // The next document is compared with this copy, and would seem to need a reboot.
  STEPPE_TRY(const kernel::Beneath run, kernel::Beneath::at(root + "run/steppe"));
  const Result<std::string> started = run.read(machine::kStartedName, Bytes(machine::kMaxConfigBytes));
  if (!started.ok()) return {};
  return run.write(machine::kStartedName, as_bytes(machine::without_first_token(*started)), 0600);
}

Result<> check_starts_without_state(const std::string& root) {
  const Result<std::optional<machine::AppliedDocument>> applied = machine::read_applied(root);
  if (!applied.ok() || !*applied) return {};

  hcl::Diagnostics ignored;
  const machine::MachineConfig document = machine::read_machine_config("config", (*applied)->text, ignored);
  config::AgentConfig agent;
  std::vector<std::string> warnings;
  if (!config::load({{"agent", document.agent}}, &agent, &warnings).ok() || !agent.cluster.enabled) return {};
  if (agent.cluster.create || !agent.cluster.join_token.empty() || !document.join.token.empty()) return {};

  return {Code::kInvalid,
          "without its state, this machine could neither create a cluster nor join one: first apply a configuration "
          "with a join token, or with cluster.create and a new cluster.bootstrap_token"};
}

io::Task<void> retire_first_token(io::Loop& loop, log::Logger logger, std::stop_token stop) {
  while (!stop.stop_requested()) {
    const Result<> removed = co_await io::run_blocking(loop, [] { return remove_first_token("/"); });
    if (removed.ok()) co_return;

    if (removed.error().code() != Code::kUnavailable)
      logger.warn("the administrator's token is still in the machine's configuration", {{"error", removed.error()}});
    (void)co_await io::sleep_for(loop, std::chrono::seconds(30), stop);
  }
}

}  // namespace steppe::machine_api

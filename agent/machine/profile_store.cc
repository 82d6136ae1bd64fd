#include "agent/machine/profile_store.h"

#include <algorithm>
#include <format>

#include "agent/config/load.h"
#include "init/base/text.h"
#include "init/machine/document_edits.h"
#include "init/machine/hardware/boot_arguments.h"
#include "init/machine/kept_profile.h"
#include "init/machine/profile_merge.h"
#include "init/machine/secret_settings.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/extension/choice.h"

namespace steppe::machine_api {
namespace {

constexpr int kMostOwnKeys = 100;
constexpr size_t kLongestOwnKey = 160, kLongestFailure = 1000;

Result<machine::MachineConfig> merged_config(const std::string& own, const std::string& profile) {
  // Agent blocks are compared as text, so this one gets the layout of a merged one.
  STEPPE_TRY(const machine::SettingsTree tree, machine::read_settings({"own", own}, ""));
  hcl::Diagnostics ignored;  // The machine service reports them.
  machine::MachineConfig merged = machine::read_machine_config("own", machine::write_settings(tree), ignored);
  STEPPE_TRY_VOID(machine::add_profile(own, profile, merged));

  const Result<> fits = merged.agent.empty() ? Result<>() : config::check_text("merged", merged.agent);
  if (fits.ok()) return merged;

  // Further lines quote the document, which may hold secrets.
  const std::string why = fits.error().message();
  return Error(Code::kInvalid, "with its profiles, the agent would not start: " + why.substr(0, why.find('\n')));
}

}  // namespace

std::string ProfileStore::own_settings() const {
  const std::string path = std::format("{}run/steppe/{}", root_, machine::kOwnSettingsName);
  return kernel::read_host_file(path, Bytes(4 * machine::kMaxConfigBytes)).value_or("");
}

// The judge writes several files. In this order, a failed trial never looks like one that has passed.
schema::MachineProfileReport ProfileStore::look() const {
  schema::MachineProfileReport out;
  const std::optional<machine::ConfigTrial> trial = machine::read_trial(root_);
  out.set_trial(trial && trial->of_profile && trial->running);
  out.set_own_trial(trial && !trial->of_profile);
  out.set_stamp(machine::profile_in_force(root_).stamp);
  out.set_next(machine::read_kept_profile(root_).stamp);
  out.set_has_previous(!machine::read_kept_profile(root_, machine::kPreviousProfileName).stamp.empty());

  const machine::KeptProfile failed = machine::read_kept_profile(root_, machine::kFailedProfileName);
  out.set_failed_attempt(failed.attempt);

  // Without a failed attempt, the failure is what the kernel has not taken of the settings in force.
  std::string failure = failed.text;
  if (failed.attempt.empty()) failure = kernel::read_host_file(root_ + "run/steppe/kernel-problems").value_or("");
  out.set_failure(to_utf8(failure.substr(0, kLongestFailure)));

  const auto own = machine::read_settings({"own", own_settings()}, "").value_or(machine::SettingsTree());
  for (const auto& [key, value] : machine::settings_by_key(own)) {
    if (key.starts_with("identity.") || key.starts_with("join.") || machine::adds_up(key)) continue;
    if (out.own_keys_size() < kMostOwnKeys && key.size() <= kLongestOwnKey) out.add_own_keys(key);
  }
  return out;
}

Result<ProfileStore::Needs> ProfileStore::check(const std::string& settings) const {
  const std::string own = own_settings();
  STEPPE_TRY(const machine::MachineConfig after, merged_config(own, settings));
  const Result<machine::MachineConfig> before = merged_config(own, machine::profile_in_force(root_).text);
  if (!before.ok() || before->boot != after.boot) STEPPE_TRY_VOID(hardware::BootArguments(root_).check(after.boot));

  const extension::Chosen chosen = extension::choose(after.extensions, boot::graphics_cards(root_));
  Needs needs{.extensions = extension::reported_names(chosen)};
  needs.reboot =
      !before.ok() || !std::ranges::all_of(machine::changed_sections(*before, after), machine::counts_at_once);
  if (!after.network.wifi.networks.empty()) {
    needs.extensions.emplace_back("wifi");
    needs.reboot = needs.reboot || before->network.wifi.networks.empty();
  }
  return needs;
}

Result<> ProfileStore::put(const schema::ProfileOrder& order, const std::string& settings, When when,
                           machine::ConfigTrial standard) const {
  STEPPE_TRY_VOID(unstage());
  STEPPE_TRY([[maybe_unused]] const kernel::Fd lock, machine::lock_config(root_));
  const machine::KeptProfile current = machine::read_kept_profile(root_);
  if (current.stamp == order.stamp()) return {};
  if (const std::optional<machine::ConfigTrial> open = machine::read_trial(root_)) {
    return {Code::kUnavailable, open->needs_reboot
                                    ? "an earlier configuration is on trial from the next start: reboot this machine"
                                    : "waits for the trial of an earlier configuration to end"};
  }

  standard.of_profile = true;
  standard.limit = std::clamp(Duration(order.trial()), machine::kShortestTrial, machine::kLongestTrial);
  standard.running = when == When::kNow;
  standard.needs_reboot = when == When::kNextStart;

  // A lone server that nobody calls has nothing to show for its network, so that is asked only if it changes.
  const Result<machine::MachineConfig> before = merged_config(own_settings(), current.text);
  STEPPE_TRY(const machine::MachineConfig after, merged_config(own_settings(), settings));
  if (before.ok() && before->network == after.network && before->kernel == after.kernel && before->boot == after.boot &&
      before->hardware == after.hardware)
    standard.needs_network = false;

  const machine::KeptProfile wanted{order.attempt(), order.stamp(), settings};
  STEPPE_TRY_VOID(
      machine::keep_applied(machine::applied_places(root_), current.encode(), machine::kPreviousProfileName));
  STEPPE_TRY_VOID(machine::apply_on_trial(root_, wanted.encode(), std::move(standard)));
  return {};
}

Result<> ProfileStore::take_back(When when) const {
  STEPPE_TRY([[maybe_unused]] const kernel::Fd lock, machine::lock_config(root_));

  // The record of a trial is what holds settings back until the next start. This one asks only for a ready agent.
  machine::ConfigTrial trial;
  trial.of_profile = true;
  trial.needs_reboot = when == When::kNextStart;
  if (when == When::kNow) trial.limit = Duration(0);

  const machine::KeptProfile previous = machine::read_kept_profile(root_, machine::kPreviousProfileName);
  STEPPE_TRY_VOID(machine::apply_on_trial(root_, previous.encode(), std::move(trial)));
  return {};
}

Result<> ProfileStore::unstage() const {
  STEPPE_TRY([[maybe_unused]] const kernel::Fd lock, machine::lock_config(root_));
  const machine::KeptProfile in_force = machine::profile_in_force(root_);
  if (in_force == machine::read_kept_profile(root_)) return {};

  machine::ConfigTrial none;
  none.of_profile = true;
  none.limit = Duration(0);
  STEPPE_TRY_VOID(machine::apply_on_trial(root_, in_force.encode(), std::move(none)));
  return {};
}

Result<> ProfileStore::forget_previous() const {
  return machine::remove_beside_applied(root_, machine::kPreviousProfileName);
}

Result<> ProfileStore::arrange_arguments() const {
  const std::string own = own_settings();
  if (own.empty()) return {};

  STEPPE_TRY(const machine::MachineConfig next, merged_config(own, machine::read_kept_profile(root_).text));
  // The machine's state may be missing, and its `boot` block with it.
  if (next.boot.empty() && machine::state_is_in_memory(root_)) return {};
  return hardware::BootArguments(root_).before_reboot(next.boot);
}

Result<std::string> ProfileStore::show_origins() const {
  STEPPE_TRY(const machine::SettingsTree tree,
             machine::settings_with_profile(own_settings(), machine::profile_in_force(root_).text));
  const std::string text = machine::write_settings(tree, machine::Origins::kAsComments);
  return machine::hide_secret_settings(machine::hide_secrets(text));
}

Result<> ProfileStore::check_own_document(const std::string& text) const {
  const machine::KeptProfile profile = machine::profile_in_force(root_);
  hcl::Diagnostics ignored;  // plan_config_change() reports them.
  machine::MachineConfig config = machine::read_machine_config("config", text, ignored);
  const bool has_boot = config.given.contains(machine::Section::kBoot);
  if (!profile.stamp.empty()) {
    STEPPE_TRY(config, merged_config(text, profile.text).wrap("config"));
  }

  if (has_boot) STEPPE_TRY_VOID(hardware::BootArguments(root_).check(config.boot).wrap("config"));
  return {};
}

}  // namespace steppe::machine_api

#include "drivers/devices/tuning_trial.h"

#include <algorithm>
#include <format>

#include "init/base/or_default.h"
#include "init/base/text.h"

namespace steppe::devices {
namespace {

// The record has a profile as "NAME\nSETTINGS".
std::string entry_of(const drivers::GpuProfile& profile) {
  return profile.name + "\n" + drivers::to_line(profile.settings);
}
std::string name_in_entry(const std::string& entry) { return entry.substr(0, entry.rfind('\n')); }
GpuSettings settings_in_entry(const std::string& entry) {
  return or_default(drivers::GpuProfile::from_line("recorded", entry.substr(entry.rfind('\n') + 1))).settings;
}

}  // namespace

const drivers::GpuProfile* choose_profile(const std::vector<drivers::GpuProfile>& profiles, const CardNames& card) {
  const auto rank = [](const drivers::GpuProfile& profile) {
    return std::tuple(!profile.cards.empty(), !profile.model.empty(), !profile.node.empty());
  };
  const drivers::GpuProfile* best = nullptr;
  for (const drivers::GpuProfile& profile : profiles) {
    const bool listed =
        std::ranges::contains(profile.cards, card.id) || std::ranges::contains(profile.cards, card.address);
    if (!profile.cards.empty() && !listed) continue;
    if (!profile.model.empty() && !glob_match(profile.model, card.model)) continue;
    if (!profile.node.empty() && !glob_match(profile.node, card.node)) continue;
    if (best == nullptr || rank(profile) >= rank(*best)) best = &profile;
  }
  return best;
}

Result<> check_settings(const GpuSettings& settings, const std::map<GpuSetting, SettingRange>& ranges) {
  for (const auto& [setting, value] : settings) {
    const auto range = ranges.find(setting);
    if (range == ranges.end())
      return {Code::kInvalid, std::format("the GPU's driver does not offer {}", drivers::name_of(setting))};
    if (value < range->second.low || value > range->second.high) {
      return {Code::kInvalid, std::format("{} = {} is outside the GPU's range of {} to {}", drivers::name_of(setting),
                                          value, range->second.low, range->second.high)};
    }
  }
  return {};
}

TuningTrial::TuningTrial(DeviceRecord& record, std::string card_id, std::string boot_id)
    : record_(record), card_id_(std::move(card_id)), boot_id_(std::move(boot_id)) {
  if (field("boot") != boot_id_) fail("the machine restarted");
}

void TuningTrial::fail(const std::string& why) {
  if (field("trial").empty()) return;
  set_field("failed", field("trial"));
  set_field("why", why);
  set_field("trial", "");
  set_field("boot", "");
}

void TuningTrial::not_taken(const std::string& why) {
  if (field("trial").empty() && !field("good").empty()) {
    // A profile that was good once, with another driver or firmware.
    set_field("trial", field("good"));
    set_field("good", "");
  }
  fail(why);
}

GpuSettings TuningTrial::left_behind() const {
  GpuSettings all;
  for (const char* name : {"good", "trial", "failed"}) all.merge(settings_in_entry(field(name)));
  return all;
}

GpuSettings TuningTrial::step(const Look& look) {
  if (!look.fault.empty()) fail(look.fault);
  const std::string wanted = look.wanted == nullptr ? "" : entry_of(*look.wanted);
  if (field("failed") != wanted) {
    set_field("failed", "");
    set_field("why", "");
  }
  if (field("trial") != wanted) {
    set_field("trial", "");
    set_field("boot", "");
    began_.reset();
  }
  // The card at this address may have been replaced by another model.
  if (wanted.empty() || !check_settings(settings_in_entry(field("good")), look.ranges).ok()) set_field("good", "");
  const std::string good = field("good"), name = name_in_entry(wanted);
  const std::string instead = good.empty() ? "the GPU has its defaults"
                                           : std::format("the GPU has the earlier profile \"{}\"", name_in_entry(good));
  if (wanted == good) {
    status_ = good.empty() ? "" : std::format("profile \"{}\" is in use", name);
  } else if (wanted == field("failed")) {
    status_ = std::format("profile \"{}\" failed its trial and was reverted ({}); {}", name, field("why"), instead);
  } else if (const Result<> fits = check_settings(look.wanted->settings, look.ranges); !fits.ok()) {
    status_ = std::format("profile \"{}\" is refused: {}; {}", name, fits.error().message(), instead);
  } else if (!look.fault.empty()) {
    status_ = std::format("profile \"{}\" waits until the GPU is healthy", name);
  } else {
    if (!began_) began_ = look.now;
    const bool passed = look.now - *began_ >= look.wanted->trial;
    set_field("trial", passed ? "" : wanted);
    set_field("boot", passed ? "" : boot_id_);
    if (passed) set_field("good", wanted);
    status_ = passed ? std::format("profile \"{}\" is in use", name)
                     : std::format("profile \"{}\" is on trial for {}", name, format_duration(look.wanted->trial));
    return look.wanted->settings;
  }
  return settings_in_entry(good);
}

}  // namespace steppe::devices

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "drivers/devices/card_dialect.h"
#include "drivers/devices/device_record.h"

namespace steppe::devices {

// The profile for a card: one that lists the card, or else one that matches its model, or else one for all cards.
// Among equals the last wins. Null: none matches.
struct CardNames {
  std::string id, address, model, node;
};
const drivers::GpuProfile* choose_profile(const std::vector<drivers::GpuProfile>& profiles, const CardNames& card);

// kInvalid names the first setting that the card lacks, or the range that it is outside of.
Result<> check_settings(const GpuSettings& settings, const std::map<GpuSetting, SettingRange>& ranges);

// Which settings one card runs with. Its state is in the DeviceRecord, which has to be on disk before the card is set:
// a trial that takes the machine down must be found at the next start. Pure.
//
//   state    the card has   leaves by
//   good     the good one   another profile is wanted and within the card's ranges -> trial
//   trial    the wanted one its time passes -> good, with it as the good one
//                           a fault, an error in setting it, or another boot id -> failed
//   failed   the good one   another profile is wanted. The failed one is not tried again until then
//
// Going without a profile needs no trial. A trial starts over when the agent restarts within one boot.
class TuningTrial {
 public:
  // `record` outlives this.
  TuningTrial(DeviceRecord& record, std::string card_id, std::string boot_id);

  struct Look {
    const drivers::GpuProfile* wanted = nullptr;
    const std::map<GpuSetting, SettingRange>& ranges;
    std::string fault;  // of the card
    MonoTime now;
  };
  // Returns the settings that the card is to have.
  GpuSettings step(const Look& look);
  // The card did not take the settings of step().
  void not_taken(const std::string& why);

  const std::string& status() const { return status_; }  // empty without a profile
  // Every setting that an earlier agent may have left on the card.
  GpuSettings left_behind() const;

 private:
  std::string field(const char* name) const { return record_.get(card_id_ + "/" + name); }
  void set_field(const char* name, const std::string& value) { record_.set(card_id_ + "/" + name, value); }
  void fail(const std::string& why);

  DeviceRecord& record_;
  std::string card_id_, boot_id_, status_;
  std::optional<MonoTime> began_;
};

}  // namespace steppe::devices

#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "init/upgrade/esp/machine_slots.h"
#include "init/upgrade/tryboot.h"

namespace steppe::esp {

// The two sides of the card that a Raspberry Pi runs from (init/upgrade/tryboot.h). They are mounted while this object
// lives, the usual one always read-only. The card's first partition is at Places::efi; where nothing is mounted there
// (tests), the sides are plain directories below Places::sides. Blocking.
class CardSlots final : private upgrade::ImageJudge {
 public:
  enum class Access : uint8_t { kRead, kChange };  // kChange first repairs what a power cut left on the idle side
  // `slots` holds the lock, and outlives the result.
  static Result<std::unique_ptr<CardSlots>> open(const Places& places, const MachineSlots& slots, Access access);
  ~CardSlots() override;

  // Whether the record has a trial that is not over. Mounts nothing.
  static bool has_trial(const Places& places);

  Result<upgrade::tryboot::Facts> survey();  // reads both images through
  // Also keeps PID 1's argument for the next reboot in step with the request for a trial.
  Result<> carry_out(const upgrade::tryboot::Plan& plan, upgrade::ImageSource* source);
  std::string path_of(uint32_t partition) const { return places_.sides + "/" + std::to_string(partition); }

 private:
  CardSlots(Places places, verify::Requirements wanted) : places_(std::move(places)), wanted_(std::move(wanted)) {}
  Result<> mount_sides(Access access);
  Result<upgrade::Judged> judge(upgrade::SlotDirectory& side, const std::string& name, uint64_t size) override;
  upgrade::tryboot::Store store();

  Places places_;
  verify::Requirements wanted_;
  std::vector<std::string> mounted_;
  std::vector<fat::MountedDirectory> directories_;  // the sides, then the first partition
};

}  // namespace steppe::esp

// Models the machine service of a RackMachine. The files and the trial's record are the product's.
#include <fstream>

#include "init/machine/kept_profile.h"
#include "tests/rollout/test_rack.h"

namespace steppe::rollout_sim {

std::string RackMachine::settings() const { return machine::profile_in_force(root_).text; }

void RackMachine::start_machine_service() {
  std::filesystem::create_directories(root_ + "proc/sys/kernel/random");
  std::filesystem::create_directories(root_ + "run/steppe");
  std::ofstream(root_ + "proc/sys/kernel/random/boot_id") << boots;
  std::ofstream(root_ + "run/steppe/own.hcl") << "version = 1\n" << own_settings;

  EXPECT_TRUE(machine::resume_trial(root_).ok());
  judge_settings_later();
}

void RackMachine::judge_settings_later() {
  const std::optional<machine::ConfigTrial> begun = machine::read_trial(root_);
  if (!begun || !begun->running) return;

  const bool fails = settings().contains(cannot_bear);
  if (fails) ++bad_trials;

  const MonoTime end = rack_.servers.loop.now() + (fails ? begun->limit : begun->steady_time());
  rack_.servers.loop.start_timer(end, [this, begun, fails, &rack = rack_] {
    if (rack.ending || !node.up() || machine::read_trial(root_) != begun) return;

    if (!fails) EXPECT_TRUE(machine::pass_trial(root_, *begun).ok());
    else if (machine::fail_trial(root_, *begun, "the machine reached no server").value())
      power_off(cluster::End::kKilled, rack.reboot_time);
  });
}

io::Task<void> RackMachine::settings_changed() {
  judge_settings_later();
  co_return;
}

io::Task<void> RackMachine::excuse(std::string digest) {
  std::erase(refused, digest);
  co_return;
}

}  // namespace steppe::rollout_sim

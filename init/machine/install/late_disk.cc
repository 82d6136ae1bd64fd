#include "init/machine/install/late_disk.h"

#include "init/io/wait.h"
#include "init/machine/kept_profile.h"
#include "init/machine/network/program_output.h"
#include "init/machine/storage/storage.h"
#include "init/sys/device/disks.h"

namespace steppe::install {
namespace {

constexpr Duration kLookForDisks = std::chrono::seconds(2);

std::vector<std::string> fixed_disk_names(const std::string& root) {
  std::vector<std::string> names;
  for (const device::Disk& disk : device::enumerate_disks(root).value_or(std::vector<device::Disk>())) {
    if (!disk.removable) names.push_back(disk.name);
  }
  return names;
}

// The step goes on although the machine stops waiting: a check that is cut off would leave /data in memory.
io::Task<void> run_boot_step(io::Loop& loop, io::Processes& processes, std::string root,
                             std::vector<std::string> words) {
  const io::Deadline deadline = io::Deadline::in(loop, storage::kCheckDataLimit);
  (void)co_await network::output_of(loop, processes, root + "usr/bin/steppe-node", std::move(words), deadline);
}

}  // namespace

io::Task<bool> take_up_late_disk(io::Loop& loop, io::Processes& processes, std::string root, std::stop_token stop) {
  if (!machine::state_is_in_memory(root)) co_return false;

  const std::vector<std::string> storage_step{"storage", "-late"}, extensions_step{"extensions"};
  std::vector<std::string> seen;
  do {
    std::vector<std::string> present = fixed_disk_names(root);
    if (present == seen) continue;
    seen = std::move(present);

    co_await run_boot_step(loop, processes, root, storage_step);
    if (machine::state_is_in_memory(root)) continue;
    co_await run_boot_step(loop, processes, root, extensions_step);
    co_return true;
  } while ((co_await io::sleep_for(loop, kLookForDisks, stop)).ok());
  co_return false;
}

}  // namespace steppe::install

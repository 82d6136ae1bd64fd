#include "init/sys/health/inspector.h"

#include <format>

#include "init/sys/health/sysfs.h"

namespace steppe::health {

Inspector::KnownDrive Inspector::look_at_drive(const device::Disk& disk) const {
  const std::string at = std::format("{}sys/class/block/{}/", root_, disk.name);
  const auto before = drives_.find(disk.name);
  const bool is_known = before != drives_.end() && before->second.serial == disk.serial;

  // A question would wake a hard disk that is idle, or keep it from falling asleep.
  KnownDrive drive{disk.serial, sysfs::text(at + "stat")};
  const bool is_idle = is_known && before->second.activity == drive.activity;
  if (is_idle && sysfs::text(at + "queue/rotational") == "1") return before->second;

  // A failing drive is no better because it has stopped answering.
  drive.health = read_drive(root_, disk.name);
  if (drive.health.state == DriveState::kUnknown && is_known) drive.health = before->second.health;

  // Newer kernels count the questions, too.
  drive.activity = sysfs::text(at + "stat");
  return drive;
}

Inspection Inspector::inspect(MonoTime now) {
  Inspection out;
  const std::vector<device::Disk> disks = device::enumerate_disks(root_).value_or(std::vector<device::Disk>());

  std::map<std::string, KnownDrive> drives;
  for (const device::Disk& disk : disks) {
    const DriveHealth& health = (drives[disk.name] = look_at_drive(disk)).health;
    if (health.state == DriveState::kUnknown) continue;

    const std::string device = std::format("{}sys/class/block/{}/device/", root_, disk.name);
    const std::string model = sysfs::text(device + (disk.name.starts_with("mmcblk") ? "name" : "model"));
    out.drives.push_back({disk.name, model, sysfs::printable(disk.serial), health});

    const auto add = [&](FaultKind kind, std::string_view reason) {
      out.faults.push_back({kind, disk.name, std::format("disk {} {}", describe_disk(root_, disk), reason)});
    };
    if (health.state == DriveState::kWorn) add(FaultKind::kDriveWorn, health.reason);
    if (health.state == DriveState::kFailing) add(FaultKind::kDriveFailing, health.reason);
    if (health.is_too_hot) add(FaultKind::kOverheating, "is outside its range of temperatures");
  }
  drives_ = std::move(drives);

  redundancy_.examine_arrays(disks, out.faults);
  redundancy_.examine_bonds(out.faults);
  examine_memory(root_, out.faults);
  examine_connection_table(root_, out.faults);
  sensors_.examine(now, out.faults);
  return out;
}

}  // namespace steppe::health

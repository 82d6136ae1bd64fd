#include "init/sys/health/redundancy.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/sys/health/sysfs.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::health {
namespace {

std::string describe_member(const std::string& root, const std::vector<device::Disk>& disks, const std::string& name) {
  for (const device::Disk& disk : disks) {
    if (disk.name == name) return describe_disk(root, disk);
    if (std::ranges::contains(disk.partitions, "/dev/" + name, &device::DiskPartition::path))
      return std::format("{} on {}", name, describe_disk(root, disk));
  }
  return name;
}

std::string describe_bonded_card(const std::string& links, const std::string& name) {
  constexpr std::string_view kSlot = "PCI_SLOT_NAME=";
  std::string facts = sysfs::text(links + name + "/bonding_slave/perm_hwaddr");
  const std::string uevent = kernel::read_host_file(links + name + "/device/uevent").value_or("");
  for (const std::string_view line : split(uevent, '\n')) {
    if (line.starts_with(kSlot)) facts += std::format(", PCI slot {}", line.substr(kSlot.size()));
  }
  return std::format("{} ({})", name, facts);
}

// Returns why the card carries no traffic, or null.
const char* trouble_in_bond(const std::string& links, const std::string& bond, const std::string& card) {
  if (sysfs::text(links + card + "/bonding_slave/mii_status") != "up") return "has no link";

  const std::optional<int64_t> active = sysfs::number(links + bond + "/bonding/ad_aggregator");
  const std::optional<int64_t> own = sysfs::number(links + card + "/bonding_slave/ad_aggregator_id");
  return active && own && active != own ? "is not in the switch's LACP group" : nullptr;
}

}  // namespace

std::string describe_disk(const std::string& root, const device::Disk& disk) {
  const std::string device = std::format("{}sys/class/block/{}/device", root, disk.name);
  std::vector<std::string> facts{sysfs::text(device + "/model")};
  if (facts.front().empty()) facts.front() = sysfs::text(device + "/name");

  if (!disk.serial.empty()) facts.push_back("serial number " + sysfs::printable(disk.serial));
  else if (const std::string address = sysfs::link_name(device); !address.empty()) facts.push_back("at " + address);

  std::erase(facts, "");
  return facts.empty() ? disk.name : std::format("{} ({})", disk.name, join(facts, ", "));
}

void Redundancy::examine_arrays(const std::vector<device::Disk>& disks, std::vector<Fault>& out) {
  constexpr std::string_view kMember = "dev-";
  std::map<std::string, Members> arrays;
  for (const std::string& array : sysfs::names(root_ + "sys/class/block", "md*")) {
    const std::string md = std::format("{}sys/class/block/{}/md/", root_, array);
    const int64_t missing = sysfs::number(md + "degraded").value_or(0);
    Members& known = arrays[array] = missing > 0 ? arrays_[array] : Members();

    std::vector<std::string> working, failed;
    for (const std::string& entry : sysfs::names(md, "dev-*")) {
      const std::string name = entry.substr(kMember.size()), described = describe_member(root_, disks, name);
      const bool is_faulty = sysfs::text(md + entry + "/state").contains("faulty");
      if (!is_faulty) working.push_back(described);
      if (!is_faulty || !known.contains(name)) known[name] = described;
    }
    if (missing <= 0) continue;

    for (const auto& [name, described] : known) {
      if (!std::ranges::contains(working, described)) failed.push_back(described);
    }
    std::string cause =
        std::format("RAID array {} lacks {} of its {} disks", array, missing, sysfs::text(md + "raid_disks"));
    if (sysfs::text(md + "sync_action") == "recover") cause += ", and is being rebuilt";
    else if (!failed.empty()) cause += std::format(": {} has failed or is gone", join(failed, " and "));
    else if (!working.empty()) cause += "; it still has " + join(working, " and ");
    out.push_back({FaultKind::kArrayDegraded, array, std::move(cause)});
  }
  arrays_ = std::move(arrays);
}

void Redundancy::examine_bonds(std::vector<Fault>& out) {
  const std::string links = root_ + "sys/class/net/", masters = sysfs::text(links + "bonding_masters");
  std::map<std::string, Members> bonds;
  for (const std::string_view listed : split(masters, ' ')) {
    if (listed.empty()) continue;
    const std::string bond(listed), cards = sysfs::text(links + bond + "/bonding/slaves");
    Members& known = bonds[bond];

    std::vector<std::string> troubles;
    for (const std::string_view member : split(cards, ' ')) {
      if (member.empty()) continue;
      const std::string card(member);
      known[card] = describe_bonded_card(links, card);
      if (const char* trouble = trouble_in_bond(links, bond, card))
        troubles.push_back(std::format("{} {}", known[card], trouble));
    }

    // A card that is still there was taken out on purpose, and one that is gone may have been replaced.
    for (const auto& [card, described] : bonds_[bond]) {
      if (known.size() >= bonds_[bond].size() || !sysfs::text(links + card + "/address").empty()) continue;
      known[card] = described;
      troubles.push_back(described + " is gone");
    }

    if (!troubles.empty())
      out.push_back({FaultKind::kBondDegraded, bond, std::format("in bond {}, {}", bond, join(troubles, ", and "))});
  }
  bonds_ = std::move(bonds);
}

}  // namespace steppe::health

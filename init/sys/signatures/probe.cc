#include "init/sys/signatures/probe.h"

#include <blkid/blkid.h>

#include <cerrno>
#include <memory>

#include "init/base/text.h"

namespace steppe::signatures {
namespace {

using Probe = std::unique_ptr<blkid_struct_probe, decltype(&blkid_free_probe)>;

Error probe_failure() { return Error::from_errno(errno == 0 ? EIO : errno, "probe for signatures"); }

Result<Probe> make_probe(const Area& area) {
  if (area.fd < 0 || area.bytes == 0) return Error(Code::kUnavailable, "probe for signatures: there is no medium");

  Probe probe(blkid_new_probe(), blkid_free_probe);
  if (!probe || blkid_probe_set_device(probe.get(), area.fd, static_cast<blkid_loff_t>(area.offset),
                                       static_cast<blkid_loff_t>(area.bytes)) != 0)
    return probe_failure();
  return probe;
}

std::string value_of(const Probe& probe, const char* name) {
  const char* value = nullptr;
  return blkid_probe_lookup_value(probe.get(), name, &value, nullptr) == 0 ? value : "";
}

Signature last_found(const Probe& probe) {
  Signature found{value_of(probe, "TYPE"), value_of(probe, "LABEL"), value_of(probe, "UUID")};
  if (found.label.empty()) found.label = value_of(probe, "LABEL_FATBOOT");

  size_t length = 0;
  if (blkid_probe_lookup_value(probe.get(), "SBMAGIC", nullptr, &length) == 0) found.magic_bytes = length;
  found.magic_offset = parse_uint(value_of(probe, "SBMAGIC_OFFSET")).value_or(0);
  return found;
}

}  // namespace

Result<std::vector<Signature>> find_all(const Area& area) {
  STEPPE_TRY(const Probe probe, make_probe(area));
  blkid_probe_set_superblocks_flags(probe.get(), BLKID_SUBLKS_TYPE | BLKID_SUBLKS_LABEL | BLKID_SUBLKS_UUID |
                                                     BLKID_SUBLKS_MAGIC | BLKID_SUBLKS_BADCSUM);

  std::vector<Signature> found;
  while (true) {
    const int status = blkid_do_probe(probe.get());
    if (status < 0) return probe_failure();
    if (status > 0) return found;
    found.push_back(last_found(probe));
  }
}

Result<std::string> find_partition_table(const Area& area) {
  STEPPE_TRY(const Probe probe, make_probe(area));
  blkid_probe_enable_superblocks(probe.get(), 0);
  blkid_probe_enable_partitions(probe.get(), 1);
  blkid_probe_set_partitions_flags(probe.get(), BLKID_PARTS_FORCE_GPT);  // also one whose protective MBR is gone

  if (blkid_do_safeprobe(probe.get()) < 0) return probe_failure();
  return value_of(probe, "PTTYPE");
}

Result<std::vector<TableEntry>> find_partitions(const Area& area) {
  constexpr uint64_t kSector = 512;  // libblkid counts in these on every disk.
  STEPPE_TRY(const Probe probe, make_probe(area));
  blkid_probe_set_partitions_flags(probe.get(), BLKID_PARTS_FORCE_GPT);
  blkid_partlist list = blkid_probe_get_partitions(probe.get());

  std::vector<TableEntry> found;
  for (int at = 0; list != nullptr && at < blkid_partlist_numof_partitions(list); ++at) {
    blkid_partition partition = blkid_partlist_get_partition(list, at);
    if (blkid_partition_is_extended(partition) != 0) continue;

    const uint64_t offset = static_cast<uint64_t>(blkid_partition_get_start(partition)) * kSector;
    const uint64_t bytes = static_cast<uint64_t>(blkid_partition_get_size(partition)) * kSector;
    const char* name = blkid_partition_get_name(partition);
    found.push_back({{area.fd, area.offset + offset, bytes}, name == nullptr ? "" : name});
  }
  return found;
}

}  // namespace steppe::signatures

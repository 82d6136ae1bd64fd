#pragma once

#include <optional>
#include <string>

#include "init/machine/storage/hardware.h"
#include "init/machine/storage/storage.h"

namespace steppe::storage {

// How a machine may be told to wait for such a volume, and for how long.
inline constexpr std::string_view kMetadataWord = "nocloud";
inline constexpr Duration kMetadataLimit = std::chrono::seconds(20);

// User data as clouds without a metadata service hand it over (cloud-init's NoCloud): the file `user-data` of a volume labelled "cidata", a
// disk, partition or disc beside the machine's own. What is in the volume is read by a child, `steppe-node user-data DEVICE`. A volume that
// is not there yet is waited for up to `limit`; with several, the first by name counts.
std::optional<std::string> find_user_data(Hardware& hardware, Duration limit, const Speech& speech);

// The file `network-config` of that volume, as a machine's configuration; read by `steppe-node network-config DEVICE`.
std::optional<std::string> find_network_config(Hardware& hardware, const Speech& speech);

}  // namespace steppe::storage

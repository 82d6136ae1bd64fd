#pragma once

#include <string>
#include <string_view>

#include "agent/cli/declared_kinds/api_kind.h"

// The folder's files in the format of `volume create`. A volume's JSON has its "Type".
namespace steppe::cli::declared::kinds {

const BlockKeys& host_volume_keys();
const BlockKeys& csi_volume_keys();

// `type` is "host" or "csi".
Result<Blocks> read_volume_files(Folder& folder, std::string_view type);
void write_volume_file(const Json& volume, Export& out);

}  // namespace steppe::cli::declared::kinds

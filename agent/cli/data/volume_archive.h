#pragma once

#include <string>

#include "agent/cli/core/local_file.h"
#include "agent/cli/data/lookup.h"

namespace steppe::cli {

enum class PresentFiles : uint8_t { kRefuse, kReplace };

// Writes the volume's files into `file` as a tar archive.
io::Task<Result<>> export_archive(Context& context, const VolumePlace& volume, const kernel::Fd& file);

// Unpacks a tar archive into the volume. It goes on where an earlier call with the same archive was interrupted.
io::Task<Result<>> import_archive(Context& context, const VolumePlace& volume, const LocalFile& archive,
                                  PresentFiles present);

}  // namespace steppe::cli

#pragma once

#include <functional>

#include "init/archive/byte_source.h"
#include "init/sys/kernel/beneath.h"

// Replaces a volume's files with an archive's, all or none. The volume may be a mount point, so this happens inside it:
//
//   1  the archive is unpacked to kStaging/unpacking and synced
//   2  the volume's files move to kStaging/old
//   3  unpacking is renamed to new: from here on the import counts
//   4  the files in new move to the volume, and kStaging is removed
//
// No task may use the volume meanwhile. All calls block.
namespace steppe::volumes {

Result<bool> has_volume_data(const kernel::Beneath& volume);

// Steps 1 to 3, in a volume without kStaging.
// The tar archive is not trusted: nothing is written outside the volume or through a link.
Result<> stage_replacement(const kernel::Beneath& volume, archive::ByteSource& archive);
// Steps 1 and 2, with the files that `fill` puts into an empty directory. It may also rename one to unpacking_path().
Result<> prepare_replacement(const kernel::Beneath& volume,
                             const std::function<Result<>(const kernel::Beneath&)>& fill);
std::string unpacking_path();
// Step 3. It may be repeated, also after step 4.
Result<> commit_replacement(const kernel::Beneath& volume);

// Step 4 if step 3 was reached; otherwise puts the old files back. Also after a crash, and may be repeated.
// Before replaced files are deleted, `keep` gets the path of their directory in the volume, and may take it away.
Result<> settle_replacement(const kernel::Beneath& volume, const std::function<void(const std::string&)>& keep = {});

}  // namespace steppe::volumes

#include "agent/cli/secure/restored_content.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/cli/core/local_file.h"
#include "agent/lib/content_names/content_names.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::cli {
namespace {

namespace fs = std::filesystem;

// Returns false for a damaged file, which the cluster will name as missing.
Result<bool> restore_file(const fs::path& from, const fs::path& store) {
  STEPPE_TRY(const LocalFile file, open_local(from));
  if (file.digest != from.filename()) return false;

  std::error_code failed;
  const fs::path to = store / from.filename(), part = to.string() + ".part";
  if (fs::create_directories(store, failed)) fs::permissions(store.parent_path(), fs::perms::owner_all, failed);
  if (!failed) fs::create_hard_link(from, part, failed);
  if (failed) fs::copy_file(from, part, fs::copy_options::overwrite_existing, failed);
  if (failed) return {Code::kIo, std::format("copy {} to {}: {}", from.string(), store.string(), failed.message())};

  // A server trusts a file that has its name.
  STEPPE_TRY(const kernel::Fd copy, kernel::open_host(part, O_RDONLY));
  if (::fsync(copy.get()) != 0 || ::rename(part.c_str(), to.c_str()) != 0) return Error::from_errno(errno, to.string());
  return true;
}

}  // namespace

Result<size_t> restore_content(const std::string& folder, const std::string& data_directory) {
  const fs::path store = content::files_directory(content::store_directory(data_directory));
  size_t count = 0;
  std::error_code failed;
  for (fs::recursive_directory_iterator at(folder, failed), end; !failed && at != end; at.increment(failed)) {
    if (!content::is_digest("sha256:" + at->path().filename().string()) || !at->is_regular_file(failed)) continue;
    STEPPE_TRY(const bool is_sound, restore_file(at->path(), store));
    if (is_sound) ++count;
  }
  if (failed) return {Code::kIo, std::format("{}: {}", folder, failed.message())};

  if (count > 0) {
    STEPPE_TRY(const kernel::Fd directory, kernel::open_host(store, O_RDONLY | O_DIRECTORY));
    if (::syncfs(directory.get()) != 0) return Error::from_errno(errno, "sync " + store.string());
  }
  return count;
}

std::string warning_of_lacking(const std::vector<std::string>& digests, const std::string& data_directory) {
  const fs::path store = content::files_directory(content::store_directory(data_directory));
  const auto is_lacking = [&](const std::string& digest) {
    std::error_code failed;
    return !fs::exists(store / content::digits_of(digest), failed);
  };

  const auto lacking = std::ranges::count_if(digests, is_lacking);
  if (lacking == 0) return "";
  return std::format(
      "{} of {} files of pushed images and artifacts are missing. Push them again, or copy them into {} from an old "
      "server or an earlier backup.",
      lacking, digests.size(), store.string());
}

}  // namespace steppe::cli

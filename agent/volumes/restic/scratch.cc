#include "agent/volumes/restic/scratch.h"

#include <filesystem>
#include <format>

#include "init/sys/kernel/beneath.h"

namespace steppe::restic {

io::Task<Result<std::string>> make_scratch(io::Loop& loop, Rng& rng, std::string parent) {
  const std::filesystem::path path = std::format("{}/restic-{:016x}", parent, rng.next());
  co_return co_await io::run_blocking(loop, [&path]() -> Result<std::string> {
    std::error_code failed;
    std::filesystem::create_directories(path.parent_path(), failed);
    const std::filesystem::path real = std::filesystem::canonical(path.parent_path(), failed);
    if (failed) return Error::from_errno(failed.value(), "make " + path.parent_path().string());

    STEPPE_TRY(const kernel::Beneath above, kernel::Beneath::at(real));
    STEPPE_TRY_VOID(above.make_directories(path.filename().string(), 0700));
    return (real / path.filename()).string();
  });
}

io::Task<Result<>> remove_scratch(io::Loop& loop, std::string path) {
  co_return co_await io::run_blocking(loop, [whole = std::filesystem::path(path)]() -> Result<> {
    STEPPE_TRY(const kernel::Beneath above, kernel::Beneath::at(whole.parent_path()));
    return above.remove_tree(whole.filename().string());
  });
}

}  // namespace steppe::restic

#include <sys/stat.h>

#include <format>

#include "agent/client/fingerprint/fingerprint.h"
#include "init/io/epoll_loop.h"
#include "init/io/hang_guard.h"

namespace steppe::client {
namespace {

constexpr Duration kVolumeCheckLimit = std::chrono::seconds(1);

Result<> check_directory(const std::string& path) {
  if (!path.starts_with('/')) return {Code::kInvalid, "is not absolute"};

  struct stat found;
  const bool there = ::stat(path.c_str(), &found) == 0;
  // A share whose server is away may say so instead of hanging.
  if (!there && (errno == ENOTCONN || errno == ESTALE || errno == EHOSTDOWN || errno == EIO)) return {};
  if (!there) return {Code::kInvalid, "is not there: make the folder, or mount what holds it, first"};
  return S_ISDIR(found.st_mode) ? Result<>() : Error(Code::kInvalid, "is no folder");
}

io::Task<void> check_volume(io::Loop& loop, std::string name, std::string path, std::string& fault) {
  io::HangGuard guard(loop);
  const Result<> good =
      co_await guard.run([path] { return check_directory(path); }, io::Deadline::in(loop, kVolumeCheckLimit));
  if (!good.ok() && good.error().code() == Code::kInvalid)
    fault = std::format(R"(host_volume "{}": path "{}" {})", name, path, good.error().message());
}

io::Task<void> check_volumes(io::Loop& loop, const std::map<std::string, HostVolume>& volumes,
                             std::vector<std::string>& faults) {
  faults.resize(volumes.size());
  io::Scope checks(loop);
  size_t position = 0;
  for (const auto& [name, volume] : volumes) checks.spawn(check_volume(loop, name, volume.path, faults[position++]));
  co_await checks.join();

  std::erase(faults, "");
}

}  // namespace

std::vector<std::string> host_volume_faults(const std::map<std::string, HostVolume>& volumes) {
  if (volumes.empty()) return {};

  const auto loop = io::EpollLoop::create(volumes.size());
  if (!loop.ok()) return {loop.error().message()};

  std::vector<std::string> faults;
  io::start_root(**loop, check_volumes(**loop, volumes, faults), [&loop] { (*loop)->stop(); });
  (*loop)->run();
  return faults;
}

}  // namespace steppe::client

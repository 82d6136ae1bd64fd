#include "agent/cli/core/sudo_user.h"

#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <vector>

#include "agent/cli/core/input_file.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

// A static program cannot ask NSS.
std::string home_in_passwd(uint32_t uid) {
  const std::string text = read_input_file("/etc/passwd", Bytes::mib(16), Input::kBytes).value_or("");
  for (const std::string_view line : split(text, '\n')) {
    const std::vector<std::string_view> columns = split(line, ':');
    if (columns.size() > 5 && columns[2] == std::to_string(uid)) return std::string(columns[5]);
  }
  return {};
}

std::optional<uint32_t> id_in_variable(const Environment& environment, std::string_view name) {
  const auto found = environment.find(name);
  const uint64_t id = found == environment.end() ? UINT64_MAX : parse_uint(found->second).value_or(UINT64_MAX);
  return id < UINT32_MAX ? std::optional(static_cast<uint32_t>(id)) : std::nullopt;
}

}  // namespace

std::optional<SudoUser> sudo_user(const Environment& environment) {
  const std::optional<uint32_t> uid = id_in_variable(environment, "SUDO_UID");
  const std::optional<uint32_t> gid = id_in_variable(environment, "SUDO_GID");
  if (::geteuid() != 0 || !uid || !gid || *uid == 0) return std::nullopt;

  const auto home = environment.find("SUDO_HOME");
  return SudoUser{*uid, *gid, home == environment.end() ? home_in_passwd(*uid) : home->second, home_in_passwd(0)};
}

bool owns_place(const SudoUser& user, const std::string& path) {
  for (std::filesystem::path at = path; at.has_relative_path(); at = at.parent_path()) {
    if (struct stat status{}; ::stat(at.c_str(), &status) == 0) return status.st_uid == user.uid;
  }
  return false;
}

Result<> with_file_access_of(const SudoUser& user, const std::function<Result<>()>& work) {
  ::setfsgid(user.gid);
  ::setfsuid(user.uid);

  // setfsuid(2) reports no error, but returns the id that was in force.
  const bool has_changed = static_cast<uint32_t>(::setfsuid(user.uid)) == user.uid;
  Result<> done = has_changed ? work() : Result<>(Error(Code::kDenied, "root may not act as the user of sudo here"));

  ::setfsuid(::geteuid());
  ::setfsgid(::getegid());
  return done;
}

}  // namespace steppe::cli

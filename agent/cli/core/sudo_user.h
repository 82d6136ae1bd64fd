#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "agent/cli/core/context.h"

// The user who has started this program with sudo(8).
namespace steppe::cli {

struct SudoUser {
  uint32_t uid = 0;
  uint32_t gid = 0;
  std::string home;  // empty if neither sudo nor /etc/passwd knows it
  std::string root_home;
};

// Empty unless the program runs as root for another user.
std::optional<SudoUser> sudo_user(const Environment& environment);

// Whether the user owns `path`, or else the nearest folder above it that exists.
bool owns_place(const SudoUser& user, const std::string& path);

// During `work`, this thread opens and creates files as that user. So a link in their home gains them nothing.
Result<> with_file_access_of(const SudoUser& user, const std::function<Result<>()>& work);

}  // namespace steppe::cli

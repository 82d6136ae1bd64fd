#include "agent/cli/compose/build_sources.h"

#include <filesystem>
#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/volumes/seeds/local_seed.h"
#include "init/base/text.h"
#include "init/upgrade/sha256.h"

namespace steppe::cli {
namespace {

// Only the plain paths of .dockerignore, and none if it has exceptions. Counting too much costs only a build.
std::set<std::string> ignored_in(const std::string& context) {
  const std::string text = read_input_file(context + "/.dockerignore", Bytes::mib(1), Input::kText).value_or("");
  std::set<std::string> paths;
  for (const std::string_view line : split(text, '\n')) {
    std::string path = std::filesystem::path(trim(line)).relative_path().lexically_normal();
    if (path.starts_with('!')) return {};
    if (path.ends_with('/')) path.pop_back();
    if (!path.empty() && path != "Dockerfile") paths.insert(path);
  }
  return paths;
}

Result<> add_files(const std::string& path, std::string& text) {
  std::error_code failed;
  const std::string real = std::filesystem::canonical(path, failed);
  if (failed) return Error::from_errno(failed.value(), path);

  STEPPE_TRY(const seeds::LocalSeed files, seeds::LocalSeed::scan({.path = real, .nested = ignored_in(real)}, {}));
  for (const auto& [name, entry] : files.seed.entries) {
    const bool is_executable = (entry.access.mode & 0100) != 0;
    text += std::format("{}{}{}{}{}{}", name, '\0', static_cast<char>(entry.type), is_executable, entry.content, '\0');
  }
  return {};
}

}  // namespace

Result<std::string> digest_of_sources(const compose::Build& build, const std::string& root) {
  std::string text = build.dockerfile;
  for (const std::string& argument : build.arguments) {
    const size_t place = argument.find(root);
    text += '\0' + (place == std::string::npos ? argument : std::string(argument).erase(place, root.size()));

    const bool names_files = argument.starts_with("--file=") || argument.starts_with("--build-context=");
    const std::string path = names_files ? argument.substr(argument.rfind('=') + 1) : argument;
    if (path.starts_with('/')) STEPPE_TRY_VOID(add_files(path, text).wrap("the sources of " + build.service));
  }
  return hex(upgrade::sha256(as_bytes(text)));
}

}  // namespace steppe::cli

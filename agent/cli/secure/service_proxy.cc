#include "agent/cli/secure/service_proxy.h"

#include <filesystem>
#include <format>

#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::cli {
namespace {

constexpr const char* kProxyDropIn = "cluster-proxy.conf";
constexpr const char* kProxyValues = "cluster-proxy.env";

std::string in_either_case(const Environment& environment, const std::string& name) {
  for (const std::string& spelling : {name, lower(name)}) {
    const auto found = environment.find(spelling);
    if (found != environment.end() && !found->second.empty()) return found->second;
  }
  return "";
}

// Follows EnvironmentFile= in systemd.exec(5).
std::string environment_line(std::string_view name, std::string_view value) {
  std::string line = std::format("{}=\"", name);
  for (const char c : value) {
    if (std::string_view("\"\\`$").contains(c)) line += '\\';
    line += c;
  }
  return line + "\"\n";
}

}  // namespace

bool names_proxy(const Environment& environment) { return !in_either_case(environment, "HTTPS_PROXY").empty(); }

Result<> write_service_proxy(const std::string& directory, const Environment& environment) {
  std::string values;
  for (const char* name : {"HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"}) {
    if (const std::string value = in_either_case(environment, name); !value.empty())
      values += environment_line(name, value);
  }

  std::error_code failed;
  std::filesystem::create_directories(directory, failed);
  if (failed) return Error::from_errno(failed.value(), "mkdir " + directory);

  const std::string drop_in = std::format("[Service]\nEnvironmentFile=-{}/{}\n", directory, kProxyValues);
  STEPPE_TRY(const kernel::Beneath folder, kernel::Beneath::at(directory));
  STEPPE_TRY_VOID(folder.write(kProxyValues, as_bytes(values), 0600, kernel::Beneath::Sync::kYes));
  return folder.write(kProxyDropIn, as_bytes(drop_in), 0644, kernel::Beneath::Sync::kYes);
}

Result<> remove_service_proxy(const std::string& directory) {
  if (io::kind_of_path(directory) == io::PathKind::kMissing) return {};

  STEPPE_TRY(const kernel::Beneath folder, kernel::Beneath::at(directory));
  STEPPE_TRY_VOID(folder.remove_tree(kProxyDropIn));
  return folder.remove_tree(kProxyValues);
}

}  // namespace steppe::cli

#include "init/machine/host_config.h"

#include <algorithm>
#include <cctype>
#include <format>

#include "init/base/text.h"
#include "init/machine/body_reader.h"

namespace steppe::machine {
namespace {

constexpr size_t kLongestKernelValue = 256;

bool is_plain_part(std::string_view part) {
  const auto fits = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_' || c == '-' || c == '.'; };
  return !part.empty() && part.size() <= 128 && part != "." && part != ".." && std::ranges::all_of(part, fits);
}

bool is_kernel_value(std::string_view value) {
  return value.size() <= kLongestKernelValue && std::ranges::all_of(value, [](char c) { return c >= ' ' && c <= '~'; });
}

// As sysctl(8): where the first separator is a dot, dots and slashes change places. A VLAN's name has a dot of its own.
std::string sysctl_path(std::string name) {
  if (name.find('/') < name.find('.')) return name;

  for (char& c : name) c = c == '.' ? '/' : c == '/' ? '.' : c;
  return name;
}

void read_sysctls(BodyReader& reader, TextMap& sysctl) {
  constexpr std::string_view kGroups[] = {"abi", "debug", "dev", "fs", "kernel", "net", "sunrpc", "user", "vm"};
  TextMap written;
  reader.map("sysctl", written);

  for (const auto& [name, value] : written) {
    const std::string path = sysctl_path(name);
    const std::vector<std::string_view> parts = split(path, '/');
    if (parts.size() < 2 || !std::ranges::contains(kGroups, parts[0]) || !std::ranges::all_of(parts, is_plain_part))
      reader.error("sysctl",
                   std::format("\"{:.80}\" is no kernel setting, expected one such as \"vm.swappiness\"", name));
    else if (!is_kernel_value(value)) reader.error("sysctl", name + " takes one line of at most 256 characters");
    else sysctl[path] = value == "true" ? "1" : value == "false" ? "0" : value;
  }
}

Result<> check_module_name(std::string_view name) {
  if (is_plain_part(name) && !name.contains('.') && !name.starts_with('-')) return {};
  return {Code::kInvalid, "is no module's name, expected one such as \"wireguard\""};
}

Result<> check_file_path(std::string_view path) {
  if (path.starts_with(kFilesDirectory) && path.size() <= 512 &&
      std::ranges::all_of(split(path.substr(kFilesDirectory.size()), '/'), is_plain_part))
    return {};
  return {Code::kInvalid,
          "expected a path below /etc/steppe, such as /etc/steppe/tls/key.pem: the rest of /etc is read-only"};
}

}  // namespace

void read_kernel_settings(BodyReader& reader, KernelSettings& settings) {
  read_sysctls(reader, settings.sysctl);

  reader.blocks("module", check_module_name, [&](BodyReader& inner, std::string name) {
    std::ranges::replace(name, '-', '_');
    TextMap& parameters = settings.modules[name];
    inner.map("parameters", parameters);

    for (auto& [key, value] : parameters) {
      if (value == "true" || value == "false") value = value == "true" ? "1" : "0";
      if (!is_plain_part(key) || !is_kernel_value(value) || value.contains('"'))
        inner.error("parameters", "expected plain names, and values of one line without quotes");
    }
  });
}

void read_files(BodyReader& document, Files& files) {
  document.blocks("file", check_file_path, [&](BodyReader& inner, const std::string& path) {
    for (const auto& [other, file] : files) {
      if (other.starts_with(path + "/") || path.starts_with(other + "/"))
        inner.error("file", std::format("{} and {} cannot both be files", other, path));
    }

    ConfigFile& file = files[path];
    if (!inner.text("content", file.content)) inner.error("content", "is missing, expected the file's text");
    inner.flag("secret", file.secret);
  });
}

}  // namespace steppe::machine

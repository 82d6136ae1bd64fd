#pragma once

#include <map>
#include <string>
#include <string_view>

// The blocks `kernel` and `file` of a machine's configuration.
namespace steppe::machine {

class BodyReader;

using TextMap = std::map<std::string, std::string, std::less<>>;

struct KernelSettings {
  TextMap sysctl;                          // by the path below /proc/sys
  std::map<std::string, TextMap> modules;  // to load, with '_' for '-' -> its parameters
  bool operator==(const KernelSettings&) const = default;
};

inline constexpr std::string_view kFilesDirectory = "/etc/steppe/";

struct ConfigFile {
  std::string content;
  bool secret = true;  // for root alone, and never shown again
  bool operator==(const ConfigFile&) const = default;
};
using Files = std::map<std::string, ConfigFile>;  // by path, below kFilesDirectory

void read_kernel_settings(BodyReader& reader, KernelSettings& settings);
void read_files(BodyReader& document, Files& files);

}  // namespace steppe::machine

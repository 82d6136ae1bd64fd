#include "init/machine/host/kernel_tuning.h"

#include <fcntl.h>

#include <cstdlib>
#include <format>

#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::host {
namespace {

Result<> write_kernel_file(const std::string& path, const std::string& value) {
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(path, O_WRONLY | O_TRUNC));
  return kernel::write_all(file, path, as_bytes(value + "\n"));
}

// The kernel shows a parameter in its own way: "Y" for 1, 255 for 0xff.
std::string normal_parameter(std::string_view written) {
  const std::string value = lower(trim(written));
  if (value == "y" || value == "n") return value == "y" ? "1" : "0";

  char* end = nullptr;
  const long long number = std::strtoll(value.c_str(), &end, 0);
  return *end == '\0' ? std::to_string(number) : value;
}

}  // namespace

std::string refused_sysctl(const std::string& name, const std::string& value) {
  return std::format("sysctl {}: the kernel refuses \"{}\"", name, value);
}

std::vector<std::string> Sysctls::apply(const machine::TextMap& wanted) {
  const auto path_of = [this](const std::string& name) { return std::format("{}proc/sys/{}", root_, name); };
  std::erase_if(written_, [&](const auto& entry) {
    if (wanted.contains(entry.first)) return false;
    (void)write_kernel_file(path_of(entry.first), entry.second.original);
    return true;
  });

  std::vector<std::string> problems;
  for (const auto& [name, value] : wanted) {
    if (written_.contains(name) && written_[name].value == value) continue;

    const std::string original(trim(kernel::read_host_file(path_of(name)).value_or("")));
    const Result<> done = write_kernel_file(path_of(name), value);
    if (done.ok()) written_.try_emplace(name, Written{original, ""}).first->second.value = value;
    else if (done.error().code() == Code::kNotFound)
      problems.push_back(std::format("sysctl {}: the kernel has no such setting, or its module is not loaded", name));
    else problems.push_back(refused_sysctl(name, value));
  }
  return problems;
}

Result<> keep_module_parameters(const kernel::Beneath& run, const machine::KernelSettings& settings) {
  STEPPE_TRY_VOID(run.make_directories("module-parameters", 0700));
  STEPPE_TRY(const kernel::Beneath directory, run.sub("module-parameters"));
  STEPPE_TRY(const auto former, directory.list(""));
  for (const kernel::DirectoryEntry& entry : former) {
    if (!settings.modules.contains(entry.name)) STEPPE_TRY_VOID(directory.remove_tree(entry.name));
  }

  for (const auto& [module, parameters] : settings.modules) {
    std::string line;
    for (const auto& [name, value] : parameters) line += std::format("{}=\"{}\" ", name, value);
    STEPPE_TRY_VOID(directory.write(module, as_bytes(line), 0600));
  }
  return {};
}

std::vector<std::string> set_module_parameters(const std::string& root, const std::string& module,
                                               const machine::TextMap& parameters) {
  std::vector<std::string> problems;
  for (const auto& [name, value] : parameters) {
    // Not every parameter shows in sysfs. The kernel's log names one that is unknown.
    const std::string path = std::format("{}sys/module/{}/parameters/{}", root, module, name);
    const Result<std::string> now = kernel::read_host_file(path);
    if (!now.ok() || normal_parameter(*now) == normal_parameter(value) || write_kernel_file(path, value).ok()) continue;

    problems.push_back(
        std::format("module {}: it is loaded with {}={}, which cannot be changed now. Reboot; if that does not "
                    "help, it loads before the configuration is read",
                    module, name, trim(*now)));
  }
  return problems;
}

}  // namespace steppe::host

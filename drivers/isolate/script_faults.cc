#include "drivers/isolate/script_faults.h"

#include <fcntl.h>

#include <array>
#include <format>

#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::isolate {
namespace {

std::string first_line_of(const kernel::Fd& file) {
  if (!file || or_default(kernel::stat_fd(file, "")).type != kernel::FileType::kFile) return "";
  const Result<kernel::Fd> readable =
      kernel::open_host(std::format("/proc/self/fd/{}", file.get()), O_RDONLY | O_NONBLOCK);
  if (!readable.ok()) return "";

  std::array<std::byte, 256> buffer{};  // The kernel reads no more of it.
  const std::string_view start = as_text({buffer.data(), kernel::read_at(*readable, 0, buffer).value_or(0)});
  return std::string(start.substr(0, start.find('\n')));
}

}  // namespace

Result<> check_line_ends(const kernel::Fd& file, std::string_view name, ScriptUse use,
                         std::vector<std::string>& warnings) {
  const std::string line = first_line_of(file);
  if (!line.ends_with('\r')) return {};

  std::string fault =
      std::format("{} has Windows line ends (CRLF): save it, or the job file that holds it, with LF", name);
  if (use == ScriptUse::kCommand && line.starts_with("#!")) {
    // Some interpreters accept the CR after an option.
    std::vector<std::string_view> words = split(std::string_view(line).substr(2), ' ');
    std::erase(words, "");
    const bool ends_name = words.size() == 1 || (words.size() == 2 && words[0].ends_with("/env"));
    if (ends_name && !line.contains('\t')) return {Code::kInvalid, std::move(fault)};
  }

  if (name.ends_with(".sh") || (line.starts_with("#!") && line.contains("sh"))) warnings.push_back(std::move(fault));
  return {};
}

std::string missing_interpreter(const kernel::Fd& file) {
  const std::string line = first_line_of(file);
  if (line.starts_with("\177ELF"))
    return "its dynamic loader is missing: the program is built for another C library or architecture";
  if (!line.starts_with("#!")) return "";

  const std::string_view words = trim(std::string_view(line).substr(2));
  return std::format("its interpreter {} is missing", to_utf8(words.substr(0, words.find_first_of(" \t\r"))));
}

std::vector<std::string> script_arguments(const std::vector<std::string>& arguments) {
  constexpr size_t kMostScripts = 4;
  std::vector<std::string> paths;
  for (const std::string& argument : arguments) {
    for (const std::string_view word : split(argument, ' ')) {
      if (paths.size() < kMostScripts && (word.ends_with(".sh") || word.contains("local/"))) paths.emplace_back(word);
    }
  }
  return paths;
}

}  // namespace steppe::isolate

#include "init/boot/module_arguments.h"

#include <algorithm>

#include "init/base/text.h"

namespace steppe::boot {
namespace {

bool names_module(std::string_view written, std::string_view module) {
  return std::ranges::equal(written, module, [](char a, char b) { return (a == '-' ? '_' : a) == b; });
}

// Double quotes keep spaces within a word, as in the kernel's next_arg().
std::string_view take_word(std::string_view& rest) {
  size_t end = 0;
  for (bool quoted = false; end < rest.size() && (quoted || rest[end] != ' '); ++end) quoted ^= rest[end] == '"';

  const std::string_view word = rest.substr(0, end);
  rest = trim(rest.substr(end));
  return word;
}

}  // namespace

ModuleArguments module_arguments(std::string_view command_line, std::string_view module) {
  constexpr std::string_view kBlacklist = "modprobe.blacklist=";
  ModuleArguments found;

  for (std::string_view rest = trim(command_line); !rest.empty();) {
    const std::string_view word = take_word(rest);
    if (word == "--") break;

    if (word.starts_with(kBlacklist)) {
      for (const std::string_view name : split(word.substr(kBlacklist.size()), ','))
        found.blacklisted = found.blacklisted || names_module(name, module);
    } else if (const size_t dot = word.find('.'); dot != word.npos && names_module(word.substr(0, dot), module)) {
      found.parameters.append(word.substr(dot + 1)).append(" ");
    }
  }
  return found;
}

std::string module_of_file(std::string_view path) {
  std::string name(path.substr(path.rfind('/') + 1));
  name.resize(std::min(name.rfind(".ko"), name.size()));
  std::ranges::replace(name, '-', '_');
  return name;
}

}  // namespace steppe::boot

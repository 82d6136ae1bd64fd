#pragma once

#include <span>
#include <string>
#include <string_view>

// The help texts. core/command.h declares those that commands print themselves.
namespace steppe::cli {

struct Example {
  std::string_view command;
  std::string_view words;  // after the command's name
  std::string_view effect;
};
std::span<const Example> examples();

// `-help -all`: every first word in alphabetical order, with aliases and the commands of Nomad Enterprise.
// The reference and the manual page are generated from this list.
std::string command_index(std::string_view program);

}  // namespace steppe::cli

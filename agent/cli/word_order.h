#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/cli/core/flags.h"

// Options may follow a command's names, as in `job stop web -purge`. Pure.
namespace steppe::cli {

// For a command that runs a program: how many names come before that program. Its words are never read as options.
std::optional<size_t> names_before_program(std::string_view command);

struct OrderedWords {
  std::vector<std::string> words;  // in the order that Flags::parse() reads
  bool asks_for_help = false;
};

// Moves the options in front of the names. All words after "--" are names.
OrderedWords put_options_first(std::string_view command, const std::vector<Flags::Spec>& specs,
                               const std::vector<std::string>& words);

}  // namespace steppe::cli

#include "agent/cli/word_order.h"

#include <algorithm>

namespace steppe::cli {
namespace {

// A lone dash stands for standard input, and a negative number is left for the command to judge.
bool is_option_word(std::string_view word) {
  return word.size() > 1 && word[0] == '-' && word.find_first_not_of("0123456789", 1) != std::string_view::npos;
}

bool takes_next_word(const std::vector<Flags::Spec>& specs, std::string_view option) {
  option.remove_prefix(option.starts_with("--") ? 2 : 1);
  const auto spec = std::ranges::find(specs, option, &Flags::Spec::name);
  return spec != specs.end() && spec->kind != Flags::Spec::Kind::kSwitch;
}

}  // namespace

std::optional<size_t> names_before_program(std::string_view command) {
  if (command == "alloc debug" || command == "alloc exec" || command == "var lock") return 1;
  if (command == "compose exec" || command == "compose run") return 1;
  if (command == "machine debug") return 0;
  return std::nullopt;
}

OrderedWords put_options_first(std::string_view command, const std::vector<Flags::Spec>& specs,
                               const std::vector<std::string>& words) {
  const std::optional<size_t> program_at = names_before_program(command);
  OrderedWords out;
  std::vector<std::string> names;
  bool options_ended = false;

  for (auto word = words.begin(); word != words.end(); ++word) {
    if (options_ended || !is_option_word(*word)) {
      if (program_at == names.size()) options_ended = true;
      names.push_back(*word);
    } else if (*word == "--") {
      options_ended = true;
    } else if (*word == "-h" || *word == "-help" || *word == "--help") {
      out.asks_for_help = true;
    } else {
      out.words.push_back(*word);
      if (!takes_next_word(specs, *word)) continue;

      // An option without its value stays the last word, which Flags::parse() refuses.
      if (++word == words.end()) return out;
      out.words.push_back(*word);
    }
  }

  out.words.emplace_back("--");
  out.words.insert(out.words.end(), names.begin(), names.end());
  return out;
}

}  // namespace steppe::cli

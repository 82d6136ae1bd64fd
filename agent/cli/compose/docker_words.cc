#include "agent/cli/compose/docker_words.h"

#include <algorithm>
#include <format>

#include "agent/cli/core/shared_flags.h"

namespace steppe::cli {
namespace {

std::string_view name_in_option(std::string_view word) {
  word.remove_prefix(word.starts_with("--") ? 2 : 1);
  return word.substr(0, word.find('='));
}

const Spec* spec_named(const std::vector<Spec>& specs, std::string_view name) {
  const auto found = std::ranges::find(specs, name, &Spec::name);
  return found == specs.end() ? nullptr : &*found;
}

bool value_follows(const std::vector<Spec>& specs, std::string_view option) {
  const Spec* spec = spec_named(specs, name_in_option(option));
  return spec != nullptr && spec->kind != kSwitch && !option.contains('=');
}

// In Steppe's commands, a -t with a value is a template, and -p is the project.
std::string name_of_letter(const std::vector<Spec>& specs, char letter) {
  if (letter == 't' && spec_named(specs, "timeout") != nullptr) return "timeout";
  if (letter == 'p' && spec_named(specs, "publish") != nullptr) return "publish";
  return {letter};
}

// Returns the word itself if it is no group of letters.
std::vector<std::string> split_letters(const std::vector<Spec>& specs, const std::string& word) {
  const std::string_view whole = name_in_option(word);
  if (word.starts_with("--") || (whole.size() > 1 && spec_named(specs, whole) != nullptr)) return {word};

  std::vector<std::string> out;
  for (size_t i = 1; i < word.size(); ++i) {
    const Spec* spec = spec_named(specs, name_of_letter(specs, word[i]));
    if (spec == nullptr) return {word};

    out.push_back(std::format("-{}", spec->name));
    const std::string rest = word.substr(i + 1);
    if (rest.empty() || (spec->kind == kSwitch && rest[0] != '=')) continue;

    // A mistyped option such as -purge must not name the project "urge".
    if (rest[0] >= 'a' && rest[0] <= 'z') return {word};
    out.back() += rest[0] == '=' ? rest : "=" + rest;
    break;
  }
  return out;
}

}  // namespace

void respell_docker_words(std::vector<std::string>& words, std::span<const Command> commands,
                          const std::vector<Spec>& common) {
  const auto up = std::ranges::find(commands, "compose up", &Command::name);
  if (words.empty() || words[0] != "compose" || up == commands.end()) return;

  std::vector<std::string> out{"compose", ""};
  std::vector<Spec> specs = with(common, up->flags);
  size_t at = 1;
  while (at < words.size() && words[at].starts_with('-')) {
    std::string option = words[at++];
    if (option == "-f" || option.starts_with("-f=")) option.replace(0, 2, "-file");
    if (option == "-p" || option.starts_with("-p=")) option.replace(0, 2, "-project-name");
    out.push_back(option);
    if (value_follows(specs, option) && at < words.size()) out.push_back(words[at++]);
  }
  if (at == words.size()) return;

  out[1] = words[at++];
  const auto command = std::ranges::find(commands, "compose " + out[1], &Command::name);
  if (command != commands.end()) specs = with(common, command->flags);
  const bool runs_program = out[1] == "exec" || out[1] == "run";
  while (at < words.size() && words[at] != "--") {
    const bool is_option = words[at].size() > 1 && words[at][0] == '-';
    if (!is_option && runs_program) {
      out.emplace_back("--");
      break;
    }

    if (is_option) std::ranges::move(split_letters(specs, words[at++]), std::back_inserter(out));
    else out.push_back(words[at++]);
    if (is_option && value_follows(specs, out.back()) && at < words.size()) out.push_back(words[at++]);
  }

  out.insert(out.end(), words.begin() + static_cast<ptrdiff_t>(at), words.end());
  words = std::move(out);
}

}  // namespace steppe::cli

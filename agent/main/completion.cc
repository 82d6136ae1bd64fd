#include "agent/main/completion.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "agent/cli/core/command.h"
#include "agent/main/settings.h"
#include "agent/schema/api.pb.h"
#include "init/base/text.h"

namespace steppe::agent {
namespace {

using cli::Flags;

// What Flags::parse() would take as the value of the word before it.
bool wants_value(const std::vector<Flags::Spec>& flags, std::string_view word) {
  if (!word.starts_with('-') || word.contains('=')) return false;
  word.remove_prefix(word.starts_with("--") ? 2 : 1);
  const auto found = std::ranges::find(flags, word, &Flags::Spec::name);
  return found != flags.end() && found->kind != Flags::Spec::Kind::kSwitch;
}

void add_flags(const std::vector<Flags::Spec>& flags, std::set<std::string>& into) {
  for (const Flags::Spec& flag : flags) into.insert("-" + std::string(flag.name));
}

// Names of commands behind `group`, a word each; of all commands where that is empty.
void add_commands(std::string_view group, std::set<std::string>& into) {
  if (group.empty()) into.insert("agent");
  for (const cli::Command& command : cli::commands()) {
    std::string_view name = command.name;
    if (group.empty()) {
      if (!command.alias.empty() && !command.alias.contains('-')) into.emplace(command.alias);
    } else {
      if (!name.starts_with(group) || name.size() == group.size() || name[group.size()] != ' ') continue;
      name.remove_prefix(group.size() + 1);
    }
    into.emplace(name.substr(0, name.find(' ')));
  }
}

// What the help calls an argument, and what the search for its ids does.
std::string_view ids_of(std::string_view arguments) {
  static constexpr std::pair<std::string_view, std::string_view> kKinds[] = {
      {"job", "jobs"},         {"parameterized job", "jobs"}, {"allocation", "allocs"}, {"node", "nodes"},
      {"evaluation", "evals"}, {"deployment", "deployment"},  {"pool", "node_pools"},   {"id", "all"}};
  if (arguments.empty()) return {};
  const std::string_view first = arguments.substr(1, arguments.find_first_of(">]") - 1);
  const auto found = std::ranges::find(kKinds, first, &std::pair<std::string_view, std::string_view>::first);
  return found == std::end(kKinds) ? std::string_view() : found->second;
}

}  // namespace

Completion complete(std::string_view line) {
  std::vector<std::string> words;
  for (const std::string_view word : split(line, ' ')) {
    if (!word.empty()) words.emplace_back(word);
  }
  Completion out;
  if (!words.empty()) words.erase(words.begin());  // the program
  if (!line.ends_with(' ') && !words.empty()) {
    out.prefix = std::move(words.back());
    words.pop_back();
  }
  std::set<std::string> may;
  const cli::Found found = cli::find_command(words);
  std::vector<Flags::Spec> flags;
  if (found.command != nullptr) {
    flags = found.command->flags;
    flags.insert(flags.end(), cli::common_flags().begin(), cli::common_flags().end());
  } else if (!words.empty() && words[0] == "agent") {
    flags = agent_flags();
  }
  const bool runs = !flags.empty() && (found.command == nullptr || found.command->run != nullptr);
  if (!words.empty() && wants_value(flags, words.back())) return out;
  if (runs && out.prefix.starts_with('-')) {
    add_flags(flags, may);
  } else if (runs && found.command != nullptr) {
    // The first word that is neither a flag nor a flag's value is the one argument that has an id.
    size_t at = found.words;
    while (at < words.size() && words[at].starts_with('-')) at += wants_value(flags, words[at]) ? 2 : 1;
    if (at >= words.size()) out.ids = ids_of(found.command->arguments);
  } else if (words.empty() && out.prefix.starts_with('-')) {
    may = {"-help", "-version"};
  } else if (words.empty() || (found.command != nullptr && found.words == words.size())) {
    add_commands(found.command == nullptr ? std::string_view() : found.command->name, may);
  }
  std::ranges::copy_if(may, std::back_inserter(out.words),
                       [&](const std::string& word) { return word.starts_with(out.prefix); });
  return out;
}

std::string line_to_complete(const cli::Environment& environment) {
  const auto line = environment.find("COMP_LINE");
  if (line == environment.end()) return {};
  const auto point = environment.find("COMP_POINT");
  const Result<uint64_t> end = point == environment.end() ? line->second.size() : parse_uint(point->second);
  return line->second.substr(0, end.ok() ? *end : line->second.size());
}

io::Task<int> print_completion(cli::Context& context) {
  const Completion found = complete(line_to_complete(context.environment()));
  for (const std::string& word : found.words) context.ui().line(word);
  if (found.ids.empty()) co_return 0;
  const Result<Flags> none = Flags::parse(cli::common_flags(), {});
  if (!none.ok() || !context.configure(*none).ok()) co_return 0;
  schema::SearchRequest request;
  request.mutable_query()->set_prefix(found.prefix);
  request.set_context(found.ids);
  schema::SearchReply reply;
  const Result<> asked = co_await context.put_into("/v1/search", {}, request, &reply);
  if (!asked.ok()) co_return 0;
  for (const auto& [kind, ids] : reply.matches()) {
    for (const std::string& id : ids.items()) context.ui().line(id);
  }
  co_return 0;
}

}  // namespace steppe::agent

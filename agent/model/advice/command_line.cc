#include "agent/model/advice/command_line.h"

#include <algorithm>

#include "agent/lib/shell/shell_words.h"
#include "init/base/assert.h"
#include "init/base/text.h"

namespace steppe {
namespace {

constexpr size_t kMaxCommandBytes = 2000;

std::string shell_line(const schema::AdviceCommand& command, std::string_view program) {
  std::string line = command.input().empty() ? "" : "echo " + shell_word(command.input()) + " | ";
  line += shell_word(program);
  for (const std::string& argument : command.args()) line += " " + shell_word(argument);

  STEPPE_ASSERT(!line.contains('`') && !line.contains('\n'));
  return line;
}

}  // namespace

CommandLine::CommandLine(std::string_view name) : name_(name) {
  for (const std::string_view word : split(name, ' ')) command_.add_args(std::string(word));
}

CommandLine& CommandLine::option(std::string_view name, std::string_view value) {
  STEPPE_ASSERT(name.starts_with('-'));
  command_.add_args(std::string(name));
  command_.add_args(std::string(value));
  return *this;
}

CommandLine& CommandLine::in(std::string_view space) {
  return space.empty() || space == "default" ? *this : option("-namespace", space);
}

CommandLine& CommandLine::operand(std::string_view value) {
  operands_.emplace_back(value);
  return *this;
}

CommandLine& CommandLine::placeholder(std::string_view word) {
  command_.set_incomplete(true);
  return operand(word);
}

CommandLine& CommandLine::input(std::string_view line) {
  command_.set_input(std::string(line));
  return *this;
}

CommandLine& CommandLine::call(schema::AdviceCall call) {
  STEPPE_ASSERT(call.path().starts_with("/v1/") && !call.capabilities().empty());
  *command_.mutable_call() = std::move(call);
  return *this;
}

CommandLine& CommandLine::page(std::string_view label, std::string_view path) {
  command_.mutable_link()->set_label(std::string(label));
  command_.mutable_link()->set_page(std::string(path));
  return *this;
}

CommandLine& CommandLine::needs_shell() {
  command_.set_needs_shell(true);
  return *this;
}

schema::AdviceCommand CommandLine::build() const {
  STEPPE_ASSERT(!command_.incomplete() || !command_.has_call() || !command_.call().fields().empty());
  schema::AdviceCommand out = command_;

  const auto looks_like_option = [](const std::string& word) { return word.size() > 1 && word[0] == '-'; };
  if (std::ranges::any_of(operands_, looks_like_option)) out.add_args("--");
  for (const std::string& word : operands_) out.add_args(word);
  if (shell_line(out, "steppe").size() <= kMaxCommandBytes) return out;

  out = CommandLine(name_).command_;
  out.set_incomplete(true);
  return out;
}

std::string CommandLine::text(std::string_view program) const { return shell_line(build(), program); }

std::string CommandLine::quoted(std::string_view program) const { return "`" + text(program) + "`"; }

}  // namespace steppe

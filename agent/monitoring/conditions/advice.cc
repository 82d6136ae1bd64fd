#include "agent/monitoring/conditions/advice.h"

#include <algorithm>

#include "agent/lib/shell/shell_words.h"
#include "agent/monitoring/conditions/findings.h"
#include "init/base/assert.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

constexpr size_t kMaxCommandBytes = 2000;
constexpr size_t kMaxProseBytes = 700;

std::string shell_line(const schema::AdviceCommand& command) {
  std::string line = command.input().empty() ? "steppe" : "echo " + shell_word(command.input()) + " | steppe";
  for (const std::string& argument : command.args()) line += " " + shell_word(argument);

  STEPPE_ASSERT(!line.contains('`') && !line.contains('\n'));
  return line;
}

std::string text_of_part(const schema::AdvicePart& part) {
  return part.has_command() ? "`" + part.text() + "`" : part.text();
}

// Keeps the spaces that part the prose from the commands around it.
std::string tidy_prose(const std::string& prose) {
  const std::string line = one_line(prose, kMaxProseBytes);
  return (prose.starts_with(' ') ? " " : "") + line + (prose.ends_with(' ') && !line.empty() ? " " : "");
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
  return space == "default" ? *this : option("-namespace", space);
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

schema::AdviceCommand CommandLine::build() const {
  STEPPE_ASSERT(!command_.incomplete() || !command_.has_call());
  schema::AdviceCommand out = command_;

  const auto looks_like_option = [](const std::string& word) { return word.size() > 1 && word[0] == '-'; };
  if (std::ranges::any_of(operands_, looks_like_option)) out.add_args("--");
  for (const std::string& word : operands_) out.add_args(word);
  if (shell_line(out).size() <= kMaxCommandBytes) return out;

  out = CommandLine(name_).command_;
  out.set_incomplete(true);
  return out;
}

Advice::Advice(std::string prose) {
  if (!prose.empty()) parts_.emplace_back().set_text(std::move(prose));
}

Advice::Advice(const CommandLine& command) {
  schema::AdvicePart& part = parts_.emplace_back();
  *part.mutable_command() = command.build();
  part.set_text(shell_line(part.command()));
}

Advice& Advice::operator+=(const Advice& more) {
  STEPPE_ASSERT(&more != this);
  for (const schema::AdvicePart& part : more.parts_) {
    if (parts_.empty() || parts_.back().has_command() || part.has_command()) parts_.push_back(part);
    else parts_.back().mutable_text()->append(part.text());
  }
  return *this;
}

std::string Advice::text() const {
  std::string out;
  for (const schema::AdvicePart& part : parts_) out += text_of_part(part);
  return out;
}

void Advice::append_to(schema::Condition& condition) const {
  Advice sentence = *this + (text().ends_with('.') ? "" : ".");
  if (schema::AdvicePart& first = sentence.parts_.front(); !first.has_command()) {
    char& letter = first.mutable_text()->front();
    if (letter >= 'a' && letter <= 'z') letter = static_cast<char>(letter - 'a' + 'A');
  }

  if (!condition.next_step().empty()) {
    // What an older leader has stored has only the text.
    if (condition.advice().empty()) condition.add_advice()->set_text(condition.next_step());
    condition.add_advice()->set_text(" ");
  }
  for (schema::AdvicePart& part : sentence.parts_) {
    if (!part.has_command()) part.set_text(tidy_prose(part.text()));
    *condition.add_advice() = std::move(part);
  }

  condition.clear_next_step();
  for (const schema::AdvicePart& part : condition.advice()) condition.mutable_next_step()->append(text_of_part(part));
}

std::string as_prose(std::string_view text) {
  std::string out(text);
  std::ranges::replace(out, '`', '\'');
  return out;
}

}  // namespace steppe::conditions

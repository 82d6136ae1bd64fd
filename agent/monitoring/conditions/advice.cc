#include "agent/monitoring/conditions/advice.h"

#include <algorithm>

#include "agent/monitoring/conditions/findings.h"
#include "init/base/assert.h"

namespace steppe::conditions {
namespace {

constexpr size_t kMaxProseBytes = 700;

std::string text_of_part(const schema::AdvicePart& part) {
  return part.has_command() ? "`" + part.text() + "`" : part.text();
}

// Keeps the spaces that part the prose from the commands around it.
std::string tidy_prose(const std::string& prose) {
  const std::string line = one_line(prose, kMaxProseBytes);
  return (prose.starts_with(' ') ? " " : "") + line + (prose.ends_with(' ') && !line.empty() ? " " : "");
}

}  // namespace

Advice::Advice(std::string prose) {
  if (!prose.empty()) parts_.emplace_back().set_text(std::move(prose));
}

Advice::Advice(const CommandLine& command) {
  schema::AdvicePart& part = parts_.emplace_back();
  *part.mutable_command() = command.build();
  part.set_text(command.text());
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

const schema::AdvicePart& Advice::only_step() const {
  STEPPE_ASSERT(parts_.size() == 1 && parts_.front().has_command());
  return parts_.front();
}

void Advice::append_to(schema::Condition& condition) const {
  Advice sentence = *this + (text().ends_with('.') ? "" : ".");
  if (schema::AdvicePart& first = sentence.parts_.front(); !first.has_command()) {
    char& letter = first.mutable_text()->front();
    if (letter >= 'a' && letter <= 'z') letter = static_cast<char>(letter - 'a' + 'A');
  }

  if (!condition.advice().empty()) condition.add_advice()->set_text(" ");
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

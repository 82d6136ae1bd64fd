#include "agent/monitoring/conditions/findings.h"

#include <algorithm>
#include <format>

#include "agent/model/volume_owner.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

constexpr size_t kLongestSentence = 700;

std::string sentence(std::string_view clause) {
  std::string out = one_line(clause, kLongestSentence);
  if (!out.empty() && out[0] >= 'a' && out[0] <= 'z') out[0] = static_cast<char>(out[0] - 'a' + 'A');
  if (!out.ends_with('.')) out += '.';
  return out;
}

}  // namespace

Subject Subject::of(const schema::Condition& condition) {
  if (!condition.job_id().empty()) return job(condition.namespace_(), condition.job_id());
  return condition.node_id().empty() ? Subject() : node(condition.node_id());
}

// The checksum keeps the job "a/b" with the group "c" apart from the job "a" with the group "b/c".
std::string Findings::id_of(const Kind& kind, std::string_view part) const {
  return std::format("{}/{}/{}/{:08x}", kind.name, subject.space, subject.id, crc32c(as_bytes(part)));
}

Finding& Findings::add(const Kind& kind, std::string_view part, const Diagnosis& diagnosis) {
  const auto [at, fresh] = found.try_emplace(id_of(kind, part));
  schema::Condition& out = at->second.condition;
  out.set_count(out.count() + 1);
  if (!fresh) return at->second;

  at->second.hold = kind.hold;
  out.set_id(at->first);
  out.set_kind(std::string(kind.name));
  out.set_severity(std::string(kind.severity));
  out.set_subject(one_line(title, kLongestSentence));
  out.set_namespace_(subject.space);
  if (subject.type == Subject::Type::kJob) out.set_job_id(subject.id);
  if (subject.type == Subject::Type::kNode) out.set_node_id(subject.id);

  out.set_cause(sentence(diagnosis.cause));
  diagnosis.next_step.append_to(out);
  out.set_alloc_id(diagnosis.alloc_id);
  out.set_task(diagnosis.task);
  out.set_check_output(one_line(diagnosis.check_output, kLongestSentence / 2));
  return at->second;
}

bool Findings::before(WallTime now, WallTime end) {
  const Duration left(end.unix_ns - now.unix_ns);
  if (left <= Duration::zero()) return false;
  valid_for = std::min(left, valid_for.value_or(left));
  return true;
}

std::string one_line(std::string_view text, size_t limit) {
  std::string out;
  for (const char c : to_utf8(trim(text))) {
    const auto byte = static_cast<unsigned char>(c);
    const bool starts_character = (byte & 0xc0) != 0x80;
    if (starts_character && out.size() >= limit) return out + "...";

    if (byte > ' ' && byte != 0x7f) out += c;
    else if (!out.ends_with(' ')) out += ' ';
  }
  return out;
}

std::string counted(int64_t count, std::string_view noun) {
  return std::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string title_in(std::string_view space, std::string_view title) {
  return space == "default" ? std::string(title) : std::format("{} in {}", title, space);
}

std::vector<std::string> jobs_concerned(const schema::Condition& condition) {
  if (!condition.job_id().empty() && !model::volume_of_owner(condition.job_id())) return {condition.job_id()};
  return {condition.used_by().begin(), condition.used_by().end()};
}

}  // namespace steppe::conditions

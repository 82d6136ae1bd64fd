// Sprig's `semver` and `semverCompare`, whose constraints are those of github.com/Masterminds/semver.
#include <re2/re2.h>

#include <algorithm>
#include <array>

#include "agent/jobspec/template_library/typed.h"
#include "init/base/text.h"

namespace steppe::gotemplate {
namespace {

struct Semver {
  std::array<uint64_t, 3> numbers{};
  size_t given = 0;  // the numbers before the first that is missing or a wildcard
  std::string prerelease, metadata;
};

Result<Semver> parse_semver(const std::string& text) {
  static const RE2 kForm(
      R"(v?([0-9]+|[xX*])(?:\.([0-9]+|[xX*]))?(?:\.([0-9]+|[xX*]))?(?:-([0-9A-Za-z.-]+))?(?:\+([0-9A-Za-z.-]+))?)");
  std::array<std::string, 3> parts;
  Semver out;
  if (!RE2::FullMatch(text, kForm, parts.data(), &parts[1], &parts[2], &out.prerelease, &out.metadata))
    return Error(Code::kInvalid, std::format("\"{}\" is no semantic version", text));
  for (const std::string& part : parts) {
    const Result<uint64_t> number = parse_uint(part);
    if (!number.ok()) break;
    out.numbers[out.given++] = *number;
  }
  return out;
}

// Semantic Versioning 2.0.0, section 11.
std::strong_ordering precedence(const Semver& a, const Semver& b) {
  if (a.numbers != b.numbers) return a.numbers <=> b.numbers;
  if (a.prerelease.empty() || b.prerelease.empty()) return a.prerelease.empty() <=> b.prerelease.empty();
  const auto keys = [](const std::string& prerelease) {
    std::vector<std::pair<uint64_t, std::string_view>> out;  // numbers come before words
    for (const std::string_view part : split(prerelease, '.'))
      out.emplace_back(parse_uint(part).value_or(UINT64_MAX), part);
    return out;
  };
  return keys(a.prerelease) <=> keys(b.prerelease);
}

bool satisfies(const Semver& version, std::string_view relation, const Semver& bound) {
  if (!version.prerelease.empty() && bound.prerelease.empty()) return false;
  const auto shares = [&](size_t count) {
    return std::equal(bound.numbers.begin(), bound.numbers.begin() + std::min(count, bound.given),
                      version.numbers.begin());
  };
  const std::strong_ordering order = precedence(version, bound);
  const bool equal = bound.given == 3 ? std::is_eq(order) : shares(3);  // "1.2" stands for every 1.2.x
  if (relation == "!=") return !equal;
  if (relation == ">") return std::is_gt(order) && !equal;
  if (relation == "<") return std::is_lt(order);
  if (relation == ">=" || relation == "=>") return std::is_gteq(order);
  if (relation == "<=" || relation == "=<") return std::is_lt(order) || equal;
  if (relation.starts_with('~')) return std::is_gteq(order) && shares(2);
  if (relation == "^") return std::is_gteq(order) && shares(bound.numbers[0] != 0 ? 1 : bound.numbers[1] != 0 ? 2 : 3);
  return equal;
}

// ">= 1.2, < 2 || 3.1 - 3.4".
Result<bool> semver_compare(const std::string& constraint, const std::string& text) {
  static const RE2 kRange(R"((\S+)\s+-\s+(\S+))");
  static const RE2 kTerm(R"([\s,]*(!=|>=|=>|<=|=<|~>|[=><~^]?)\s*([^\s,]+)[\s,]*)");
  STEPPE_TRY(const Semver version, parse_semver(text));
  bool any = false;
  for (std::string& alternative : split_text(constraint, "||")) {
    RE2::GlobalReplace(&alternative, kRange, R"(>= \1, <= \2)");
    re2::StringPiece rest(alternative);
    bool all = true;
    do {
      std::string relation, written;
      if (!RE2::Consume(&rest, kTerm, &relation, &written))
        return Error(Code::kInvalid, std::format("\"{}\" is no constraint on versions", constraint));
      STEPPE_TRY(const Semver bound, parse_semver(written));
      all = all && satisfies(version, relation, bound);
    } while (!rest.empty());
    any = any || all;
  }
  return any;
}

Result<Value> semver_fields(const std::string& text) {
  STEPPE_TRY(const Semver version, parse_semver(text));
  return Value(Record{"semver.Version",
                      {{"Major", version.numbers[0]},
                       {"Minor", version.numbers[1]},
                       {"Patch", version.numbers[2]},
                       {"Prerelease", version.prerelease},
                       {"Metadata", version.metadata},
                       {"Original", text}}});
}

}  // namespace

void add_sprig_versions(Functions& out) {
  out["semver"] = typed(+semver_fields);
  out["semverCompare"] = typed(+semver_compare);
}

}  // namespace steppe::gotemplate

#include "drivers/api/cuda_requirements.h"

#include <algorithm>
#include <compare>
#include <format>
#include <map>
#include <optional>

#include "init/base/text.h"

namespace steppe::cuda {
namespace {

constexpr std::string_view kPrefix = "NVIDIA_REQUIRE_", kOffSwitch = "NVIDIA_DISABLE_REQUIRE";
// It has the prefix, and lists what a Jetson's container gets mounted.
constexpr std::string_view kJetpack = "NVIDIA_REQUIRE_JETPACK";

using Version = std::vector<uint64_t>;  // without trailing zeros

std::optional<Version> version_in(std::string_view text) {
  Version version;
  for (const std::string_view part : split(text, '.')) {
    const Result<uint64_t> number = parse_uint(part);
    if (!number.ok()) return std::nullopt;
    version.push_back(*number);
  }

  while (!version.empty() && version.back() == 0) version.pop_back();
  return version;
}

struct Condition {
  std::string_view attribute = {}, relation, value;
};

std::optional<Condition> condition_in(std::string_view text) {
  constexpr std::pair<std::string_view, std::string_view> kSubjects[] = {
      {"cuda", kCudaVersion}, {"driver", kDriverVersion}, {"arch", kComputeCapability}, {"brand", kBrand}};
  constexpr std::string_view kRelations[] = {"=", "!=", "<", "<=", ">", ">="};

  const size_t begin = text.find_first_of("<>=!"), end = text.find_first_not_of("<>=!", begin);
  if (end == std::string_view::npos) return std::nullopt;

  Condition condition{.relation = text.substr(begin, end - begin), .value = text.substr(end)};
  for (const auto& [subject, attribute] : kSubjects) {
    if (equals_ignoring_case(text.substr(0, begin), subject)) condition.attribute = attribute;
  }
  if (condition.attribute.empty() || !std::ranges::contains(kRelations, condition.relation)) return std::nullopt;

  const bool is_sound = condition.attribute == kBrand ? condition.relation == "=" || condition.relation == "!="
                                                      : version_in(condition.value).has_value();
  return is_sound ? std::optional(condition) : std::nullopt;
}

bool holds(const Condition& condition, const CardAttributes& card) {
  const std::string own = card(condition.attribute);
  if (own.empty()) return true;
  if (condition.attribute == kBrand) return equals_ignoring_case(own, condition.value) == (condition.relation == "=");

  const std::optional<Version> has = version_in(own);
  if (!has) return true;

  const std::strong_ordering order = has <=> version_in(condition.value);
  if (condition.relation == "!=") return order != 0;
  return condition.relation.contains(order < 0 ? '<' : order > 0 ? '>' : '=');
}

// Returns nothing if a condition that it comes to cannot be read.
std::optional<bool> any_alternative_holds(std::string_view alternatives, const CardAttributes& card) {
  bool is_met = true;
  for (const std::string_view alternative : split(alternatives, ' ')) {
    if (alternative.empty()) continue;

    is_met = true;
    for (const std::string_view text : split(alternative, ',')) {
      if (text.empty() || !is_met) continue;

      const std::optional<Condition> condition = condition_in(text);
      if (!condition) return std::nullopt;
      is_met = holds(*condition, card);
    }
    if (is_met) break;
  }
  return is_met;
}

// The first driver's branch that reports a version of CUDA, by the release notes of NVIDIA's toolkit.
std::string driver_for(std::string_view cuda) {
  constexpr std::pair<std::string_view, int> kBranches[] = {{"11.8", 520}, {"12.0", 525}, {"12.1", 530}, {"12.2", 535},
                                                            {"12.3", 545}, {"12.4", 550}, {"12.5", 555}, {"12.6", 560},
                                                            {"12.8", 570}, {"12.9", 575}, {"13.0", 580}, {"13.1", 590}};
  for (const auto& [version, branch] : kBranches) {
    if (version_in(version) == version_in(cuda)) return std::format(" (NVIDIA's driver {} or later)", branch);
  }
  return "";
}

// Images name their version of CUDA first, and then the older drivers that some cards may have.
std::string describe_need(std::string_view alternatives) {
  const std::string_view first = split(trim(alternatives), ' ').front();
  const std::optional<Condition> only = condition_in(first);
  if (!only || only->attribute != kCudaVersion || only->relation != ">=")
    return to_utf8(std::format("\"{}\"", first.substr(0, 80)));
  return std::format("CUDA {}{}", only->value.substr(0, 20), driver_for(only->value));
}

std::string describe_card(const CardAttributes& card) {
  std::vector<std::string> facts;
  for (const auto& [label, attribute] :
       {std::pair{"CUDA", kCudaVersion}, {"driver", kDriverVersion}, {"brand", kBrand}, {"arch", kComputeCapability}}) {
    if (const std::string value = card(attribute); !value.empty()) facts.push_back(std::format("{} {}", label, value));
  }
  return join(facts, ", ");
}

}  // namespace

bool is_requirement(std::string_view name) {
  return name == kOffSwitch || (name.starts_with(kPrefix) && !name.starts_with(kJetpack));
}

std::vector<std::string> requirements_in(const std::vector<std::string>& env) {
  std::vector<std::string> chosen;
  for (const std::string& entry : env) {
    const size_t equals = entry.find('=');
    if (equals != std::string::npos && is_requirement(std::string_view(entry).substr(0, equals)))
      chosen.push_back(entry);
  }
  return chosen;
}

std::string unmet_requirement(const std::vector<std::string>& env, const CardAttributes& card) {
  std::map<std::string, std::string> values;
  for (const std::string& entry : requirements_in(env))
    values[entry.substr(0, entry.find('='))] = entry.substr(entry.find('=') + 1);

  if (const auto off = values.extract(std::string(kOffSwitch))) {
    const std::string word = lower(off.mapped());
    if (word == "1" || word == "t" || word == "true") return "";
  }

  for (const auto& [name, alternatives] : values) {
    const std::optional<bool> is_met = any_alternative_holds(alternatives, card);
    if (!is_met) return to_utf8(std::format("{} is no list of conditions such as cuda>=12.4", name.substr(0, 80)));
    if (!*is_met)
      return std::format("the image needs {}, and the GPU has {}", describe_need(alternatives), describe_card(card));
  }
  return "";
}

// On the other cards that library fails with CUDA_ERROR_COMPAT_NOT_SUPPORTED_ON_DEVICE.
bool takes_newer_library(const CardAttributes& card) {
  const std::string brand = card(kBrand);
  return !brand.empty() && !brand.starts_with("geforce") && !brand.starts_with("titan") && brand != "nvs";
}

bool is_newer_library(std::string_view file, std::string_view driver) {
  constexpr std::string_view kStem = "libcuda.so.";
  if (!file.starts_with(kStem)) return false;

  const auto branch_of = [](std::string_view version) { return parse_uint(version.substr(0, version.find('.'))); };
  const Result<uint64_t> own = branch_of(file.substr(kStem.size())), host = branch_of(driver);
  return own.ok() && host.ok() && *own > *host;
}

}  // namespace steppe::cuda

#include "agent/client/docker_socket/filters.h"

#include <re2/re2.h>

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/json/reader.h"

namespace steppe::client::docker {
namespace {

using json::Kind;

constexpr int64_t kPatternMemory = 256 << 10;

Error malformed() { return {Code::kInvalid, R"(invalid filter: expected JSON such as {"label":["a=b"]})"}; }

Result<std::vector<std::string>> read_values(json::Reader& reader) {
  const Kind holder = reader.next();
  if (holder != Kind::kArray && holder != Kind::kObject) return malformed();

  std::vector<std::string> out;
  for (Kind kind = reader.next(); kind != Kind::kArrayEnd && kind != Kind::kObjectEnd; kind = reader.next()) {
    if (kind != Kind::kString && kind != Kind::kKey) return malformed();
    out.emplace_back(reader.text());
    if (kind == Kind::kString) continue;

    const Kind wanted = reader.next();
    if (wanted == Kind::kFalse) out.pop_back();
    else if (wanted != Kind::kTrue) return malformed();
  }
  return out;
}

bool has_label(const Container& container, const std::string& wanted) {
  const size_t equals = wanted.find('=');
  const auto found = container.labels.find(wanted.substr(0, equals));
  return found != container.labels.end() && (equals == std::string::npos || found->second == wanted.substr(equals + 1));
}

}  // namespace

Result<Filters> Filters::parse(std::string_view text, std::string_view known) {
  Filters out;
  if (text.empty() || text == "null") return out;

  json::Reader reader(text);
  if (reader.next() != Kind::kObject) return malformed();
  while (reader.next() == Kind::kKey) {
    const std::string key(reader.text());
    if (!std::ranges::contains(split(known, ' '), key))
      return {Code::kInvalid, std::format("invalid filter '{}': this route takes {}", key, known)};

    STEPPE_TRY(std::vector<std::string> values, read_values(reader));
    if (values.size() > kMaxValues)
      return {Code::kInvalid, std::format("invalid filter '{}': more than {} values", key, kMaxValues)};
    if (!values.empty()) out.values_[key] = std::move(values);
  }
  if (reader.next() != Kind::kEnd) return malformed();

  STEPPE_TRY_VOID(out.compile_names());
  return out;
}

Result<> Filters::compile_names() {
  if (!has("name")) return {};

  re2::RE2::Options options(re2::RE2::Quiet);
  options.set_max_mem(kPatternMemory);
  names_ = std::make_shared<const re2::RE2>("(?:" + join(values("name"), ")|(?:") + ")", options);
  if (!names_->ok()) return {Code::kInvalid, "invalid filter 'name': " + names_->error()};
  return {};
}

const std::vector<std::string>& Filters::values(const std::string& key) const {
  static const std::vector<std::string> none;
  return has(key) ? values_.at(key) : none;
}

bool Filters::allows(const std::string& key, std::string_view value) const {
  return !has(key) || std::ranges::contains(values(key), value);
}

bool Filters::allows_start_of(const std::string& key, std::string_view value) const {
  return !has(key) || std::ranges::any_of(values(key), [&](const auto& start) { return value.starts_with(start); });
}

bool Filters::allows_name(const std::string& name) const { return !names_ || re2::RE2::PartialMatch(name, *names_); }

bool Filters::allows_image(const std::string& key, const Container& container) const {
  const std::string& image = container.image;
  const std::string untagged = image.substr(0, image.find_first_of(":@", image.rfind('/') + 1));
  return allows(key, image) || allows(key, untagged) || allows(key, container.image_id);
}

bool Filters::matches(const Container& container) const {
  if (!std::ranges::all_of(values("label"), [&](const auto& label) { return has_label(container, label); }))
    return false;
  if (!allows_name(container.name) && !allows_name("/" + container.name)) return false;
  if (has("exited") && (container.running || !allows("exited", std::to_string(container.exit_code)))) return false;

  return allows_start_of("id", container.id) && allows("status", container.state()) && allows("health", "none") &&
         allows("network", container.network) && allows_image("ancestor", container);
}

bool Filters::matches(const Event& event) const {
  const Container& container = *event.container;
  if (!allows_start_of("container", container.id) && !allows_start_of("container", container.name)) return false;

  return allows("type", "container") && allows("scope", "local") && allows("event", event.action) &&
         allows_image("image", container) && matches(container);
}

bool Filters::matches_network(const std::string& name) const { return allows_name(name) && allows("scope", "local"); }

}  // namespace steppe::client::docker

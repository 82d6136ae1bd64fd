#include "agent/model/hub/model_source.h"

#include <algorithm>
#include <cctype>
#include <format>

#include "agent/lib/url/percent_encoding.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::hub {
namespace {

constexpr std::string_view kScheme = "hf://";
constexpr size_t kMaxNameBytes = 96, kMaxRevisionBytes = 200, kMaxPathBytes = 512, kMaxFileNameBytes = 200;
constexpr size_t kMaxPatternsBytes = 4096;
constexpr std::string_view kOtherKinds[] = {"datasets", "spaces", "kernels", "buckets"};

Error invalid(std::string why) { return {Code::kInvalid, std::move(why)}; }

bool has_only(std::string_view text, std::string_view punctuation) {
  return std::ranges::all_of(
      text, [&](char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0 || punctuation.contains(c); });
}

bool is_name(std::string_view name) {
  return !name.empty() && name.size() <= kMaxNameBytes && has_only(name, "-_.") && !name.starts_with('.') &&
         !name.contains("..");
}

// Removes the text before the first of `ends` from `rest`, and returns it.
std::string_view take_until(std::string_view& rest, std::string_view ends) {
  const std::string_view taken = rest.substr(0, rest.find_first_of(ends));
  rest.remove_prefix(taken.size());
  return taken;
}

bool take_prefix(std::string_view& rest, std::string_view prefix) {
  if (!rest.starts_with(prefix)) return false;
  rest.remove_prefix(prefix.size());
  return true;
}

// A slash ends the revision, except in the Hub's own refs. Any other is written as %2F.
Result<std::string> take_revision(std::string_view& rest) {
  std::string written;
  for (const std::string_view prefix : {"refs/pr/", "refs/convert/"}) {
    if (written.empty() && take_prefix(rest, prefix)) written = prefix;
  }
  written += take_until(rest, "/");

  std::string revision = percent_decode_leniently(written);
  if (revision.size() > kMaxRevisionBytes || !has_only(revision, "-_./+=") || !is_safe_path(revision))
    return invalid("expected a branch, a tag or a commit after the @");
  return revision;
}

Result<> read_location(std::string_view rest, ModelSource& out) {
  take_prefix(rest, "models/");
  const std::string_view owner = take_until(rest, "/");
  if (std::ranges::contains(kOtherKinds, owner)) return invalid(std::format("hf:// takes models, not {}", owner));

  take_prefix(rest, "/");
  const std::string_view name = take_until(rest, "/@");
  if (!is_name(owner) || !is_name(name)) return invalid("expected hf://OWNER/MODEL[@REVISION][/PATH]");
  out.selection.repository = std::format("{}/{}", owner, name);

  if (take_prefix(rest, "@")) {
    STEPPE_TRY(out.revision, take_revision(rest));
  }

  take_prefix(rest, "/");
  if (rest.ends_with('/')) rest.remove_suffix(1);
  if (rest.find_first_of("*?") != std::string_view::npos)
    return invalid("the source takes no pattern and no query: use the option include");
  if (!rest.empty() && !is_safe_path(rest)) return invalid("expected the path of a file or folder after the model");
  out.selection.path = rest;
  return {};
}

Result<std::vector<std::string>> read_patterns(std::string_view list) {
  if (list.size() > kMaxPatternsBytes) return invalid(std::format("longer than {} bytes", kMaxPatternsBytes));
  if (list.contains("${")) return invalid("the files are chosen when the job is submitted, so ${...} has no value yet");

  std::vector<std::string> patterns;
  for (const std::string_view written : split(list, ',')) {
    const std::string_view pattern = trim(written);
    if (!pattern.empty()) patterns.push_back(std::format("{}{}", pattern, pattern.ends_with('/') ? "*" : ""));
  }
  return patterns;
}

Result<TokenReference> read_token_reference(std::string_view text) {
  const bool opens = take_prefix(text, "${secret.");
  const std::string_view block = take_until(text, ".}");
  take_prefix(text, ".");
  const std::string_view item = take_until(text, "}");

  if (!opens || text != "}" || block.empty() || item.empty() || !has_only(block, "-_") || !has_only(item, "-_."))
    return invalid("a token does not belong in a job: keep it in a variable, and write ${secret.BLOCK.ITEM}");
  return TokenReference{std::string(block), std::string(item)};
}

Result<> read_option(const std::string& key, const std::string& value, ModelSource& out) {
  if (key == "include") {
    STEPPE_TRY(out.selection.include, read_patterns(value));
  } else if (key == "exclude") {
    STEPPE_TRY(out.selection.exclude, read_patterns(value));
  } else if (key == "token") {
    STEPPE_TRY(out.token, read_token_reference(value));
  } else if (key == "revision" || key == "ref") {
    return invalid("write the revision in the source, as hf://OWNER/MODEL@REVISION");
  } else {
    return invalid("a model has only the options include, exclude and token");
  }
  return {};
}

}  // namespace

bool is_model(const schema::TaskArtifact& artifact) { return artifact.getter_source().starts_with(kScheme); }

bool has_model(const schema::Task& task) { return std::ranges::any_of(task.artifacts(), is_model); }

bool is_safe_path(std::string_view path) {
  const auto is_control = [](unsigned char c) { return c < ' ' || c == 0x7f; };
  if (path.size() > kMaxPathBytes || !is_utf8(path) || path.contains("${") || std::ranges::any_of(path, is_control))
    return false;

  return std::ranges::all_of(split(path, '/'), [](std::string_view part) {
    return !part.empty() && part != "." && part != ".." && part.size() <= kMaxFileNameBytes && !part.contains('\\');
  });
}

bool Selection::selects(std::string_view file) const {
  if (!path.empty() && file != path && !file.starts_with(path + "/")) return false;

  const auto matches = [&](const std::string& pattern) { return glob_match(pattern, file); };
  return (include.empty() || std::ranges::any_of(include, matches)) && std::ranges::none_of(exclude, matches);
}

Result<ModelSource> ModelSource::parse(const schema::TaskArtifact& artifact) {
  std::string_view location = artifact.getter_source();
  if (!take_prefix(location, kScheme)) return invalid("the source of a model begins with hf://");
  if (location.contains("${"))
    return invalid("a model is pinned when the job is submitted, so ${...} has no value yet: use an HCL variable");

  ModelSource source;
  STEPPE_TRY_VOID(read_location(location, source));
  for (const auto& [key, value] : artifact.getter_options())
    STEPPE_TRY_VOID(read_option(key, value, source).wrap("option " + to_utf8(key.substr(0, 40))));

  if (artifact.getter_mode() == "file") return invalid("a model is a directory: leave mode out");
  if (!artifact.getter_headers().empty()) return invalid("a model takes no headers: use the option token");
  if (artifact.getter_insecure())
    return invalid("a model cannot be insecure: name a mirror's authority in the agent's SSL_CERT_FILE");
  return source;
}

Result<> check_model(const schema::Task& task, const schema::TaskArtifact& artifact) {
  STEPPE_TRY(const ModelSource source, ModelSource::parse(artifact));
  if (!source.token) return {};

  const auto block = std::ranges::find(task.secrets(), source.token->block, &schema::Secret::name);
  if (block == task.secrets().end() || block->provider() != "nomad")
    return invalid(std::format(R"(option token: the task needs a block secret "{}" with the provider "nomad")",
                               source.token->block));
  return {};
}

}  // namespace steppe::hub

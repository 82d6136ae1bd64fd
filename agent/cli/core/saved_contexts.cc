#include "agent/cli/core/saved_contexts.h"

#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/schema/codec.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::cli {
namespace {

constexpr uint32_t kContextsFormat = 1;
constexpr std::string_view kContextsFile = "contexts.json";

std::string variable_of(const Environment& environment, std::string_view name) {
  const auto found = environment.find(name);
  return found == environment.end() ? "" : found->second;
}

std::string contexts_directory(const Environment& environment) {
  if (const std::string base = variable_of(environment, "XDG_CONFIG_HOME"); !base.empty()) return base + "/steppe";
  const std::string home = variable_of(environment, "HOME");
  return home.empty() ? "" : home + "/.config/steppe";
}

std::string_view without_last_slash(std::string_view address) {
  return address.substr(0, address.find_last_not_of('/') + 1);
}

}  // namespace

Result<schema::SavedContexts> read_contexts(const Environment& environment) {
  const std::string directory = contexts_directory(environment);
  const std::string path = std::format("{}/{}", directory, kContextsFile);
  schema::SavedContexts contexts;
  if (directory.empty() || io::kind_of_path(path) != io::PathKind::kFile) return contexts;

  STEPPE_TRY(const std::string text, read_input_file(path, Bytes::mib(16), Input::kText));
  STEPPE_TRY_VOID(schema::read_json(text, &contexts).wrap(path));
  if (contexts.format() != kContextsFormat)
    return {Code::kUnsupported, std::format("{} has format {}, and this version reads 1", path, contexts.format())};
  return contexts;
}

Result<> write_contexts(const Environment& environment, schema::SavedContexts contexts) {
  const std::string path = contexts_directory(environment);
  if (path.empty()) return {Code::kInvalid, "there is no place for contexts: set HOME or XDG_CONFIG_HOME"};

  std::error_code failed;
  std::filesystem::create_directories(path, failed);
  if (failed) return Error::from_errno(failed.value(), "mkdir " + path);

  contexts.set_format(kContextsFormat);
  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(path));
  return directory.write(kContextsFile, as_bytes(schema::write_json(contexts)), 0600, kernel::Beneath::Sync::kYes);
}

Result<> save_context(const Environment& environment, const schema::SavedContext& context) {
  STEPPE_TRY_VOID(check_context_name(context.name()));
  STEPPE_TRY(schema::SavedContexts contexts, read_contexts(environment));

  const Result<schema::SavedContext*> present = find_context(contexts, context.name());
  *(present.ok() ? *present : contexts.add_contexts()) = context;
  contexts.set_current(context.name());
  return write_contexts(environment, std::move(contexts));
}

std::string selected_context(const Environment& environment, const schema::SavedContexts& contexts) {
  const std::string named = variable_of(environment, "STEPPE_CONTEXT");
  return named.empty() ? contexts.current() : named;
}

Result<schema::SavedContext*> find_context(schema::SavedContexts& contexts, std::string_view name) {
  for (schema::SavedContext& context : *contexts.mutable_contexts()) {
    if (context.name() == name) return &context;
  }
  return {Code::kNotFound, std::format("there is no context \"{}\": see `steppe context list`", printable(name))};
}

Result<> check_context_name(std::string_view name) {
  const auto fits = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.'; };
  if (!name.empty() && name.size() <= 64 && std::ranges::all_of(name, fits)) return {};
  return {Code::kInvalid, "a context's name has 1 to 64 letters, digits, dots, dashes and underscores"};
}

Result<schema::SavedContext> context_for(const Environment& environment, std::string_view address) {
  Result<schema::SavedContexts> contexts = read_contexts(environment);
  if (!contexts.ok() && address.empty()) return contexts.error();
  const std::string name = contexts.ok() ? selected_context(environment, *contexts) : "";
  if (name.empty()) return schema::SavedContext();

  STEPPE_TRY(const schema::SavedContext* context, find_context(*contexts, name));
  if (address.empty() || without_last_slash(address) == without_last_slash(context->address())) return *context;

  // A host's context has its agent's loopback address, while variables and scripts name the advertised one.
  const auto is_named = [&](const std::string& server) { return without_last_slash(address) == "https://" + server; };
  if (context->address().starts_with("https://127.") && std::ranges::any_of(context->servers(), is_named)) {
    schema::SavedContext for_server = *context;
    for_server.set_server_name(std::format("server.{}.nomad", context->region()));
    return for_server;
  }
  return schema::SavedContext();
}

}  // namespace steppe::cli

#include "agent/cli/core/saved_contexts.h"

#include <algorithm>
#include <filesystem>
#include <format>
#include <functional>
#include <tuple>

#include "agent/cli/core/input_file.h"
#include "agent/cli/core/sudo_user.h"
#include "agent/schema/codec.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::cli {
namespace {

constexpr uint32_t kContextsFormat = 1;
constexpr std::string_view kContextsFile = "contexts.json";
constexpr const char* kBelowHome = "/.config/steppe";

std::string variable_of(const Environment& environment, std::string_view name) {
  const auto found = environment.find(name);
  return found == environment.end() ? "" : found->second;
}

std::string contexts_directory(const Environment& environment) {
  if (const std::string base = variable_of(environment, "XDG_CONFIG_HOME"); !base.empty()) return base + "/steppe";
  const std::string home = variable_of(environment, "HOME");
  return home.empty() ? "" : home + kBelowHome;
}

std::string_view without_last_slash(std::string_view address) {
  return address.substr(0, address.find_last_not_of('/') + 1);
}

Result<schema::SavedContexts> read_contexts_in(const std::string& directory) {
  const std::string path = std::format("{}/{}", directory, kContextsFile);
  schema::SavedContexts contexts;
  if (directory.empty() || io::kind_of_path(path) != io::PathKind::kFile) return contexts;

  STEPPE_TRY(const std::string text, read_input_file(path, Bytes::mib(16), Input::kText));
  STEPPE_TRY_VOID(schema::read_json(text, &contexts).wrap(path));
  if (contexts.format() != kContextsFormat)
    return {Code::kUnsupported, std::format("{} has format {}, and this version reads 1", path, contexts.format())};
  return contexts;
}

Result<> write_contexts_in(const std::string& path, schema::SavedContexts contexts) {
  std::error_code failed;
  std::filesystem::create_directories(path, failed);
  if (failed) return Error::from_errno(failed.value(), "mkdir " + path);

  contexts.set_format(kContextsFormat);
  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(path));
  return directory.write(kContextsFile, as_bytes(schema::write_json(contexts)), 0600, kernel::Beneath::Sync::kYes);
}

// Runs `work` as the invoking user if the directory is theirs.
Result<> as_owner_of(const std::string& directory, const std::optional<SudoUser>& user,
                     const std::function<Result<>()>& work) {
  if (!user || !owns_place(*user, directory)) return work();
  return with_file_access_of(*user, work);
}

// Changes the second file of a command under sudo. There is none if the environment names a third place.
Result<> change_copies(const Environment& environment, const std::function<Result<>(schema::SavedContexts&)>& change) {
  const std::optional<SudoUser> user = sudo_user(environment);
  if (!user || user->root_home.empty()) return {};

  const auto change_in = [&](const std::string& directory) -> Result<> {
    STEPPE_TRY(schema::SavedContexts copies, read_contexts_in(directory));
    const std::string before = copies.SerializeAsString();
    STEPPE_TRY_VOID(change(copies));
    return copies.SerializeAsString() == before ? Result<>() : write_contexts_in(directory, std::move(copies));
  };

  const std::string first = contexts_directory(environment), of_root = user->root_home + kBelowHome;
  if (first != of_root) return owns_place(*user, first) ? change_in(of_root) : Result<>();
  if (user->home.empty()) return {Code::kNotFound, "your home is not in /etc/passwd"};
  return with_file_access_of(*user, [&] { return change_in(user->home + kBelowHome); });
}

void follow_changes(schema::SavedContexts& before, schema::SavedContexts& after, schema::SavedContexts& copies) {
  auto& list = *copies.mutable_contexts();
  for (auto copy = list.begin(); copy != list.end();) {
    const auto old = find_context(before, copy->name()), now = find_context(after, copy->name());
    const bool is_copy = old.ok() && (*old)->token() == copy->token() && (*old)->address() == copy->address();
    if (is_copy && now.ok()) *copy = **now;
    copy = is_copy && !now.ok() ? list.erase(copy) : copy + 1;
  }
  if (!find_context(copies, copies.current()).ok()) copies.clear_current();
}

void put_current(schema::SavedContexts& contexts, const schema::SavedContext& saved) {
  const Result<schema::SavedContext*> present = find_context(contexts, saved.name());
  *(present.ok() ? *present : contexts.add_contexts()) = saved;
  contexts.set_current(saved.name());
}

// A namesake may hold the only copy of its token.
Result<> put_copy(schema::SavedContexts& copies, schema::SavedContext saved) {
  if (const Result<schema::SavedContext*> present = find_context(copies, saved.name()); present.ok()) {
    const bool is_same_cluster = !saved.authority_id().empty() && saved.authority_id() == (*present)->authority_id();
    if (!is_same_cluster && (saved.address() != (*present)->address() || saved.token() != (*present)->token()))
      return {Code::kExists, "another context has that name there"};
    if (saved.token().empty()) saved.set_token((*present)->token());
  }
  put_current(copies, saved);
  return {};
}

bool is_server_of(const schema::SavedContext& saved, std::string_view address) {
  const auto is_named = [&](const std::string& server) { return without_last_slash(address) == "https://" + server; };
  return std::ranges::any_of(saved.servers(), is_named);
}

bool leads_to(const schema::SavedContext& saved, std::string_view address) {
  return address.empty() || without_last_slash(address) == without_last_slash(saved.address()) ||
         is_server_of(saved, address);
}

}  // namespace

Result<schema::SavedContexts> read_contexts(const Environment& environment) {
  return read_contexts_in(contexts_directory(environment));
}

Result<> write_contexts(const Environment& environment, schema::SavedContexts contexts) {
  const std::string path = contexts_directory(environment);
  if (path.empty()) return {Code::kInvalid, "there is no place for contexts: set HOME or XDG_CONFIG_HOME"};

  STEPPE_TRY(schema::SavedContexts before, read_contexts_in(path));
  STEPPE_TRY_VOID(as_owner_of(path, sudo_user(environment), [&] { return write_contexts_in(path, contexts); }));

  // save_context() has warned of a file that takes no copies.
  std::ignore = change_copies(environment, [&](schema::SavedContexts& copies) {
    follow_changes(before, contexts, copies);
    return Result<>();
  });
  return {};
}

Result<> save_context(Context& context, const schema::SavedContext& saved) {
  STEPPE_TRY_VOID(check_context_name(saved.name()));
  STEPPE_TRY(schema::SavedContexts contexts, read_contexts(context.environment()));
  put_current(contexts, saved);
  STEPPE_TRY_VOID(write_contexts(context.environment(), std::move(contexts)));

  const Result<> copied =
      change_copies(context.environment(), [&](schema::SavedContexts& copies) { return put_copy(copies, saved); });
  if (!copied.ok()) {
    context.ui().warn(std::format("The context {} is saved only in {}, so use sudo as you did now. A copy failed: {}",
                                  saved.name(), contexts_directory(context.environment()), copied.error().message()));
  }
  return {};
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
  if (context->address().starts_with("https://127.") && is_server_of(*context, address)) {
    schema::SavedContext for_server = *context;
    for_server.set_server_name(std::format("server.{}.nomad", context->region()));
    return for_server;
  }
  return schema::SavedContext();
}

bool warn_of_overrides(Context& context, const schema::SavedContext& saved) {
  const Environment& environment = context.environment();
  const std::string address = setting(environment, "ADDR"), token = setting(environment, "TOKEN");
  const std::string named = variable_of(environment, "STEPPE_CONTEXT"), authority = setting(environment, "CACERT");

  std::string effect;
  if (!leads_to(saved, address)) effect = "go to " + address;
  else if (!named.empty() && named != saved.name()) effect = "use the context " + named;
  else if (!token.empty() && bare_token(token) != saved.token()) effect = "use another token";
  else if (!authority.empty() && !saved.authority().empty() &&
           !read_input_file(authority, Bytes::mib(16), Input::kText).value_or("").contains(trim(saved.authority())))
    effect = "trust only " + authority;
  else return false;

  // Those that `context env` has set belong together, so all of them have to go.
  std::vector<std::string> names;
  for (const char* name : {"ADDR", "TOKEN", "CACERT", "CAPATH", "TLS_SERVER_NAME"}) {
    for (const std::string prefix : {"STEPPE_", "NOMAD_"}) {
      if (!variable_of(environment, prefix + name).empty()) names.push_back(prefix + name);
    }
  }
  if (!named.empty() && named != saved.name()) names.emplace_back("STEPPE_CONTEXT");

  context.ui().warn(
      std::format("Commands in this shell {}, because variables override the context {}. To clear them:"
                  "\n\n    unset {}\n",
                  printable(effect), saved.name(), join(names, " ")));
  return true;
}

void warn_of_other_cluster(Context& context) {
  const Result<schema::SavedContext> saved = context_for(context.environment(), "");
  if (!saved.ok() || saved->name().empty() || leads_to(*saved, setting(context.environment(), "ADDR"))) return;
  warn_of_overrides(context, *saved);
}

}  // namespace steppe::cli

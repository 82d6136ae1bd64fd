#include <format>

#include "agent/cli/core/agent_choice.h"
#include "agent/cli/core/input_file.h"
#include "agent/cli/core/saved_contexts.h"
#include "agent/cli/core/tls_settings.h"
#include "agent/cli/secure/commands.h"
#include "agent/lib/shell/shell_words.h"
#include "agent/tls/certificate.h"

namespace steppe::cli {
namespace {

std::string powershell_quoted(const std::string& text) {
  std::string out = "'";
  for (const char c : text) out.append(c == '\'' ? 2 : 1, c);
  return out + "'";
}

// Consul's API has no TLS, so the token goes to this computer's port only.
constexpr std::string_view kLocalConsul = "http://127.0.0.1:8500";

// The authority is part of the output, so that it works on another computer.
std::string posix_script(const schema::SavedContext& saved) {
  std::string out =
      std::format("export NOMAD_ADDR={}\nexport NOMAD_TOKEN={}\nexport NOMAD_TLS_SERVER_NAME={}\n",
                  shell_quoted(saved.address()), shell_quoted(saved.token()), shell_quoted(saved.server_name()));
  if (!saved.token().empty())
    out += std::format("export CONSUL_HTTP_ADDR={}\nexport CONSUL_HTTP_TOKEN={}\n", kLocalConsul,
                       shell_quoted(saved.token()));
  if (saved.authority().empty()) return out + "unset NOMAD_CACERT\n";

  out += std::format("export NOMAD_CACERT=\"$HOME/.steppe-{}-ca.pem\"\n", saved.name());
  return out + std::format("printf %s {} >\"$NOMAD_CACERT\"\n", shell_quoted(saved.authority()));
}

std::string powershell_script(const schema::SavedContext& saved) {
  std::string out = std::format("$env:NOMAD_ADDR = {}\n$env:NOMAD_TOKEN = {}\n$env:NOMAD_TLS_SERVER_NAME = {}\n",
                                powershell_quoted(saved.address()), powershell_quoted(saved.token()),
                                powershell_quoted(saved.server_name()));
  if (!saved.token().empty())
    out += std::format("$env:CONSUL_HTTP_ADDR = '{}'\n$env:CONSUL_HTTP_TOKEN = {}\n", kLocalConsul,
                       powershell_quoted(saved.token()));
  if (saved.authority().empty()) return out + "$env:NOMAD_CACERT = ''\n";

  out += std::format("$env:NOMAD_CACERT = \"$HOME/.steppe-{}-ca.pem\"\n", saved.name());
  return out + std::format("Set-Content -Encoding ascii -Path $env:NOMAD_CACERT -Value {}\n",
                           powershell_quoted(saved.authority()));
}

void announce_selection(Context& context, const schema::SavedContext& saved) {
  if (warn_of_overrides(context, saved)) context.ui().line(std::format("Other shells now use {}", saved.address()));
  else context.ui().line(std::format("Commands now go to {}", saved.address()));
}

}  // namespace

Step context_add(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const tls::ClientTls trust, tls_settings(flags, context.environment()));
  if (!trust.certificate.empty() || trust.verify == tls::Verify::kNo)
    co_return Error(Code::kInvalid, "a context holds neither a client certificate nor -tls-skip-verify");
  if (!trust.authority.empty()) STEPPE_CO_TRY_VOID(tls::read_certificates(trust.authority, "-ca-cert"));
  STEPPE_CO_TRY_VOID(check_token(context.options().token));

  schema::SavedContext saved;
  saved.set_name(flags.words()[0]);
  saved.set_address(context.options().address);
  saved.set_token(context.options().token);
  saved.set_authority(trust.authority);
  saved.set_server_name(trust.server_name);

  STEPPE_CO_TRY(schema::SavedContexts contexts, read_contexts(context.environment()));
  if (find_context(contexts, saved.name()).ok())
    co_return Error(Code::kExists,
                    std::format("the context {} exists: remove it, or choose another name", saved.name()));
  STEPPE_CO_TRY_VOID(save_context(context, saved));
  announce_selection(context, saved);
  co_return Result<>();
}

Step context_list(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const schema::SavedContexts contexts, read_contexts(context.environment()));
  const std::string selected = selected_context(context.environment(), contexts);

  if (flags.on("json")) {
    gotemplate::List listed;
    for (const schema::SavedContext& one : contexts.contexts()) {
      gotemplate::Map shown;
      shown.entries["Name"] = one.name();
      shown.entries["Address"] = one.address();
      shown.entries["HasToken"] = !one.token().empty();
      shown.entries["Selected"] = one.name() == selected;
      listed.emplace_back(std::move(shown));
    }
    context.ui().line(data_json(listed));
    co_return Result<>();
  }

  std::vector<Row> rows{{"Name", "Address", "Token", "Selected"}};
  for (const schema::SavedContext& one : contexts.contexts())
    rows.push_back(
        {one.name(), one.address(), one.token().empty() ? "" : "saved", one.name() == selected ? "true" : "false"});
  context.ui().line(rows.size() == 1 ? "No contexts" : table(rows));

  const auto used = std::ranges::find(contexts.contexts(), selected, &schema::SavedContext::name);
  if (used != contexts.contexts().end()) warn_of_overrides(context, *used);
  if (selected != contexts.current())
    context.ui().warn(std::format("STEPPE_CONTEXT selects {} in this shell.", printable(selected)));
  co_return Result<>();
}

Step context_use(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(schema::SavedContexts contexts, read_contexts(context.environment()));
  STEPPE_CO_TRY(const schema::SavedContext* found, find_context(contexts, flags.words()[0]));
  STEPPE_CO_TRY_VOID(save_context(context, *found));
  announce_selection(context, *found);
  co_return Result<>();
}

Step context_remove(Context& context, const Flags& flags) {
  const std::string& name = flags.words()[0];
  STEPPE_CO_TRY(schema::SavedContexts contexts, read_contexts(context.environment()));
  STEPPE_CO_TRY_VOID(find_context(contexts, name));

  contexts.mutable_contexts()->erase(std::ranges::find(contexts.contexts(), name, &schema::SavedContext::name));
  if (contexts.current() == name) contexts.clear_current();
  co_return write_contexts(context.environment(), std::move(contexts));
}

Step context_env(Context& context, const Flags& flags) {
  const std::string shell = flags.text("shell", "sh");
  if (shell != "sh" && shell != "powershell") co_return Error(Code::kInvalid, "-shell is sh or powershell");

  STEPPE_CO_TRY(schema::SavedContext saved, context_for(context.environment(), ""));
  if (saved.name().empty())
    co_return Error(Code::kNotFound,
                    "no context is selected: see `steppe context list`, use sudo for the one that `cluster init` gave "
                    "root, or run `sudo steppe cluster admin-token` on a server");
  STEPPE_CO_TRY_VOID(check_context_name(saved.name()));

  // Other tools take one address, and may run on another computer.
  const AgentChoice choice = co_await choose_agent(context, saved, Reach::kFromAnywhere);
  saved.set_address(choice.address);
  saved.set_server_name(choice.server_name);

  context.ui().document(shell == "sh" ? posix_script(saved) : powershell_script(saved));
  co_return Result<>();
}

}  // namespace steppe::cli

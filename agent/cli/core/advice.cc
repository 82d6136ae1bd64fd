#include "agent/cli/core/advice.h"

#include <algorithm>
#include <format>

namespace steppe::cli {
namespace {

struct Advice {
  std::string_view part;  // of the refusal; the first that it has counts
  std::string_view text;
};

constexpr Advice kAdvice[] = {
    {"this port speaks HTTPS only",
     "`cluster init` saves the address and the token as a context. If only root has it, find it in `sudo steppe "
     "context "
     "list`, and copy it to your account by `sudo steppe context use NAME`"},
    {"the import may not replace", "-replace replaces them once the archive is unpacked"},
    {"may not replace", "add -replace to a failover, or -overwrite to a restore"},
    {"has a volume of this name", "-id changes a volume"},
    {"A forced deletion", "add -force"},
    {"or force the removal", "add -force"},
    {"restore it beside", "add -beside"},
    {"restore it over", "add -overwrite"},
    {": name one instance", "add -instance 'GROUP[INDEX]'"},
    {"set `pull_policy: missing`", "`-pull missing` does that for one `compose up`"},
    {"requires the meta", "add -meta KEY=VALUE"},
    {"again with the pin", "give it to `machine power set` as -pin"},
    {"or give their secret", "-secret of `backup setup` names the file with it"},
    {"is being restored: wait", "`backup restore -cancel` ends it"},
    {"No cluster leader",
     "most servers must run and reach each other. `server members` lists them, and Disaster recovery in the manual "
     "covers lost ones"},
    {"expiration time cannot be more than",
     "the servers' acl { token_max_expiration_ttl } sets this limit; a token without -ttl never expires"},
    {"expiration time cannot be less than", "the servers' acl { token_min_expiration_ttl } sets this limit"},
    {"machines take only signed ones", "`steppe-image build -sign KEY` signs it"},
    {"no downgrade was allowed", "-downgrade allows it; in a file, `downgrade = true`"},
    {"Invalid key or value 'policy'",
     R"(a policy is a text in quotes, as in policy = "read"; a path has capabilities)"},
    {"Invalid key or value 'capabilities'", R"(capabilities are a list of texts, as in capabilities = ["deny"])"},
    {"policy keys: variables", "the block variables belongs inside a block namespace"},
    {"400,invalid path ", "a variable's path has up to 128 of the characters a-z A-Z 0-9 - _ ~ /"},
    {"is in nonexistent namespace", "`namespace apply NAME` makes one; its name has letters, digits and dashes"}};

}  // namespace

bool wants_hints(const Context& context) {
  const std::string wanted = setting(context.environment(), "CLI_SHOW_HINTS");
  return context.program() != "nomad" && wanted != "0" && wanted != "false";
}

void advise(Context& context, std::string_view refusal) {
  if (!wants_hints(context)) return;
  const auto* advice = std::ranges::find_if(kAdvice, [&](const Advice& one) { return refusal.contains(one.part); });
  if (advice != std::end(kAdvice)) context.ui().error(std::format("Hint: {}.", advice->text));
}

io::Task<void> warn_of_missing_space(Context& context, std::string space) {
  // The namespace "steppe" has the secrets of cluster folders, which no job reads.
  if (space.empty() || space == "default" || space == "steppe") co_return;
  const Result<http::Response> found =
      co_await context.exchange("GET", "/v1/namespace/" + http::percent_encode(space), {});
  if (found.ok() && found->status == 404) {
    context.ui().warn(std::format(
        "There is no namespace \"{0}\": no job reads the variable until `namespace apply {0}` makes it.", space));
  }
}

}  // namespace steppe::cli

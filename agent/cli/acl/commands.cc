#include "agent/cli/acl/commands.h"

#include "agent/cli/acl/acl_commands.h"
#include "agent/cli/core/shared_flags.h"

namespace steppe::cli {
namespace {

constexpr Spec kRoleId{"role-id", kList, "a role that it has; may be repeated"};
constexpr Spec kRoleName{"role-name", kList, "the same by name"};

std::vector<Command> acl_rows() {
  return {
      {"acl", "", "access control: tokens, policies, roles and logins"},
      {"acl bootstrap", "[path]", "make the first token, which may do everything", {kJson, kTemplate}, acl_bootstrap},
      {"acl policy", "", "what tokens may do"},
      {"acl policy apply",
       "<name> <path>",
       "make or change a policy",
       {{"description", kText, "what it is for"},
        {"job", kText, "it is for this job's tasks"},
        {"group", kText, "only of this group"},
        {"task", kText, "only this task"}},
       acl_policy_apply},
      {"acl policy delete", "<name>", "delete a policy", {}, acl_policy_delete},
      {"acl policy info", "<name>", "show a policy", {}, acl_policy_info},
      {"acl policy list", "", "list policies", {kJson, kTemplate}, acl_policy_list},
      {"acl policy self", "", "list the policies of this command's token", {kJson, kTemplate}, acl_policy_self},
      {"acl token", "", "ACL tokens"},
      {"acl token create",
       "",
       "make a token",
       {kJson,
        kTemplate,
        {"name", kText, "what it is called"},
        {"type", kText, "client (default) or management"},
        {"global", kSwitch, "in all regions"},
        {"policy", kList, "a policy that it has; may be repeated"},
        {"ttl", kText, "how long it holds"},
        kRoleId,
        kRoleName,
        {"accessor", kText, "its id; the argument is then a file with its secret"}},
       acl_token_create},
      {"acl token update",
       "<accessor id>",
       "change a token",
       {kJson,
        kTemplate,
        {"name", kText, "what it is called"},
        {"type", kText, "client or management"},
        {"policy", kList, "a policy that it has; may be repeated"},
        kRoleId,
        kRoleName},
       acl_token_update},
      {"acl token delete", "<accessor id>", "delete a token", {}, acl_token_delete},
      {"acl token info", "<accessor id>", "show a token", {kJson, kTemplate}, acl_token_info},
      {"acl token list", "", "list tokens", {kJson, kTemplate}, acl_token_list},
      {"acl token self", "", "show the token of this command", {kJson, kTemplate}, acl_token_self},
  };
}

}  // namespace

void add_acl_commands(std::vector<Command>& all) {
  add_rows(all, acl_rows());
  add_rows(all, login_commands());
}

}  // namespace steppe::cli

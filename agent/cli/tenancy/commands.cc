#include "agent/cli/tenancy/commands.h"

#include "agent/cli/core/shared_flags.h"

namespace steppe::cli {
namespace {

std::vector<Command> namespace_rows() {
  const Spec provider{"provider", kText, "nomad, consul or all (the default; with -json or -t it is nomad)"};
  return {
      {"namespace", "", "manage namespaces, which keep the jobs of teams apart"},
      {"namespace apply",
       "<name or path>",
       "make or change a namespace",
       {{"description", kText, "what it is for"}, {"quota", kText, "its quota"}, {"json", kSwitch, "the file is JSON"}},
       namespace_apply},
      {"namespace delete", "<namespace>", "delete a namespace without jobs", {}, namespace_delete},
      {"namespace inspect",
       "<namespace>",
       "print a namespace as JSON",
       {kTemplate, {"json", kSwitch, "the same"}},
       namespace_inspect},
      {"namespace list", "", "list namespaces", {kJson, kTemplate}, namespace_list},
      {"namespace status", "<namespace>", "show a namespace", {kJson, kTemplate}, namespace_status},
      {"service", "", "services: where tasks can be reached"},
      {"service delete", "<service> <id>", "withdraw an instance until its node next reports it", {}, service_delete},
      {"service info",
       "<service>",
       "list a service's instances and their health",
       {kVerbose, kJson, kTemplate, kFilter, kPerPage, kPageToken, provider},
       service_info},
      {"service list", "", "list services", {kJson, kTemplate, provider}, service_list},
  };
}

std::vector<Command> quota_rows() {
  return {
      {"quota", "", "quotas: how much the jobs of namespaces may take"},
      {"quota apply", "<path>", "make or change a quota", {{"json", kSwitch, "the file is JSON"}}, quota_apply},
      {"quota delete", "<quota>", "delete a quota that no namespace has", {}, quota_delete},
      {"quota init", "[filename]", "write an example", {{"json", kSwitch, "as JSON"}}, quota_init},
      {"quota inspect", "<quota>", "print a quota and its usage as JSON", {kJson, kTemplate}, quota_inspect},
      {"quota status", "<quota>", "show limits and usage", {kJson, kTemplate}, quota_status},
  };
}

std::vector<Command> var_rows() {
  return {
      {"var", "", "variables: values that tasks read"},
      {"var get",
       "<path>",
       "show a variable",
       {kOut, kOutTemplate, {"item", kText, "only the value of this item"}, kUi},
       var_get},
      {"var init", "[filename]", "write an example", {kQuiet, {"out", kText, "hcl (default) or json"}}, var_init},
      {"var list",
       "[prefix]",
       "list variables, without their values",
       {kJson, kOutTemplate, {"out", kText, "go-template, json, table or terse"}, kFilter, kPerPage, kPageToken, kUi},
       var_list},
      {"var purge",
       "<path>",
       "delete a variable",
       {{"check-index", kText, "only if nobody changed it since"}},
       var_purge},
      {"var patch",
       "<path> [key=value...]",
       "change some items of a variable, and keep the others",
       {{"remove", kList, "an item to delete"}},
       var_patch},
      {"var put",
       "<path or @file> [key=value...]",
       "make a variable, or replace all its items",
       {kOut,
        kOutTemplate,
        kVerbose,
        {"in", kText, "what the file is: hcl or json (default)"},
        {"check-index", kText, "only if nobody changed it since"},
        {"force", kSwitch, "whoever changed it"},
        kUi},
       var_put},
  };
}

std::vector<Command> var_lock_rows() {
  return {
      {"var lock",
       "<path> <command...>",
       "run a command while holding a variable's lock",
       {kVerbose,
        {"ttl", kText, "how long the lock lasts unless renewed (15s)"},
        {"delay", kText, "how long nobody gets it after that (15s)"},
        {"shell", kSwitch, "run the command by a shell (true)"},
        {"early-return", kSwitch, "do nothing if somebody holds it"},
        {"max-retry", kText, "tries after errors (5)"},
        {"backoff", kText, "pause between tries (1s)"}},
       var_lock},
  };
}

}  // namespace

void add_tenancy_commands(std::vector<Command>& all) {
  add_rows(all, namespace_rows());
  add_rows(all, quota_rows());
  add_rows(all, var_rows());
  add_rows(all, var_lock_rows());
}

}  // namespace steppe::cli

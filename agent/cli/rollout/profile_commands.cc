// Has the commands `machine profile …`.
#include <algorithm>
#include <format>
#include <map>

#include "agent/cli/core/input_file.h"
#include "agent/cli/rollout/profile_view.h"
#include "agent/cli/rollout/rollout_commands.h"
#include "init/base/text.h"
#include "init/io/wait.h"
#include "init/machine/desktop_text.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kOneProfile = "This command takes one argument: <name>";
constexpr Duration kPatienceWithProfile = std::chrono::minutes(30);  // The agent that is asked may reboot too.

Detail profile_detail(const Flags& flags) { return flags.on("verbose") ? Detail::kAll : Detail::kShort; }
std::string profile_path(const std::string& name) { return "/v1/profile/" + http::percent_encode(name); }

bool needs_operator(const schema::ProfileStatus& status) {
  const schema::Profile& profile = status.profile();
  const bool failed =
      !profile.deleted() && !profile.versions().empty() && profile.versions().rbegin()->status() == "failed";
  return failed || status.counts().contains("blocked");
}

// Prints each step of a machine until none is left that can take one.
io::Task<int> follow_profile(Context& context, std::string name) {
  std::map<std::string, std::string> said;
  MonoTime answered = context.loop().now();
  while (true) {
    schema::ProfileStatus status;
    const Result<> got = co_await context.get_into(profile_path(name), {}, &status);
    if (got.ok()) answered = context.loop().now();
    else if (!may_pass(got.error()) || context.loop().now() - answered > kPatienceWithProfile)
      co_return fail(context, "following the profile", got.error());

    for (const schema::ProfileMachine& machine : status.machines()) {
      if (machine.state() != "updating" && !said.contains(machine.name())) continue;

      const std::string now = machine.reason().empty() ? machine.state() : machine.reason();
      if (std::exchange(said[machine.name()], now) != now)
        context.ui().line(printable(std::format("{}  {}: {}", date(context.now_ns()), machine.name(), now)));
    }

    if (got.ok() && !status.moving()) {
      context.ui().line("\n" + show_profile(status, context.now_ns(), Detail::kShort));
      co_return needs_operator(status) ? 2 : 0;
    }
    co_await context.await_news(std::chrono::seconds(1));
  }
}

io::Task<int> show_profile_change(Context& context, const Flags& flags, schema::ProfilePlanReply plan) {
  if (flags.on("json")) co_return print_json(context, plan);

  context.ui().line(show_profile_plan(plan, profile_detail(flags)));
  if (context.command().ends_with("plan")) co_return 0;

  context.ui().line("\nThe change is stored. The cluster carries it out, with or without this command.");
  if (flags.on("detach") || plan.machines().empty()) co_return 0;
  co_return co_await follow_profile(context, plan.name());
}

// Serves plan and apply.
io::Task<int> profile_submit(Context& context, const Flags& flags) {
  if (flags.words().size() != 1)
    co_return misused(context, "This command takes one argument, behind its flags: <path>");
  Result<std::string> text = read_source_file(flags.words()[0], Bytes::kib(256));
  if (!text.ok()) co_return fail(context, "reading the profile", text.error());

  schema::ProfileChangeRequest request;
  request.set_file(to_utf8(flags.words()[0]));
  request.set_text(machine::from_desktop_editor(*text));

  const bool plans = context.command().ends_with("plan");
  schema::ProfilePlanReply plan;
  const Result<> done = co_await context.put_into(plans ? "/v1/profiles/plan" : "/v1/profiles", {}, request, &plan);
  if (!done.ok()) co_return fail(context, plans ? "planning the profile" : "applying the profile", done.error());
  co_return co_await show_profile_change(context, flags, std::move(plan));
}

Result<http::Query> version_query(const Flags& flags) {
  const std::vector<std::string>& words = flags.words();
  if (words.empty() || words.size() > 2 || (words.size() == 2 && parse_int(words[1]).value_or(0) < 1))
    return Error(Code::kInvalid, "This command takes a name, and optionally a version's number: <name> [version]");

  http::Query query;
  if (words.size() == 2) query.add("version", words[1]);
  return query;
}

// Serves revert and delete.
io::Task<int> profile_withdraw(Context& context, const Flags& flags) {
  const bool deletes = context.command().ends_with("delete");
  if (deletes && flags.words().size() != 1) co_return misused(context, kOneProfile);
  const Result<http::Query> query = version_query(flags);
  if (!query.ok()) co_return misused(context, query.error().message());

  const std::string path = profile_path(flags.words()[0]) + (deletes ? "" : "/revert");
  const Result<http::Response> answer = co_await context.request(deletes ? "DELETE" : "PUT", path, *query);
  schema::ProfilePlanReply plan;
  const Result<> read = answer.ok() ? read_answer(answer->body, &plan) : Result<>(answer.error());
  if (!read.ok()) co_return fail(context, deletes ? "deleting the profile" : "reverting the profile", read.error());
  co_return co_await show_profile_change(context, flags, std::move(plan));
}

io::Task<int> profile_get(Context& context, const Flags& flags) {
  const Result<http::Query> query = version_query(flags);
  if (!query.ok()) co_return misused(context, query.error().message());

  schema::ProfileTextReply reply;
  const Result<> got = co_await context.get_into(profile_path(flags.words()[0]) + "/text", *query, &reply);
  if (!got.ok()) co_return fail(context, "querying the profile", got.error());
  context.ui().document(reply.text());
  co_return 0;
}

io::Task<int> profile_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  schema::ProfileListReply reply;
  const Result<> got = co_await context.get_into("/v1/profiles", {}, &reply, "Profiles");
  if (!got.ok()) co_return fail(context, "listing profiles", got.error());
  if (flags.on("json")) co_return print_json(context, reply, "profiles");
  context.ui().line(show_profiles(reply));
  co_return 0;
}

io::Task<int> profile_status(Context& context, const Flags& flags) {
  if (flags.words().empty() && !flags.on("monitor")) co_return co_await profile_list(context, flags);
  if (flags.words().size() != 1) co_return misused(context, kOneProfile);

  schema::ProfileStatus status;
  const Result<> got = co_await context.get_into(profile_path(flags.words()[0]), {}, &status);
  if (!got.ok()) co_return fail(context, "querying the profile", got.error());
  if (flags.on("json")) co_return print_json(context, status);
  if (flags.on("monitor")) co_return co_await follow_profile(context, flags.words()[0]);
  context.ui().line(show_profile(status, context.now_ns(), profile_detail(flags)));
  co_return 0;
}

}  // namespace

std::vector<Command> profile_commands() {
  const Spec json{"json", kSwitch, "print JSON"}, verbose{"verbose", kSwitch, "full ids, values and lists"};
  const std::vector<Spec> of_change{json, verbose, {"detach", kSwitch, "return at once"}};
  return {
      {"machine profile", "", "declare the settings, extensions and image of many machines"},
      {"machine profile apply", "<path>",
       "store a profile and follow its rollout: exits with 2 if it fails or is blocked", of_change, profile_submit},
      {"machine profile delete", "<name>", "remove a profile, and its settings from its machines", of_change,
       profile_withdraw},
      {"machine profile get", "<name> [version]", "print a profile without its secrets", {}, profile_get},
      {"machine profile list", "", "list profiles", {json}, profile_list},
      {"machine profile plan",
       "<path>",
       "show what a profile would change, and which machines would reboot",
       {json, verbose},
       profile_submit},
      {"machine profile revert", "<name> [version]", "apply an earlier version again, by default the previous one",
       of_change, profile_withdraw},
      {"machine profile status",
       "[name]",
       "show a profile's versions, and which machines are behind and why",
       {json, verbose, {"monitor", kSwitch, "follow it"}},
       profile_status},
  };
}

}  // namespace steppe::cli

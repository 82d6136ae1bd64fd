#include "agent/cli/declared/commands.h"

#include <algorithm>
#include <format>
#include <optional>

#include "agent/cli/core/consent.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/cli/declared/apply.h"
#include "agent/cli/declared/export.h"
#include "agent/cli/declared/git_commit.h"
#include "agent/cli/declared/plan_text.h"
#include "agent/cli/declared/saved_plan.h"
#include "agent/cli/declared_jobs/kinds.h"
#include "agent/cli/declared_kinds/kinds.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::cli {
namespace declared {
namespace {

constexpr std::string_view kOneFolder = "This command takes one argument: <folder>";
constexpr int kExitDrift = 2, kExitIncomplete = 2;

std::vector<Kind> all_kinds() {
  std::vector<Kind> kinds = cluster_kinds();
  kinds.push_back(grant_kind());
  kinds.push_back(job_kind());
  std::ranges::stable_sort(kinds, {}, &Kind::stage);
  return kinds;
}

// The part that `plan` and `apply` share.
struct Review {
  Session session;
  std::vector<Kind> kinds = all_kinds();
  Declarations declarations = {};
  Plan plan = {};
  Prerequisites missing = {};

  io::Task<Result<>> prepare(const Flags& flags, Pruning pruning) {
    session.options.set_retry(flags.on("retry"));
    session.options.set_adopt(flags.on("adopt"));
    STEPPE_CO_TRY(declarations, co_await read_declarations(session, kinds, flags.words()[0]));
    STEPPE_CO_TRY(plan, co_await make_plan(session, kinds, declarations, pruning));
    missing = prerequisites_of(session, plan);
    co_return Result<>();
  }

  // Prints the command's last lines, and returns `status`.
  int finish(int status) const {
    for (const std::string& reminder : session.reminders) session.context.ui().warn(reminder);
    return status;
  }

  Result<> check_applicable(const Flags& flags) const {
    if (!missing.rights.empty()) return {Code::kDenied, "The token lacks the rights above."};
    if (missing.change_lacks_secret) return {Code::kNotFound, "Store the missing variables first."};
    if (missing.task_lacks_variable && !flags.on("allow-missing-variables")) {
      return {Code::kNotFound,
              "Tasks would wait for the missing variables: store them first, or give -allow-missing-variables."};
    }
    if (!missing.obstacles.empty() && !flags.on("allow-missing-variables")) {
      return {Code::kInvalid,
              "Jobs that run would get versions that find no node: correct them, or give -allow-missing-variables."};
    }
    if (flags.on("adopt") && session.options.folder().empty())
      return {Code::kInvalid, "-adopt needs a name: add folder { name = \"NAME\" } to cluster.hcl."};
    return {};
  }
};

// Each error begins a line with its place, which is where editors look for it.
int refuse(Context& context, std::string_view headline, const Error& error) {
  context.ui().error(headline);
  return usage(context, error.message());
}

Result<SavedPlan> read_saved_plan(const std::string& path) {
  STEPPE_TRY(const std::string text, read_input_file(path, Bytes::mib(64), Input::kText));
  return SavedPlan::parse(text).wrap(path);
}

// Replaces only an earlier plan or an empty file.
Result<> write_saved_plan(const std::string& path, const std::string& text) {
  if (io::kind_of_path(path) != io::PathKind::kFile) return io::create_path(path, text);
  if (!read_saved_plan(path).ok() && !read_input_file(path, Bytes{1}, Input::kBytes).value_or("?").empty())
    return {Code::kExists, path + " exists and is no plan: name another file"};
  return io::overwrite_path(path, text);
}

io::Task<int> cluster_export(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, kOneFolder);
  if (flags.text("namespace", "*") != "*")
    co_return misused(context, "An export has all namespaces: leave out -namespace");

  const std::vector<Kind> kinds = all_kinds();
  const Result<bool> is_complete = co_await export_cluster(context, kinds, flags.words()[0], flags.list("public"));
  if (!is_complete.ok()) co_return fail(context, "exporting the cluster", is_complete.error());
  co_return *is_complete ? 0 : kExitIncomplete;
}

io::Task<int> cluster_plan(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, kOneFolder);
  const Pruning pruning = flags.on("prune") ? Pruning::kOn : Pruning::kOff;

  Review review{.session = {context}};
  Result<> prepared = co_await review.prepare(flags, pruning);
  if (prepared.ok()) prepared = co_await add_failures(review.session, review.plan);
  if (!prepared.ok()) co_return review.finish(refuse(context, "Error planning the folder:", prepared.error()));
  show_policy(context.ui(), review.plan);
  show_plan(context, review.plan, review.missing);
  if (const schema::Harms harms = review.plan.harms(); !harms.empty()) context.ui().line(describe_harms(harms));

  if (flags.given("out")) {
    const std::string text = SavedPlan::text_of(review.session, review.plan, pruning);
    const Result<> written = write_saved_plan(flags.text("out"), text);
    if (!written.ok()) co_return fail(context, "saving the plan", written.error());
  }
  co_return review.finish(review.plan.has_changes() || review.plan.failures() > 0 ? kExitDrift : 0);
}

io::Task<Result<>> review_for_apply(Review& review, const Flags& flags) {
  Pruning pruning = flags.on("prune") ? Pruning::kOn : Pruning::kOff;
  std::optional<SavedPlan> saved;
  if (flags.given("plan")) {
    STEPPE_CO_TRY(SavedPlan read, read_saved_plan(flags.text("plan")));
    if (flags.given("prune") && pruning != read.pruning())
      co_return Error(Code::kInvalid, "-prune differs from the saved plan: give it to `cluster plan`");
    pruning = read.pruning();
    saved = std::move(read);
  }

  review.session.options.set_records_outcomes(true);
  STEPPE_CO_TRY_VOID(co_await review.prepare(flags, pruning));
  show_plan(review.session.context, review.plan, review.missing);
  if (saved) STEPPE_CO_TRY_VOID(saved->covers(review.session, review.plan));
  STEPPE_CO_TRY_VOID(review.check_applicable(flags));
  co_return co_await agree_to(review.session.context, review.plan.harms());
}

io::Task<int> carry_out(Review& review, const Flags& flags, Duration timeout) {
  Context& context = review.session.context;
  if (review.plan.has_changes()) {
    std::string commit = co_await git_commit_of(context, flags.words()[0]);
    review.session.options.set_commit(std::move(commit));
  }

  const Result<> applied = co_await apply_plan(review.session, review.declarations, review.plan);
  if (!applied.ok())
    co_return refuse(context, "Error applying the folder. The next apply continues here:", applied.error());

  const std::optional<Duration> patience = flags.on("detach") ? std::nullopt : std::optional(timeout);
  const Result<> healthy = co_await await_health(review.session, review.plan, patience);
  const char* headline = review.plan.unseen_changes() > 0 ? "The folder is applied only in part:"
                                                          : "The folder is applied, but not healthy:";
  if (!healthy.ok()) co_return refuse(context, headline, healthy.error());

  const char* part = review.plan.unseen() > 0 ? "What this token sees of the folder" : "The folder";
  if (patience) context.ui().line(context.ui().green(std::format("{} is applied and healthy.", part)));
  co_return 0;
}

io::Task<int> cluster_apply(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, kOneFolder);
  const Result<Duration> timeout = parse_duration(flags.text("timeout", "15m"));
  if (!timeout.ok() || *timeout <= Duration::zero())
    co_return misused(context, "-timeout takes a positive duration, such as 90s or 1h");
  if (flags.given("timeout") && flags.on("detach"))
    co_return misused(context, "-timeout and -detach exclude each other");

  Review review{.session = {context}};
  const Result<> reviewed = co_await review_for_apply(review, flags);
  if (!reviewed.ok())
    co_return review.finish(refuse(context, "Error applying the folder. Nothing was changed:", reviewed.error()));

  const int status = co_await carry_out(review, flags, *timeout);
  co_return review.finish(status);
}

}  // namespace
}  // namespace declared

std::vector<Command> declared_commands() {
  const Spec prune{"prune", kSwitch, "also remove what this folder made and no longer declares"};
  const std::vector<Spec> plan{prune, {"out", kText, "save the plan to this file, for `cluster apply -plan`"}};
  const std::vector<Spec> apply{
      prune,
      {"plan", kText, "stop if an object has changed since this saved plan"},
      {"adopt", kSwitch, "count the declared objects that exist as made by this folder"},
      {"allow-missing-variables", kSwitch, "also submit jobs that would wait for a variable or a node"},
      {"retry", kSwitch, "submit failed and reverted versions again"},
      {"timeout", kText, "how long to wait for health (default 15m)"},
      {"detach", kSwitch, "do not wait for health"},
      kConsent};
  const Spec shown{"public", kList, "write the values of inputs that match NAME or JOB/NAME; takes *, may be repeated"};

  return {{"cluster apply", "<folder>", "make the cluster match a folder, and wait until it is healthy", apply,
           declared::cluster_apply},
          {"cluster export",
           "<folder>",
           "write the declarations of a Steppe or Nomad cluster as files",
           {shown},
           declared::cluster_export},
          {"cluster plan", "<folder>", "compare a folder with the cluster; exits with 2 for drift, 1 for an error",
           plan, declared::cluster_plan}};
}

}  // namespace steppe::cli

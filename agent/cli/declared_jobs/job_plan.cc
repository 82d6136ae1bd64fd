#include "agent/cli/declared_jobs/job_plan.h"

#include <algorithm>
#include <format>
#include <iterator>

#include "agent/cli/declared_base/difference.h"
#include "agent/cli/declared_base/servers.h"
#include "agent/cli/declared_jobs/job_difference.h"
#include "agent/cli/declared_jobs/projects.h"
#include "agent/cli/declared_jobs/secret_inputs.h"
#include "agent/cli/declared_jobs/submitted_inputs.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/equality.h"
#include "agent/model/group_data.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

template <class Range>
void append(std::vector<std::string>& lines, const Range& more) {
  lines.insert(lines.end(), more.begin(), more.end());
}

Secrecy secrecy_of(const DeclaredJob& declared, const schema::JobSubmission& former) {
  Secrecy secrecy{.texts = declared.text + declared.variables, .values = declared.secrets};
  if (declared.form == DeclaredJob::Form::kProject) {
    // The text that it was submitted with has the earlier values of .env.
    secrecy.has_secret_inputs = !declared.project.looked_up.empty();
    return secrecy;
  }

  schema::JobSubmission in_folder = former;
  in_folder.set_variables(declared.variables);
  in_folder.clear_variable_flags();
  const SubmittedInputs named_public = submitted_inputs(in_folder).value_or(SubmittedInputs());
  const Result<SubmittedInputs> read = submitted_inputs(former);
  const SubmittedInputs inputs = read.value_or(SubmittedInputs());

  secrecy.texts += former.source();
  for (const auto& [name, input] : inputs) {
    if (named_public.contains(name) && !declared.secrets.contains(name)) secrecy.texts += input.text;
    else secrecy.values["former " + name] = input.text;
  }
  secrecy.has_secret_inputs =
      !read.ok() || !secrecy.values.empty() || reads_files(former.source()) || !declared.included.empty();
  return secrecy;
}

Result<> describe_change(const DeclaredJob& declared, const schema::FolderVerdict& verdict, Change& change) {
  const schema::Job &before = verdict.before(), &after = verdict.after();
  if (verdict.has_before()) {
    STEPPE_TRY(const auto lines, job_difference(before, after, secrecy_of(declared, verdict.submission())));
    append(change.details, lines);
    append(change.details, verdict.details());
    if (change.details.empty()) change.details.emplace_back("~ the order of blocks or of a list");
  }

  if (!after.stop()) append(change.effects, effects_on_tasks(before.stop() ? schema::Job() : before, after));
  append(change.effects, verdict.effects());
  change.harms.insert(change.harms.end(), verdict.harms().begin(), verdict.harms().end());

  const std::string warnings = without_secrets(declared.warnings, declared.secrets);
  for (std::string_view line : split(warnings, '\n')) {
    if (line.starts_with("* ")) line.remove_prefix(2);
    if (!trim(line).empty() && !line.ends_with("warning(s):")) change.notes.emplace_back(line);
  }
  return {};
}

io::Task<Result<>> plan_project(Session& session, const DeclaredJob& declared, Change& change) {
  const LaunchPreview& preview = *declared.preview;
  for (const std::string& path : preview.changed_variables) {
    change.details.push_back("~ the variable " + path);
    change.failure.clear();
    if (change.action == Action::kNone) change.action = Action::kUpdate;
  }
  if (change.action == Action::kNone) co_return Result<>();

  append(change.notes, preview.notes);
  append(change.effects, preview.losses);
  change.harms.insert(change.harms.end(), preview.harms.begin(), preview.harms.end());
  if (awaits_its_needs(session, declared.job) || !change.lacks.empty()) co_return Result<>();
  co_return co_await check_project(session.context, declared);
}

// To the servers this is Nomad's `job stop`, which they never refuse.
schema::Harm loss_of_sticky_disk(const schema::Job& job, const schema::TaskGroup& group) {
  return schema::make_harm(
      schema::HarmKind::kDeleteData, std::format("{}/{}/{}", job.namespace_(), job.id(), group.name()),
      std::format("The job {} is pruned, and the sticky disk of its group {} is deleted when it is collected.",
                  job.id(), group.name()));
}

io::Task<Result<>> plan_stop(Context& context, Change& change) {
  const JobName name{change.live->name, change.live->space};
  STEPPE_CO_TRY(const std::optional<schema::Job> stored, co_await fetch_job(context, name));
  if (!stored || stored->stop()) {
    change.action = Action::kNone;
    co_return Result<>();
  }

  if (stored->has_periodic() || stored->has_parameterized_job()) change.effects = {"starts no more runs"};
  else change.effects = effects_on_tasks(*stored, {});

  std::set<std::string> data;
  for (const schema::TaskGroup& group : stored->task_groups()) {
    for (const model::GroupData& one : model::group_data(group)) {
      if (!one.writable || !model::is_lasting(*stored, group, one)) continue;

      if (one.kind == model::kStickyDisk) change.harms.push_back(loss_of_sticky_disk(*stored, group));
      else data.emplace(trim(one.kind + " " + one.name));
    }
  }
  if (!data.empty()) {
    change.effects.push_back(std::format("leaves its data behind: {}. A renamed project starts with empty volumes",
                                         join({data.begin(), data.end()}, ", ")));
  }
  co_return Result<>();
}

}  // namespace

io::Task<Result<>> declare_job(Session& session, const Object& wanted, schema::FolderObject& out) {
  DeclaredJob& declared = job_of(wanted);
  STEPPE_CO_TRY_VOID(co_await parse_with_secrets(session.context, declared));
  if (!declared.is_parsed) co_return Result<>();

  session.secret_inputs[key_of(out.key())] = declared.secrets;
  if (declared.form == DeclaredJob::Form::kProject) co_return co_await declare_project(session, declared, out);

  *out.mutable_job() = declared.job;
  out.set_starts_stopped(!declared.starts);
  out.set_varies(!declared.steady_digest.empty());
  (*out.mutable_inputs())["job"] =
      out.varies() ? declared.steady_digest : digest_of({{"", model::encoded(declared.job)}});
  for (const std::string& source : content_of(declared.job)) {
    const auto is_it = [&](const LocalArtifact& local) {
      return source.starts_with(local.seed ? local.seed->source() : local.source());
    };
    if (std::ranges::any_of(declared.artifacts, is_it)) out.add_brings(source);
  }
  co_return Result<>();
}

io::Task<Result<>> plan_job(Session& session, Change& change) {
  change.details.clear();
  if (change.action == Action::kRemove) co_return co_await plan_stop(session.context, change);

  const DeclaredJob& declared = job_of(*change.wanted);
  const schema::FolderVerdict& verdict = session.verdicts.at({"job", change.wanted->space, change.wanted->name});
  if (!declared.is_parsed) {
    change.action = change.live == nullptr ? Action::kCreate : Action::kUpdate;
    change.notes.emplace_back("it can be checked only when its secret inputs are stored");
    co_return Result<>();
  }
  if (verdict.reason().starts_with("No path to region"))
    co_return Error(Code::kInvalid,
                    std::format("this is not the region \"{}\": remove that key", declared.job.region()));
  if (verdict.state() == "refused") co_return Error(Code::kInvalid, verdict.reason());

  change.kept_secrets = change.wanted->secrets;
  change.action = !verdict.has_after() ? Action::kNone : verdict.has_before() ? Action::kUpdate : Action::kCreate;
  if (verdict.state() == "failed") change.failure = verdict.reason();
  if (change.action != Action::kNone) STEPPE_CO_TRY_VOID(describe_change(declared, verdict, change));

  append(change.notes, verdict.notes());
  if (verdict.after().stop()) {
    const CommandLine start = CommandLine("job start").in(declared.name.space).operand(declared.name.id);
    change.notes.push_back("it has start = false, and is stopped until " + start.quoted(session.context.program()));
  }
  if (!declared.preview) co_return Result<>();

  const Result<> planned = co_await plan_project(session, declared, change);
  if (planned.ok()) co_return planned;
  co_return Error(planned.error().code(), without_secrets(planned.error().message(), declared.secrets));
}

}  // namespace steppe::cli::declared

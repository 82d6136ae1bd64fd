#include "agent/cli/declared_jobs/job_export.h"

#include <algorithm>
#include <deque>
#include <format>
#include <set>

#include "agent/cli/declared_blocks/block_writer.h"
#include "agent/cli/declared_blocks/cluster_blocks.h"
#include "agent/cli/declared_jobs/export_comparison.h"
#include "agent/cli/declared_jobs/job_files.h"
#include "agent/cli/declared_jobs/projects.h"
#include "agent/cli/declared_jobs/secret_inputs.h"
#include "agent/cli/declared_jobs/submitted_inputs.h"
#include "agent/cli/ingress/deployed_ingress.h"
#include "agent/compose/changes/written_job.h"
#include "agent/compose/interpolation.h"
#include "agent/ingress/ingress_job.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/connect.h"
#include "agent/model/group_data.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/codec.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

// Returns "" if the job can run beside its original.
std::string why_it_arrives_stopped(const schema::Job& job) {
  if (job.has_periodic()) return "it has a period";
  if (job.type().ends_with("batch") && !job.has_parameterized_job()) return "it would run a second time";

  for (const schema::TaskGroup& group : job.task_groups()) {
    const auto is_data = [&](const model::GroupData& data) {
      return model::is_lasting(job, group, data) && (data.writable || data.kind != model::kHostPath);
    };
    if (!group.volumes().empty() || std::ranges::any_of(model::group_data(group), is_data)) return "it has data";
  }
  return "";
}

bool is_compose_project(const Session& session, const schema::Job& job) {
  return !session.is_nomad && job.meta().contains(job_settings::kCompose.key);
}

// The inputs that the owner has named. All others are secret.
class PublicInputs {
 public:
  explicit PublicInputs(std::vector<std::string> patterns) : patterns_(std::move(patterns)) {}

  bool has(const schema::Job& job, const std::string& name) {
    bool is_public = false;
    for (const std::string& pattern : patterns_) {
      if (!glob_match(pattern, pattern.contains('/') ? job.id() + "/" + name : name)) continue;
      is_public = true;
      used_.insert(pattern);
    }
    return is_public;
  }

  // Also what has no name: the content of file(), and the values of .env in a project's job.
  bool has_all_of(const schema::Job& job) { return has(job, "*"); }

  std::vector<std::string> unused() const {
    std::vector<std::string> patterns = patterns_;
    std::erase_if(patterns, [&](const std::string& pattern) { return used_.contains(pattern); });
    return patterns;
  }

 private:
  std::vector<std::string> patterns_;
  std::set<std::string> used_;
};

class JobExport {
 public:
  JobExport(Session& session, const schema::Job& stored, PublicInputs& public_inputs, ExportComparison& comparison,
            Export& out)
      : session_(session),
        context_(session.context),
        stored_(stored),
        public_(public_inputs),
        comparison_(comparison),
        out_(out),
        what_(describe({"job", stored.namespace_(), stored.id()})),
        stem_((stored.namespace_() == "default" ? "" : file_name_of(stored.namespace_()) + "/") +
              file_name_of(stored.id())) {}

  io::Task<Result<>> run() {
    if (const Result<> runs = session_.is_nomad ? check_for_steppe(stored_) : Result<>(); !runs.ok()) {
      leave_out("which Steppe cannot run: " + runs.error().message());
      co_return Result<>();
    }

    const bool is_project = is_compose_project(session_, stored_);
    bool is_written = false;
    if (is_project && !stored_.stop()) {
      STEPPE_CO_TRY(is_written, co_await write_project());
    }
    if (is_project && !is_written && !public_.has_all_of(stored_)) {
      out_.lacks_job = true;
      out_.left_out.push_back(
          std::format("The {}, a project that is stopped or has local files or flags: copy its folder to compose/{}. "
                      "{} writes it as a plain job, with any values of .env in that.",
                      what_, stem_, flag_for_all()));
      co_return Result<>();
    }
    if (!is_written) {
      STEPPE_CO_TRY(const bool has_file, co_await write_job());
      if (!has_file) co_return Result<>();
    }

    if (is_project && !is_written) {
      out_.left_out.push_back(
          std::format("The Compose file and local files of the {0}, which is written as a plain "
                      "job. To declare the project, replace jobs/{1}.* by its folder as compose/{1}.",
                      what_, stem_));
    }
    if (const std::vector<std::string> content = content_of(stored_); !content.empty())
      out_.left_out.push_back(std::format("The uploads and pushed images of the {}: {}.", what_, join(content, ", ")));

    write_block();
    co_return Result<>();
  }

 private:
  void leave_out(const std::string& why) {
    out_.is_incomplete = true;
    out_.left_out.push_back(std::format("The {}, {}", what_, why));
  }

  std::string flag_for_all() const { return std::format("-public '{}/*'", stored_.id()); }

  DeclaredJob draft(DeclaredJob::Form form, std::string path, std::string text) const {
    return {.form = form,
            .name = {stored_.id(), stored_.namespace_()},
            .space_is_fixed = true,
            .path = std::move(path),
            .text = std::move(text)};
  }

  // A folder has declared these as secret, which no pattern of -public overrides.
  io::Task<Result<Inputs>> marked_inputs() {
    return read_items(context_, "/v1/var/" + inputs_path(stored_.id()), stored_.namespace_());
  }

  io::Task<Result<bool>> write_project() {
    DeclaredJob declared = draft(DeclaredJob::Form::kProject, std::format("compose/{}/compose.yaml", stem_), "");
    STEPPE_CO_TRY(const ProjectSource source, co_await fetch_project_source(context_, declared.name));
    declared.text = source.text;
    declared.secrets = source.env;
    if (std::ranges::any_of(content_of(stored_), content::is_artifact_source)) co_return false;
    if (!parse_job(context_, declared).ok() || declared.name.id != stored_.id()) co_return false;

    const Result<LaunchPreview> preview = co_await preview_project(context_, declared);
    if (!preview.ok() || !preview->changed_variables.empty()) co_return false;
    STEPPE_CO_TRY(const bool is_same, co_await comparison_.gives_stored_job(preview->job, stored_, out_.notes));
    if (!is_same) co_return false;

    STEPPE_CO_TRY(const Inputs marked, co_await marked_inputs());
    for (const auto& [name, value] : source.env) {
      if (marked.contains(name) || !public_.has(stored_, name)) continue;
      out_.files[std::format("compose/{}/.env", stem_)] += compose::env_line(name, value);
      declared.secrets.erase(name);
    }
    write_text(declared);
    co_return true;
  }

  // Nomad has no text for a version that a stop or a scaling has made.
  io::Task<Result<schema::JobSubmission>> find_text() {
    STEPPE_CO_TRY(schema::JobSubmission text, co_await fetch_submission(context_, stored_));
    if (!text.source().empty() || stored_.version() == 0) co_return text;

    schema::JobVersionsReply history;
    const std::string route = job_route(stored_.id()) + "/versions";
    STEPPE_CO_TRY_VOID(co_await context_.get_into(route, in_space(stored_.namespace_()), &history));
    for (const schema::Job& version : history.versions()) {
      STEPPE_CO_TRY(schema::JobSubmission earlier, co_await fetch_submission(context_, version));
      if (!earlier.source().empty()) co_return earlier;
    }
    co_return text;
  }

  io::Task<Result<bool>> write_job() {
    STEPPE_CO_TRY(const schema::JobSubmission text, co_await find_text());
    const bool is_json = text.format() == "json";
    DeclaredJob declared = draft(is_json ? DeclaredJob::Form::kJson : DeclaredJob::Form::kHcl,
                                 std::format("jobs/{}.nomad.{}", stem_, is_json ? "json" : "hcl"), text.source());

    Inputs marked;
    if (!session_.is_nomad && !is_compose_project(session_, stored_)) {
      STEPPE_CO_TRY(marked, co_await marked_inputs());
    }
    if (text.source().empty()) declared.secrets = marked;

    const Result<SubmittedInputs> read = submitted_inputs(text);
    const SubmittedInputs inputs = read.value_or(SubmittedInputs());
    for (const auto& [name, input] : inputs) {
      if (marked.contains(name) || !public_.has(stored_, name)) declared.secrets[name] = input.text;
      else declared.variables += std::format("{} = {}\n", name, input.expression);
    }

    const bool parses = parse_job(context_, declared).ok() && declared.name.id == stored_.id();
    bool is_complete = false;
    if (parses) {
      STEPPE_CO_TRY(is_complete, co_await comparison_.gives_stored_job(declared.job, stored_, out_.notes));
    }
    const bool has_secret_files = !is_json && reads_files(declared.text) && !public_.has_all_of(stored_);
    if (!is_complete && read.ok() && declared.secrets.empty() && !has_secret_files) {
      write_json(declared);
      co_return true;
    }
    if (parses && !is_complete && declared.steady_digest.empty()) {
      leave_out(std::format("which was changed after its text was submitted. Its JSON has its inputs, and needs {}.",
                            flag_for_all()));
      co_return false;
    }

    write_text(declared);
    if (!is_complete || !read.ok()) {
      out_.left_out.push_back(
          std::format("What {} needs to give the {} as it runs, such as local files or later "
                      "edits. Add that before you apply. Its JSON has its inputs and files, and needs {}.",
                      declared.path, what_, flag_for_all()));
    }
    co_return true;
  }

  void write_text(const DeclaredJob& declared) {
    out_.files[declared.path] = declared.text;
    if (!declared.variables.empty()) out_.files[std::format("jobs/{}.vars.hcl", stem_)] = declared.variables;
    for (const auto& [name, value] : declared.secrets) secret_inputs_.push_back(name);
  }

  void write_json(const DeclaredJob& declared) {
    schema::Job job = compose::without_server_fields(stored_);
    model::remove_sidecars(&job);
    const std::string text = schema::write_json(job, {.style = json::Style::kPretty});
    out_.files[std::format("jobs/{}.nomad.json", stem_)] = text + "\n";
    if (declared.text.empty() || stored_.meta().contains(job_settings::kCompose.key)) return;

    const std::string path = std::format("jobs/{}.submitted.txt", stem_);
    out_.files[path] = declared.text;
    out_.notes.push_back(
        std::format("The {} is written as JSON, with the content of any file() in it: its text, in {}, "
                    "needs local files or gives another job.",
                    what_, path));
  }

  void write_block() {
    std::string why_stopped = session_.is_nomad ? why_it_arrives_stopped(stored_) : "";
    if (stored_.stop()) why_stopped = "it is stopped here";
    if (why_stopped.empty() && secret_inputs_.empty()) return;

    Json block = json_with("JobID", json_text(stored_.id()));
    slot(block, "Namespace") = json_text(stored_.namespace_());
    slot(block, "Start").set_boolean(why_stopped.empty());
    slot(block, "SecretInputs") = json_texts(secret_inputs_);
    out_.blocks.push_back(block_text(cluster_block("job"), block));

    if (!why_stopped.empty()) {
      out_.notes.push_back(
          std::format("The {} arrives stopped, since {}. {} starts it.", what_, why_stopped,
                      CommandLine("job start").in(stored_.namespace_()).operand(stored_.id()).quoted()));
    }
    if (!secret_inputs_.empty()) {
      out_.left_out.push_back(
          std::format("The values of {} for the {}. They are read from the variable {}, unless -public names them.",
                      join(secret_inputs_, ", "), what_, inputs_path(stored_.id())));
    }
  }

  Session& session_;
  Context& context_;
  const schema::Job& stored_;
  PublicInputs& public_;
  ExportComparison& comparison_;
  Export& out_;
  const std::string what_;
  const std::string stem_;

  std::vector<std::string> secret_inputs_;
};

// One job's share of the export.
struct Part {
  JobName name;
  std::optional<schema::Job> stored = {};  // none: it is left out in silence
  Export out = {};
};

io::Task<Result<>> fetch_part(Session& session, Part& part) {
  if (!session.is_nomad && part.name.space == ingress::kNamespace && part.name.id == ingress::kJob) {
    STEPPE_CO_TRY(const DeployedIngress found, co_await find_ingress(session.context));
    if (found.is_shipped) co_return Result<>();
  }
  STEPPE_CO_TRY(part.stored, co_await fetch_job(session.context, part.name));
  co_return Result<>();
}

io::Task<Result<>> write_part(Session& session, PublicInputs& public_inputs, ExportComparison& comparison, Part& part) {
  JobExport one(session, *part.stored, public_inputs, comparison, part.out);
  co_return (co_await one.run()).wrap(describe({"job", part.name.space, part.name.id}));
}

void add_part(Export part, Export& out) {
  out.files.merge(part.files);
  std::ranges::move(part.blocks, std::back_inserter(out.blocks));
  std::ranges::move(part.left_out, std::back_inserter(out.left_out));
  std::ranges::move(part.notes, std::back_inserter(out.notes));
  out.lacks_job = out.lacks_job || part.lacks_job;
  out.is_incomplete = out.is_incomplete || part.is_incomplete;
}

}  // namespace

io::Task<Result<>> export_jobs(Session& session, const Objects& jobs, Export& out) {
  if (!jobs.empty()) out.notes.emplace_back("Jobs' texts are verbatim, with any password that was written into them.");

  io::Loop& loop = session.context.loop();
  std::deque<Part> parts;
  std::vector<io::Task<Result<>>> fetches, writes;
  fetches.reserve(jobs.size());
  for (const Object& job : jobs)
    fetches.push_back(fetch_part(session, parts.emplace_back(JobName{job.name, job.space})));
  STEPPE_CO_TRY_VOID(co_await run_together(loop, std::move(fetches), kReadersTogether));

  // A project's commands change the context's namespace, so each is written alone. Nomad plans each job by a request.
  PublicInputs public_inputs(session.public_inputs);
  ExportComparison comparison(session);
  for (Part& part : parts) {
    if (!part.stored) continue;
    if (!is_compose_project(session, *part.stored))
      writes.push_back(write_part(session, public_inputs, comparison, part));
    else STEPPE_CO_TRY_VOID(co_await write_part(session, public_inputs, comparison, part));
  }
  constexpr size_t kAtOnceForNomad = 8;
  STEPPE_CO_TRY_VOID(
      co_await run_together(loop, std::move(writes), session.is_nomad ? kAtOnceForNomad : kReadersTogether));
  for (Part& part : parts) add_part(std::move(part.out), out);

  for (const std::string& pattern : public_inputs.unused())
    out.notes.push_back(std::format("-public {} matches no input that may be written.", pattern));
  co_return Result<>();
}

}  // namespace steppe::cli::declared

#include "agent/cli/declared_jobs/job_files.h"

#include <algorithm>
#include <filesystem>
#include <format>
#include <memory>

#include "agent/cli/declared_base/difference.h"
#include "agent/cli/declared_jobs/projects.h"
#include "agent/cli/declared_jobs/secret_inputs.h"
#include "agent/cli/declared_kinds/kinds.h"
#include "agent/cli/job/job_file.h"
#include "agent/cli/job/job_ports.h"
#include "agent/model/equality.h"
#include "agent/schema/codec.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"
#include "init/hcl/parser.h"
#include "init/json/reader.h"

namespace steppe::cli::declared {
namespace {

namespace fs = std::filesystem;
using Form = DeclaredJob::Form;

// The folder takes the place of the working directory.
class FolderReader final : public jobspec::FileReader {
 public:
  FolderReader(const Environment& environment, fs::path root)
      : disk_(make_path_reader(environment)), root_(std::move(root)) {}

  Result<std::string> read(const std::string& path) override {
    STEPPE_TRY(std::string content, disk_->read(root_ / path));
    digests[(root_ / path).lexically_normal()] = digest_of({{"", content}});
    return content;
  }
  Result<bool> exists(const std::string& path) override { return disk_->exists(root_ / path); }
  Result<std::vector<std::string>> list(const std::string& path) override { return disk_->list(root_ / path); }
  Result<std::string> working_directory() override { return root_.string(); }
  Result<std::string> home_directory() override { return disk_->home_directory(); }
  void note_ambiguity(const std::string& warning) override { warnings += "\n" + warning; }

  std::map<std::string, std::string> digests;
  std::string warnings;

 private:
  const std::unique_ptr<jobspec::FileReader> disk_;
  const fs::path root_;
};

// Without its endings: "jobs/web" of "jobs/web.nomad.hcl".
std::string stem_of(std::string path) {
  for (const std::string_view ending : {".hcl", ".json", ".job", ".nomad"}) {
    if (path.ends_with(ending)) path.resize(path.size() - ending.size());
  }
  return path;
}

// Replaces them by spaces, so that errors keep their lines.
std::string without_null_members(const std::string& text) {
  constexpr std::string_view kWhite = " \t\r\n";
  std::string out = text;
  json::Reader reader(text);
  size_t key_start = 0;
  for (json::Kind last = json::Kind::kNull; last != json::Kind::kEnd;) {
    const json::Kind kind = reader.next();
    if (kind == json::Kind::kError) return text;
    if (kind == json::Kind::kKey) key_start = reader.token_offset();

    if (kind == json::Kind::kNull && last == json::Kind::kKey) {
      for (size_t i = key_start; i < reader.offset(); ++i) out[i] = out[i] == '\n' ? '\n' : ' ';
      size_t comma = out.find_first_not_of(kWhite, reader.offset());
      if (comma == std::string::npos || out[comma] != ',') comma = out.find_last_not_of(kWhite, key_start);
      if (out[comma] == ',') out[comma] = ' ';
    }
    last = kind;
  }
  return out;
}

// A misspelt key would silently be no part of the job. `job inspect` prints Nomad's retired keys, as null.
Result<schema::Job> parse_strict_json(const std::string& written) {
  const std::string text = without_null_members(written);
  const schema::ReadOptions strict{.unknown_keys = schema::UnknownKeys::kReject};
  schema::JobRegisterRequest wrapped;
  (void)schema::read_json(text, &wrapped);
  const bool is_wrapped = wrapped.has_job();

  if (is_wrapped) STEPPE_TRY_VOID(schema::read_json(text, &wrapped, strict));
  else STEPPE_TRY_VOID(schema::read_json(text, wrapped.mutable_job(), strict));

  // In a driver's config, null is a value.
  if (is_wrapped) STEPPE_TRY_VOID(schema::read_json(written, &wrapped));
  else STEPPE_TRY_VOID(schema::read_json(written, wrapped.mutable_job()));
  return wrapped.job();
}

Result<schema::Job> parse_text(const DeclaredJob& declared, Rng& rng, FolderReader& reader) {
  if (declared.form == Form::kJson) return parse_strict_json(declared.text).wrap(declared.path);

  jobspec::ParseOptions options{.rng = &rng};
  for (const auto& [name, value] : declared.secrets) options.var_flags.push_back(std::format("{}={}", name, value));
  options.var_files.push_back({stem_of(declared.path) + ".vars.hcl", declared.variables});
  if (!declared.root.empty()) options.files = &reader;
  options.base_directory = (fs::path(declared.root) / declared.path).parent_path();

  jobspec::Findings findings;
  STEPPE_TRY(schema::Job job, jobspec::parse(declared.path, declared.text, options, &findings));
  reader.warnings += "\n" + findings.warnings;
  STEPPE_TRY_VOID(check_listed_ports(job, {declared.path, declared.text}));
  return job;
}

Result<> parse_job_text(Context& context, DeclaredJob& declared) {
  FolderReader reader(context.environment(), declared.root);
  SeededRng fixed(0);
  Result<schema::Job> job = parse_text(declared, fixed, reader);
  declared.included = reader.digests;
  declared.warnings = trim(reader.warnings);

  // A function such as uuidv4() has drawn from it. The fixed values tell whether anything else has changed.
  if (job.ok() && fixed.next() != SeededRng(0).next()) {
    declared.steady_digest = digest_of({{"", model::encoded(*job)}});
    job = parse_text(declared, context.rng(), reader);
  }
  STEPPE_TRY(declared.job, std::move(job));
  if (declared.root.empty()) return {};

  const std::string file = fs::path(declared.root) / declared.path;
  STEPPE_TRY(declared.artifacts,
             read_local_artifacts(context.environment(), declared.options, file, declared.job).wrap(declared.path));
  return {};
}

Result<> check_syntax(const hcl::Source& source) {
  hcl::Diagnostics diagnostics;
  hcl::parse_body(source, diagnostics);
  if (diagnostics.has_errors()) return diagnostics.to_error();
  return {};
}

// Returns null for a path that is neither a job's below jobs/ nor compose/[NAMESPACE/]NAME/FILE.
std::shared_ptr<DeclaredJob> job_at(const std::string& path, const std::set<std::string>& namespaces) {
  std::vector<std::string_view> parts = split(path, '/');
  auto declared = std::make_shared<DeclaredJob>();
  declared->path = path;

  if (parts.front() == "compose" && is_compose_file(parts.back()) && (parts.size() == 3 || parts.size() == 4)) {
    declared->form = Form::kProject;
    parts.pop_back();
  } else if (parts.front() == "jobs" && parts.size() > 1 && !path.ends_with(".vars.hcl")) {
    declared->form = path.ends_with(".json") ? Form::kJson : Form::kHcl;
  } else {
    return nullptr;
  }

  const std::string directory = name_of_file(parts[1]);
  declared->space_is_fixed = parts.size() > 2 && (declared->form == Form::kProject || namespaces.contains(directory));
  declared->name = {name_of_file(stem_of(std::string(parts.back()))), declared->space_is_fixed ? directory : "default"};
  return declared;
}

// A Folder lists no other file of a project that has its Compose file.
bool is_left_of_project(const std::string& path) {
  const bool is_in_project = std::ranges::count(path, '/') > 1 && !path.ends_with(".md");
  return path.starts_with("compose/") && (is_in_project || is_compose_file(path.substr(path.rfind('/') + 1)));
}

class JobFolder {
 public:
  JobFolder(Context& context, Folder& folder) : context_(context), folder_(folder) {}

  Result<Objects> read() {
    std::error_code failed;
    root_ = fs::canonical(folder_.full_path("."), failed);
    if (failed) return Error::from_errno(failed.value(), folder_.full_path("."));
    STEPPE_TRY_VOID(read_blocks_of_jobs());

    Objects objects;
    std::vector<std::string> errors;
    for (const std::string& path : folder_.files()) {
      const std::shared_ptr<DeclaredJob> declared = job_at(path, folder_.namespaces());
      if (declared == nullptr && is_left_of_project(path))
        errors.push_back(printable(path) +
                         ": its folder is no project, which is compose/[NAMESPACE/]NAME/compose.yaml");
      if (declared == nullptr) continue;

      const Result<> loaded = load(*declared);
      if (loaded.ok()) objects.push_back(object_of(declared));
      else errors.emplace_back(trim(loaded.error().message()));
    }

    for (const std::string& path : folder_.below("jobs", ".vars.hcl")) {
      if (!var_files_.contains(path)) context_.ui().warn(printable(path) + " is not read: no job's file has its name.");
    }
    for (const auto& [place, block] : blocks_) {
      const Key key = key_in(block);
      const std::string stem = (key.space == "default" ? "" : key.space + "/") + place.name;
      errors.push_back(
          std::format("{0}: the {1} has no file jobs/{2}.nomad.hcl or compose/{2}/compose.yaml: give its "
                      "file that path, or remove this block",
                      block.origin, describe(key), stem));
    }
    if (!errors.empty()) return {Code::kInvalid, join(errors, "\n")};
    return objects;
  }

 private:
  static Key key_in(const Block& block) {
    return {"job", at(block.value, "Namespace").text(), at(block.value, "JobID").text()};
  }

  Result<> read_blocks_of_jobs() {
    STEPPE_TRY(const std::vector<Block> blocks, blocks_in(folder_, "job"));
    for (const Block& block : blocks) {
      const Key key = key_in(block);
      if (!blocks_.emplace(Key{"job", key.space, file_name_of(key.name)}, block).second)
        return {Code::kInvalid, std::format("{}: the {} has two blocks: keep one", block.origin, describe(key))};
    }
    return {};
  }

  static Result<> take_block(const Block& block, DeclaredJob& declared) {
    declared.name.id = key_in(block).name;
    declared.starts = at(block.value, "Start").boolean();
    declared.secret_inputs = texts_at(block.value, "SecretInputs");
    if (declared.form == Form::kProject && !declared.starts)
      return {Code::kInvalid, "a Compose project always starts: remove start = false"};
    if (declared.form == Form::kJson && !declared.secret_inputs.empty())
      return {Code::kInvalid, "a job in JSON has no inputs: remove secret_inputs"};

    const std::vector<Spec> specs = declared.form == Form::kProject ? project_options() : std::vector{kUploadOutside};
    STEPPE_TRY(declared.options, Flags::parse(specs, texts_at(block.value, "Options")).wrap("options"));
    if (!declared.options.words().empty()) return {Code::kInvalid, "write each of the options as -NAME or -NAME=VALUE"};
    return {};
  }

  Result<> load(DeclaredJob& declared) {
    const auto block = blocks_.extract({"job", declared.name.space, file_name_of(declared.name.id)});
    if (block) STEPPE_TRY_VOID(take_block(block.mapped(), declared).wrap(block.mapped().origin));

    declared.root = root_;
    STEPPE_TRY(declared.text, folder_.read(declared.path));
    if (const std::string path = stem_of(declared.path) + ".vars.hcl";
        declared.form == Form::kHcl && folder_.has(path)) {
      STEPPE_TRY(declared.variables, folder_.read(*var_files_.insert(path).first));
    }
    if (declared.secret_inputs.empty()) return parse_job(context_, declared);

    // A trial finds the files that the job reads. A type or a validation may refuse its values.
    for (const std::string& name : declared.secret_inputs) declared.secrets[name] = "1";
    (void)parse_job(context_, declared);
    declared.secrets.clear();
    declared.is_parsed = false;
    return declared.form == Form::kHcl ? check_syntax({declared.path, declared.text}) : Result<>();
  }

  Object object_of(const std::shared_ptr<DeclaredJob>& declared) {
    Object object{.space = declared->name.space, .name = declared->name.id, .data = declared, .origin = declared->path};
    object.fields = {{"text", digest_of({{declared->text, declared->variables}})}};
    if (!declared->starts) object.fields["start"] = "false";

    for (const auto& [path, digest] : declared->included) {
      object.fields["file " + fs::path(path).lexically_relative(root_).string()] = digest;
    }
    for (const LocalArtifact& artifact : declared->artifacts) {
      object.fields["upload " + artifact.written] = artifact.seed ? artifact.seed->source() : artifact.blob.digest;
    }

    const schema::Job& job = declared->job;
    for (const std::string& name : declared->secret_inputs)
      object.secrets.push_back({object.space, inputs_path(object.name), name});
    if (declared->is_parsed) object.needs = needs_of_job(job);
    std::erase_if(object.needs, [](const Key& need) { return need.name == "default" || need.name == "all"; });
    if (declared->form == Form::kProject) object.sort = kProjectSort;
    return object;
  }

  Context& context_;
  Folder& folder_;
  fs::path root_;
  std::map<Key, Block> blocks_;  // that no file has taken yet, by their files' names
  std::set<std::string> var_files_;  // that were read
};

}  // namespace

Result<Objects> read_jobs(Context& context, Folder& folder) { return JobFolder(context, folder).read(); }

Result<> parse_job(Context& context, DeclaredJob& declared) {
  STEPPE_TRY_VOID(declared.form == Form::kProject ? parse_project(context.environment(), declared)
                                                  : parse_job_text(context, declared));
  const auto refuse = [&](std::string_view why) { return Error(Code::kInvalid, std::string(why)).wrap(declared.path); };

  schema::Job& job = declared.job;
  if (job.id().empty()) return refuse("the job has no ID");
  if (job.stop()) return refuse("remove \"Stop\": true, and write start = false in the job's block in cluster.hcl");
  if (job.namespace_().empty() && !declared.space_is_fixed && std::ranges::count(declared.path, '/') > 1 &&
      declared.form != Form::kProject) {
    declared.warnings +=
        std::format("\nno namespace is named {}, so the job is in default", split(declared.path, '/')[1]);
  }
  if (job.namespace_().empty()) job.set_namespace_(declared.name.space);
  if (declared.space_is_fixed && job.namespace_() != declared.name.space)
    return refuse(
        std::format("the job's namespace is \"{}\": move it to the directory of that name", job.namespace_()));

  const bool is_renamed = job.id() != declared.name.id || job.namespace_() != declared.name.space;
  if (is_renamed && !declared.secret_inputs.empty())
    return refuse("the path of a job with secret_inputs must have the job's namespace and name");

  declared.name = {job.id(), job.namespace_()};
  declared.is_parsed = true;
  return {};
}

schema::JobSubmission submission_of(const DeclaredJob& declared) {
  schema::JobSubmission submission;
  submission.set_source(declared.text);
  submission.set_format(declared.form == Form::kJson ? "json" : "hcl2");
  submission.set_variables(declared.variables);
  submission.mutable_variable_flags()->insert(declared.secrets.begin(), declared.secrets.end());
  return submission;
}

}  // namespace steppe::cli::declared

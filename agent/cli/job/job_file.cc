#include "agent/cli/job/job_file.h"

#include <format>
#include <set>

#include "agent/cli/content/local_artifacts.h"
#include "agent/cli/core/input_file.h"
#include "agent/cli/job/job_ports.h"
#include "agent/jobspec/parse.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/path_file.h"

namespace steppe::cli {

namespace {

constexpr Bytes kLongestJobFile = Bytes::mib(1);
constexpr Bytes kLongestIncludedFile = Bytes::mib(16);

// What file() and its like see: this machine's files, by path.
class PathReader final : public jobspec::FileReader {
 public:
  explicit PathReader(const Environment& environment) : environment_(environment) {}
  Result<std::string> read(const std::string& path) override { return read_input_file(path, kLongestIncludedFile, Input::kBytes); }
  Result<bool> exists(const std::string& path) override { return io::kind_of_path(path) == io::PathKind::kFile; }
  Result<std::vector<std::string>> list(const std::string& directory) override {
    std::vector<std::string> found;
    STEPPE_TRY_VOID(walk(directory, "", 0, found));
    return found;
  }
  Result<std::string> working_directory() override { return io::working_directory(); }
  Result<std::string> home_directory() override {
    const auto home = environment_.find("HOME");
    if (home == environment_.end()) return Error(Code::kNotFound, "HOME is not set");
    return home->second;
  }
  void note_ambiguity(const std::string& warning) override { warnings.insert(warning); }

  std::set<std::string> warnings;

 private:
  static constexpr int kDeepest = 32;
  static constexpr size_t kMost = 10'000;

  static Result<> walk(const std::string& directory, const std::string& prefix, int depth, std::vector<std::string>& found) {
    if (depth > kDeepest || found.size() > kMost) return Error(Code::kExhausted, std::format("{}: too many files", directory));
    STEPPE_TRY(const std::vector<std::string> names, io::list_path(directory));
    for (const std::string& name : names) {
      const std::string path = directory + "/" + name;
      const io::PathKind kind = io::kind_of_path(path);
      if (kind == io::PathKind::kFile) found.push_back(prefix + name);
      if (kind == io::PathKind::kDirectory) STEPPE_TRY_VOID(walk(path, prefix + name + "/", depth + 1, found));
    }
    return {};
  }

  const Environment& environment_;
};

std::string directory_of(const std::string& path) {
  const size_t slash = path.rfind('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

// "Job" may stand inside {"Job": {...}}, as the API sends it.
Result<> read_json_job(const std::string& text, schema::Job* job) {
  schema::JobRegisterRequest wrapped;
  Result<> outer = schema::read_json(text, &wrapped);
  if (outer.ok() && wrapped.has_job()) {
    *job = std::move(*wrapped.mutable_job());
    return {};
  }
  STEPPE_TRY_VOID(schema::read_json(text, job));
  // Nothing of a job at the top: the fault is inside "Job".
  return job->id().empty() ? outer : Result<>();
}

}  // namespace

std::unique_ptr<jobspec::FileReader> make_path_reader(const Environment& environment) {
  return std::make_unique<PathReader>(environment);
}

std::vector<Flags::Spec> job_file_flags() {
  return {{"json", kSwitch, "the file is a job in the API's JSON"},
          {"hcl2-strict", kSwitch, "a value for an undeclared variable is an error (default true)"},
          {"var", kList, "name=value: sets an input variable; may be repeated"},
          {"var-file", kList, "file with values of input variables; may be repeated"},
          kUploadOutside,
          {"vault-namespace", kText, "kept for compatibility"},
          {"consul-namespace", kText, "kept for compatibility"}};
}

Result<JobFile> read_job_file(Context& context, const Flags& flags, const std::string& path, schema::Job* job) {
  JobFile file;
  Result<std::string> text = read_input_file(path, kLongestJobFile, Input::kText);
  if (!text.ok() && text.error().code() == Code::kNotFound) {
    const std::string base = path.starts_with('/') ? "" : io::working_directory().value_or(".") + "/";
    return Error(Code::kNotFound, std::format("Error getting jobfile from \"{}\": source path error: stat {}{}: no such file or directory", path, base, path));
  }
  STEPPE_TRY(file.text, std::move(text));
  if (flags.on("json")) {
    file.format = "json";
    STEPPE_TRY_VOID(read_json_job(file.text, job).wrap(path));
    return file;
  }
  file.format = "hcl2";
  PathReader reader(context.environment());
  jobspec::ParseOptions options;
  options.var_flags = flags.list("var");
  for (const std::string& name : flags.list("var-file")) {
    STEPPE_TRY(std::string text, read_input_file(name, kLongestJobFile, Input::kText));
    options.var_files.push_back({name, std::move(text)});
  }
  options.environment.insert(context.environment().begin(), context.environment().end());
  options.files = &reader;
  options.base_directory = directory_of(path);
  options.rng = &io::system_rng();
  options.strict = !flags.given("hcl2-strict") || flags.on("hcl2-strict");
  options.mark_empty = flags.given("output") && flags.on("output");
  jobspec::Findings findings;
  Result<schema::Job> parsed = jobspec::parse(path == "-" ? "<stdin>" : path, file.text, options, &findings);
  if (const Result<> ports = parsed.ok() ? check_listed_ports(*parsed, {path == "-" ? "<stdin>" : path, file.text}) : Result<>(); !ports.ok()) parsed = ports.error();
  // Each mistake begins a line with its place, which is where editors look for it.
  if (!parsed.ok()) return Error(parsed.error().code(), std::format("Error parsing job file from {}:\n{}", path, parsed.error().message()));
  *job = *std::move(parsed);
  file.warnings = std::move(findings.warnings);
  for (const std::string& warning : reader.warnings) file.warnings += (file.warnings.empty() ? "" : "\n") + warning;
  return file;
}

void fill_submission(const JobFile& file, const Flags& flags, const Environment& environment, schema::JobSubmission* submission) {
  static constexpr std::string_view kPrefix = "NOMAD_VAR_";
  submission->set_source(file.text);
  submission->set_format(file.format);
  for (const auto& [key, value] : environment) {
    if (key.starts_with(kPrefix)) (*submission->mutable_variable_flags())[key.substr(kPrefix.size())] = value;
  }
  for (const std::string& flag : flags.list("var")) {
    const size_t equals = flag.find('=');
    if (equals != std::string::npos) (*submission->mutable_variable_flags())[flag.substr(0, equals)] = flag.substr(equals + 1);
  }
  std::string variables;
  for (const std::string& name : flags.list("var-file")) {
    Result<std::string> text = read_input_file(name, kLongestJobFile, Input::kText);
    if (text.ok()) variables.append(*text).append("\n");
  }
  submission->set_variables(variables);
}

}  // namespace steppe::cli

#include "agent/cli/declared_jobs/secret_inputs.h"

#include <algorithm>
#include <cctype>
#include <format>

#include "agent/cli/declared_base/difference.h"
#include "agent/cli/declared_base/servers.h"
#include "agent/cli/declared_jobs/job_files.h"
#include "agent/cli/declared_jobs/projects.h"
#include "agent/cli/declared_jobs/submitted_inputs.h"
#include "agent/schema/tenancy.pb.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

io::Task<Result<Inputs>> inputs_in_use(Context& context, const DeclaredJob& declared) {
  if (declared.form == DeclaredJob::Form::kProject) {
    STEPPE_CO_TRY(const ProjectSource source, co_await fetch_project_source(context, declared.name));
    co_return source.env;
  }

  Inputs values;
  STEPPE_CO_TRY(const std::optional<schema::Job> job, co_await fetch_job(context, declared.name));
  if (!job) co_return values;

  STEPPE_CO_TRY(const schema::JobSubmission submission, co_await fetch_submission(context, *job));
  const SubmittedInputs inputs = submitted_inputs(submission).value_or(SubmittedInputs());
  for (const auto& [name, input] : inputs) values[name] = input.text;
  co_return values;
}

}  // namespace

std::string inputs_path(const std::string& job_id) {
  constexpr size_t kMaxName = 100;
  std::string name;
  for (const char c : job_id) {
    const auto byte = static_cast<unsigned char>(c);
    name += std::isalnum(byte) != 0 || c == '-' || c == '_' ? std::string(1, c) : std::format("~{:02X}", byte);
  }
  return "steppe/inputs/" + (name.size() > kMaxName ? digest_of({{"", job_id}}) : name);
}

io::Task<Result<Inputs>> read_items(Context& context, std::string route, std::string space) {
  schema::Variable variable;
  const Result<> got = co_await context.get_into(route, in_space(space), &variable);
  if (!got.ok() && got.error().code() != Code::kNotFound) co_return got.error().wrap("read " + route);
  co_return Inputs(variable.items().begin(), variable.items().end());
}

io::Task<Result<>> parse_with_secrets(Context& context, DeclaredJob& declared) {
  if (declared.is_parsed) co_return Result<>();

  const std::string route = "/v1/var/" + inputs_path(declared.name.id);
  STEPPE_CO_TRY(Inputs values, co_await read_items(context, route, declared.name.space));
  if (!std::ranges::all_of(declared.secret_inputs, [&](const std::string& name) { return values.contains(name); })) {
    STEPPE_CO_TRY(Inputs in_use, co_await inputs_in_use(context, declared));
    values.merge(in_use);
  }

  for (const std::string& name : declared.secret_inputs) {
    if (!values.contains(name)) co_return Result<>();
    declared.secrets[name] = values.at(name);
  }

  const Result<> parsed = parse_job(context, declared);
  if (!parsed.ok()) co_return Error(parsed.error().code(), without_secrets(parsed.error().message(), declared.secrets));
  co_return Result<>();
}

}  // namespace steppe::cli::declared

#pragma once

#include <map>
#include <optional>
#include <string>

#include "agent/cli/core/command.h"
#include "agent/compose/translate.h"
#include "agent/schema/job.pb.h"

namespace steppe::cli {

// This computer's files. Blocks.
class ProjectFiles final : public compose::Files {
 public:
  Result<std::string> read(const std::string& path) override;
  Kind kind(const std::string& path) override;
  Access access(const std::string& path) override;

  std::map<std::string, std::string> in_memory;  // by path; they hide those on the disk
};

// Reads the project that the flags name, with the profiles of `services`. Blocks.
Result<compose::Project> read_project(const Context& context, const Flags& flags,
                                      std::vector<std::string> services = {});
// Prints what the files or the flags take away from the project, if anything.
void tell_losses(Context& context, const std::string& project, const std::vector<std::string>& losses);
// Prints the harms that would need consent, and returns the exit code.
int end_dry_run(Context& context, const schema::Harms& harms);

Result<compose::TranslateOptions> translate_options(const Flags& flags);
// With -p, no file is read.
Result<std::string> project_name(const Context& context, const Flags& flags);

// Prints what is wrong with a project, each fault on a line that begins with its place, and returns 1.
int refuse_project(Context& context, const Error& error);
// To standard error.
void tell_notes(Context& context, const compose::Translation& translation);
// Leaves out needs and details, and names the keys without effect in one line.
void tell_main_notes(Context& context, const compose::Translation& translation);

std::string project_path(const std::string& name);
// kExists if a job of that name was not made from a Compose file.
io::Task<Result<std::optional<schema::Job>>> find_project_job(Context& context, std::string name);

}  // namespace steppe::cli

#pragma once

#include <string>
#include <vector>

#include "agent/cli/core/command.h"
#include "agent/compose/project.h"
#include "agent/schema/job.pb.h"

// Folders of one name, such as "deploy", give unrelated projects one job (decision 0417).
namespace steppe::cli {

// How a project's files differ from the job of their name.
struct Likeness {
  enum class Folder : uint8_t { kUnknown, kSame, kOther };

  Folder folder = Folder::kUnknown;
  std::string job_folder;
  bool is_named_by_folder = false;
  std::vector<std::string> shared, only_in_job, only_in_file;  // services
  std::vector<std::string> with_other_image;  // those of `shared` whose images differ by more than their tags
};

enum class ProjectChange : uint8_t { kReplace, kStop, kDeleteVolumes };

// The first line of the job's stored file. A comment makes no new version when another checkout runs `up`.
std::string folder_comment(const compose::Project& project);

io::Task<Result<Likeness>> compare_with_job(Context& context, const compose::Project& project, const schema::Job& job);

// Returns a clause that says why the job may be another project's, or "".
std::string namesake_doubt(const Likeness& likeness, ProjectChange change);

// Both fail with kExists if the job may be another project's. The first is for a command that deploys the files. The
// second is for one that only takes the name from them, and reads none with -p.
io::Task<Result<>> refuse_namesake(Context& context, const compose::Project& project, const schema::Job& running);
io::Task<Result<>> refuse_other_project(Context& context, const Flags& flags, const schema::Job& job);

}  // namespace steppe::cli

#pragma once

#include <string>
#include <vector>

#include "agent/cli/content/folder_archive.h"
#include "agent/cli/content/seed_upload.h"

namespace steppe::schema {
class Job;
}

namespace steppe::cli {

inline constexpr Flags::Spec kUploadOutside{"upload-outside", Flags::Spec::Kind::kSwitch,
                                            "upload files that lie outside the folder, also by a link"};

// A file, the archive of a folder, or the seed of a mount.
struct LocalArtifact {
  std::string written;  // its path as the user has it
  std::filesystem::path real;
  std::string file_name;
  LocalBlob blob;
  bool is_folder = false;
  std::optional<SeedUpload> seed = {};
  seeds::AccessList access = {};  // of a file or a folder

  // Blocks.
  static Result<LocalArtifact> read(const std::filesystem::path& path, const UploadBounds& bounds,
                                    const Environment& environment);
  std::string source() const;
};

// Reads the artifacts whose sources are paths, which count from the folder of `job_file`, and gives them the sources that
// they will have in the cluster. A task whose command is one of these programs is constrained to its architecture.
// In a Compose project, a bound upload gets the list of its owners and modes, and no folder brings `.env` along unless
// that is bound itself. kNotFound if a file does not exist. Blocks.
Result<std::vector<LocalArtifact>> read_local_artifacts(const Environment& environment, const Flags& flags,
                                                        const std::string& job_file, schema::Job& job);

// Uploads those that the job's namespace lacks, and says so.
io::Task<Result<>> upload_artifacts(Context& context, const schema::Job& job,
                                    const std::vector<LocalArtifact>& artifacts);

}  // namespace steppe::cli

#pragma once

#include <string>
#include <vector>

#include "agent/cli/declared_base/kind.h"
#include "agent/http/command_link/together.h"

namespace steppe::cli::declared {

// Asks the servers, also those of a Nomad, whether the job of a text is the stored one. A scaled count is no
// difference. Nomad keeps a version's text when the job is changed through its API.
class ExportComparison {
 public:
  explicit ExportComparison(Session& session);

  // Calls at the same time share a request.
  io::Task<Result<bool>> gives_stored_job(schema::Job job, const schema::Job& stored, std::vector<std::string>& notes);

 private:
  Session& session_;
  Gatherer<schema::FolderObject, Result<bool>> plans_;
};

// Fails for a job of Nomad that no Steppe would take or run. Pure.
Result<> check_for_steppe(schema::Job job);

}  // namespace steppe::cli::declared

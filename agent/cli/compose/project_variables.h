#pragma once

#include <map>
#include <string>

#include "agent/cli/core/command.h"
#include "agent/compose/translate.h"
#include "agent/compose/variable_plan.h"

namespace steppe::cli {

// One that does not exist has no items, and the index 0.
io::Task<Result<schema::Variable>> read_variable(Context& context, std::string path);

struct VariableUpdate {
  compose::VariablePlan plan;
  compose::Items stored;
  uint64_t modify_index = 0;
  bool has_new_checksums = false;
};
// What store_variable() would do.
io::Task<Result<VariableUpdate>> plan_variable_update(Context& context, const std::string& path,
                                                      const compose::Items& wanted, const compose::ItemUse& use);

// Writes a service's variable if it differs, and returns the item that has each wanted value.
io::Task<Result<std::map<std::string, std::string>>> store_variable(Context& context, const std::string& path,
                                                                    const compose::Items& wanted,
                                                                    const compose::ItemUse& use);

// The web UI edits the Compose file and the .env that it finds in the variable nomad/jobs/PROJECT/~source, which no task
// may read. They are stored if these two alone give `translation`. Otherwise, or without the right, the UI shows the job.
compose::Items source_of(const compose::Project& project, const compose::TranslateOptions& options,
                         const compose::Translation& translation, compose::Files& files);
io::Task<compose::Items> read_source(Context& context, std::string project);
// `items` is from source_of(), and `stored` from read_source().
io::Task<void> store_source(Context& context, std::string project, compose::Items items, std::string job_text,
                            const compose::Items& stored);
std::string source_route(const std::string& project);
io::Task<void> delete_source(Context& context, std::string project);

// What planning or storing the project's variables will read.
std::vector<Context::Read> reads_of_variables(const std::string& project, const compose::Translation& translation);

}  // namespace steppe::cli

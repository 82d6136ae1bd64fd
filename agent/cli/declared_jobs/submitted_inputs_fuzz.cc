// Any text, as a job and as its var files, is read or refused.
#include <cstddef>
#include <cstdint>

#include "agent/cli/declared_jobs/submitted_inputs.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string text(data, data + size);
  steppe::schema::JobSubmission submission;
  submission.set_source(text);
  submission.set_variables(text);

  (void)steppe::cli::declared::submitted_inputs(submission);
  (void)steppe::cli::declared::reads_files(text);
  return 0;
}

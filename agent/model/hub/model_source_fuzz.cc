// A model's source comes with a job: any text is parsed or refused, and none leaves its repository's URLs.
#include <cstddef>
#include <cstdint>

#include "agent/model/hub/model_source.h"
#include "agent/schema/job.pb.h"
#include "init/base/assert.h"
#include "init/base/text.h"

// The lines of the input are the source, and the options include and token.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string text(data, data + size);
  const std::vector<std::string_view> lines = steppe::split(text, '\n');
  steppe::schema::TaskArtifact artifact;
  artifact.set_getter_source(std::string(lines[0]));
  if (lines.size() > 1) (*artifact.mutable_getter_options())["include"] = lines[1];
  if (lines.size() > 2) (*artifact.mutable_getter_options())["token"] = lines[2];

  const auto source = steppe::hub::ModelSource::parse(artifact);
  if (!source.ok()) return 0;
  STEPPE_ASSERT(steppe::hub::is_safe_path(source->selection.repository + "/" + source->revision));
  STEPPE_ASSERT(source->selection.repository.find_first_of("?#%@") == std::string::npos);
  (void)source->selection.selects(text);
  return 0;
}

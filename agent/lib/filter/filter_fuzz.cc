// Filters come from whoever asks the API: any text is refused or answers for any message, and a text that was taken once
// is taken again.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "agent/lib/filter/filter.h"
#include "agent/schema/job.pb.h"
#include "init/base/assert.h"

namespace {

steppe::schema::Job sample() {
  steppe::schema::Job job;
  job.set_id("web");
  job.set_priority(50);
  job.add_datacenters("dc1");
  (*job.mutable_meta())["team"] = "infra";
  steppe::schema::Task* task = job.add_task_groups()->add_tasks();
  task->set_name("main");
  (*task->mutable_config())["command"].set_text("/bin/sh");
  (*task->mutable_config())["args"].mutable_list()->add_items()->set_integer(3);
  return job;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using steppe::filter::Filter;
  static const steppe::schema::Job job = sample();
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  steppe::Result<Filter> filter = Filter::make(text, *job.GetDescriptor());
  if (!filter.ok()) return 0;
  const steppe::Result<bool> once = filter->matches(job);
  steppe::Result<Filter> again = Filter::make(text, *job.GetDescriptor());
  STEPPE_ASSERT(again.ok());
  const steppe::Result<bool> twice = again->matches(job);
  STEPPE_ASSERT(once.ok() == twice.ok() && (!once.ok() || *once == *twice));
  return 0;
}

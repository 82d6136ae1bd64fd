#include <cstdint>
#include <cstdlib>
#include <vector>

#include "agent/state/persist.h"
#include "agent/state/sample_test.h"
#include "agent/state/writer.h"

namespace {

using namespace steppe;
namespace sample = state::sample;

void fill(state::Store& store) {
  SeededRng rng(1);
  schema::LogNodeRegister node;
  *node.mutable_node() = sample::node(sample::uuid(rng), "n");
  (void)sample::apply(store, 10, schema::LOG_NODE_REGISTER, node);
  schema::LogJobRegister job;
  *job.mutable_job() = sample::job("web");
  *job.mutable_eval() = sample::eval(sample::uuid(rng), "web");
  (void)sample::apply(store, 11, schema::LOG_JOB_REGISTER, job);
  schema::LogPlanApply plan;
  *plan.mutable_job() = store.snapshot().job("default", "web")->decode();
  for (uint64_t i = 0; i < 2; ++i)
    *plan.add_allocs_updated() = sample::alloc(rng, "web", "group0", i, node.node().id(), job.eval().id());
  (void)sample::apply(store, 12, schema::LOG_PLAN_APPLY, plan);
}

std::string bytes_of(state::Store& store) {
  state::PersistWriter writer(store.snapshot());
  std::string out;
  for (std::string chunk; !(chunk = writer.next_chunk()).empty();) out += chunk;
  return out;
}

void mend_checksums(std::string& bytes) {
  constexpr size_t kSumAt = state::kChunkHeader - 4;
  for (size_t at = 0; at + state::kChunkHeader <= bytes.size();) {
    const std::string_view chunk =
        std::string_view(bytes).substr(at, state::kChunkHeader + load_le<uint32_t>(&bytes[at]));
    store_le(&bytes[at + kSumAt],
             crc32c(as_bytes(chunk.substr(state::kChunkHeader)), crc32c(as_bytes(chunk.substr(0, kSumAt)))));
    at += chunk.size();
  }
}

}  // namespace

// A persisted state with bytes changed (two of the input say where, one to what) and its checksums right, read beside
// the state that it came from. That one stays as it was.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  google::protobuf::SetLogHandler(nullptr);  // it reports each text that is no UTF-8
  state::Store store;
  fill(store);
  const std::string original = bytes_of(store);
  std::string bytes = original;
  for (size_t at = 0; at + 3 <= size; at += 3)
    bytes[load_le<uint16_t>(data + at) % bytes.size()] = static_cast<char>(data[at + 2]);
  mend_checksums(bytes);
  {
    state::PersistReader reader(store.snapshot());
    const bool read = reader.feed(as_bytes(bytes)).ok() && reader.finish().ok();
    if (!read && bytes == original) std::abort();
  }
  if (bytes_of(store) != original) std::abort();
  return 0;
}

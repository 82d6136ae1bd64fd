// Any bytes as the file of kept values, which a task can write; and as the answer inside a well-formed one.
#include "agent/client/task_sources/kept_values.h"
#include "init/base/assert.h"

using namespace steppe;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  (void)client::decode_values(bytes);

  for (const client::Dependency& read : {client::Dependency(client::KeyRead{"a"}), {client::VariableRead{"b", "c"}}}) {
    const auto values = client::decode_values(client::encode_values({{read, {.encoded = Secret(bytes)}}}));
    // A key without an answer is left out.
    STEPPE_ASSERT(!values.ok() || (values->contains(read) ? values->at(read).recalled : bytes.empty()));
  }
  return 0;
}

#include "agent/main/variant.h"

#include <cstdio>

#include "agent/main/portable.h"
#include "agent/services/proxy/launch/carried_program.h"

namespace steppe::agent {

#ifdef STEPPE_PORTABLE

// The linker defines these.
extern const char executor_begin[] __asm__("_binary_bin_steppe_executor_start");
extern const char executor_end[] __asm__("_binary_bin_steppe_executor_end");

void prepare_libraries() { keep_libraries_alone(); }

std::string_view carried_executor() { return {executor_begin, executor_end}; }

// A steppe-proxy in the portable program would hold OpenSSL a second time.
void try_carried_proxy(const std::string& /*directory*/) {}

#else

void prepare_libraries() {}

std::string_view carried_executor() { return {}; }

void try_carried_proxy(const std::string& directory) {
  const Error why = proxy::execute_carried_program(directory).error();
  std::fprintf(stderr, "This sidecar runs in the agent's program, with 1 MiB more memory: %s\n", why.message().c_str());
}

#endif

}  // namespace steppe::agent

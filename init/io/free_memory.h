#pragma once

#include "init/io/wait.h"

namespace steppe::io {

// Gives the heap's free pages back to the kernel after a burst of work. The C library returns only the top of a heap,
// so a process would keep the memory of its busiest moment. It waits for a quiet time, since other threads cannot
// allocate meanwhile. One call serves the whole process.
Task<void> return_free_memory(Loop& loop, std::stop_token stop);

}  // namespace steppe::io

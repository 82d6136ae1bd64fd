#pragma once

#include "init/io/wait.h"

namespace steppe::io {

// Gives the heap's free pages back to the kernel after a burst of work. The C library returns only the top of a heap,
// so a process would keep the memory of its busiest moment. It waits for a quiet time, since other threads cannot
// allocate meanwhile. One call serves the whole process.
Task<void> return_free_memory(Loop& loop, std::stop_token stop);

// Lets the heap keep freed blocks of some MiB, until return_free_memory() finds the process quiet. Otherwise each piece
// of a transfer is mapped, faulted in and unmapped, which takes as long as all other work on it. Any thread.
void keep_freed_buffers();
// Work on a buffer of this size is worth that call.
inline constexpr size_t kLargeBufferBytes = 512 << 10;

}  // namespace steppe::io

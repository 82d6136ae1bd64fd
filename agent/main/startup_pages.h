#pragma once

#include "init/io/wait.h"

namespace steppe::agent {

// Unmaps the pages of code and constants of the program and its libraries. Those that are used again come back from the
// page cache. The kernel reclaims the others before the files of tasks, whereas it protects code that is mapped and was used.
void unmap_program_pages();

// Does that once, when the start is over, and gives the heap's free pages back. Most of what a start touches never runs again.
io::Task<void> release_startup_pages(io::Loop& loop, std::stop_token stop);

}  // namespace steppe::agent

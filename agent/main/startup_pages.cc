#include "agent/main/startup_pages.h"

#include <link.h>
#include <malloc.h>
#include <sys/mman.h>
#include <unistd.h>

#include <span>

namespace steppe::agent {
namespace {

constexpr Duration kStartIsOver = std::chrono::seconds(10);

// Relocations go to writable segments only, so the others equal their file.
int unmap_unwritable_segments(dl_phdr_info* object, size_t, void*) {
  const auto page = static_cast<uintptr_t>(::sysconf(_SC_PAGESIZE));
  for (const auto& segment : std::span(object->dlpi_phdr, object->dlpi_phnum)) {
    if (segment.p_type != PT_LOAD || (segment.p_flags & PF_W) != 0) continue;

    const uintptr_t start = object->dlpi_addr + segment.p_vaddr;
    const uintptr_t first = (start + page - 1) / page * page;
    const uintptr_t end = (start + segment.p_filesz) / page * page;
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader gives addresses as numbers
    if (first < end) ::madvise(reinterpret_cast<void*>(first), end - first, MADV_DONTNEED);
  }
  return 0;
}

}  // namespace

void unmap_program_pages() { ::dl_iterate_phdr(unmap_unwritable_segments, nullptr); }

io::Task<void> release_startup_pages(io::Loop& loop, std::stop_token stop) {
  const Result<> slept = co_await io::sleep_for(loop, kStartIsOver, std::move(stop));
  if (!slept.ok()) co_return;

  ::malloc_trim(0);
  unmap_program_pages();
}

}  // namespace steppe::agent

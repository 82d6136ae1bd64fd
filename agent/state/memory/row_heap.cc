#include "agent/state/memory/row_heap.h"

#include <sys/mman.h>

#include <algorithm>
#include <atomic>
#include <utility>

namespace steppe::state {
namespace {

#if __has_feature(address_sanitizer)
constexpr size_t kMostRowsInMalloc = SIZE_MAX;
#else
constexpr size_t kMostRowsInMalloc = 20'000;  // about 8 MB
#endif
constexpr size_t kRowHeapCapacity = size_t{64} << 30;

std::atomic<size_t> rows_in_malloc = 0;
std::atomic<RowHeap*> shared_heap = nullptr;  // never destroyed: rows may be freed while the process exits

}  // namespace

RowHeap::RowHeap(size_t capacity)
    : mapping_(::mmap(nullptr, capacity + kChunk, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)) {
  if (mapping_ == MAP_FAILED) return;

  base_ = static_cast<char*>(mapping_) + kChunk - reinterpret_cast<uintptr_t>(mapping_) % kChunk;
  capacity_ = capacity;
  (void)::madvise(base_, capacity_, MADV_HUGEPAGE);
}

RowHeap::~RowHeap() {
  if (mapping_ != MAP_FAILED) ::munmap(mapping_, capacity_ + kChunk);
}

size_t RowHeap::offset_of(const void* object) const {
  return reinterpret_cast<uintptr_t>(object) - reinterpret_cast<uintptr_t>(base_);
}

bool RowHeap::grow() {
  const size_t end = pages_.size() * kPage;
  if (end + kChunk > capacity_ || ::mprotect(base_ + end, kChunk, PROT_READ | PROT_WRITE) != 0) return false;

  for (size_t i = 0; i < kPagesInChunk; ++i) empty_.insert(pages_.size() + i);
  pages_.resize(pages_.size() + kPagesInChunk);
  return true;
}

void* RowHeap::allocate(size_t size) {
  if (size == 0 || size > kLargest) return nullptr;
  const size_t grains = (size + kGrain - 1) / kGrain;

  const std::lock_guard lock(mutex_);
  std::set<size_t>& with_room = with_room_[grains];
  if (with_room.empty()) {
    if (empty_.empty() && !grow()) return nullptr;
    with_room.insert(empty_.extract(empty_.begin()));
    pages_[*with_room.begin()] = {.object_size = static_cast<uint32_t>(grains * kGrain)};
  }

  const size_t number = *with_room.begin();
  Page& page = pages_[number];
  ++page.live;
  if (page.full()) with_room.erase(with_room.begin());

  if (page.freed != nullptr) return std::exchange(page.freed, *static_cast<void**>(page.freed));
  return base_ + number * kPage + size_t{page.touched++} * page.object_size;
}

void RowHeap::free(void* object) {
  const size_t number = offset_of(object) / kPage;

  const std::lock_guard lock(mutex_);
  Page& page = pages_[number];
  if (page.full()) with_room_[page.object_size / kGrain].insert(number);
  *static_cast<void**>(object) = std::exchange(page.freed, object);
  if (--page.live == 0) retire(number);
}

void RowHeap::retire(size_t page) {
  empty_.insert(with_room_[pages_[page].object_size / kGrain].extract(page));

  const size_t first = page - page % kPagesInChunk;
  const bool chunk_is_empty =
      std::all_of(&pages_[first], &pages_[first] + kPagesInChunk, [](const Page& one) { return one.live == 0; });
  if (chunk_is_empty && empty_.size() >= 2 * kPagesInChunk)
    (void)::madvise(base_ + first * kPage, kChunk, MADV_DONTNEED);
}

size_t RowHeap::pages_in_use() const {
  const std::lock_guard lock(mutex_);
  return pages_.size() - empty_.size();
}

void* allocate_row(size_t size) {
  if (shared_heap != nullptr || rows_in_malloc >= kMostRowsInMalloc) {
    static RowHeap* const kHeap = shared_heap = new RowHeap(kRowHeapCapacity);
    if (void* object = kHeap->allocate(size)) return object;
  }

  ++rows_in_malloc;
  return ::operator new(size);
}

void free_row(void* object) {
  if (RowHeap* heap = shared_heap; heap != nullptr && heap->owns(object)) return heap->free(object);

  --rows_in_malloc;
  ::operator delete(object);
}

size_t row_heap_bytes() {
  const RowHeap* heap = shared_heap;
  return heap == nullptr ? 0 : heap->pages_in_use() * RowHeap::kPage;
}

}  // namespace steppe::state

#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <set>
#include <vector>

// Millions of rows in malloc's heap leave it full of holes, and each short-lived object of a request then lands in memory
// that no cache has. So the rows of a large state get a heap of their own, on huge pages (decision 0201).
namespace steppe::state {

// Objects of up to kLargest bytes, aligned to 8, in pages of one size each. Any thread.
class RowHeap {
 public:
  static constexpr size_t kLargest = 2048, kPage = 64 << 10, kChunk = 2 << 20;

  // Takes address space only. Without it, nothing is ever allocated.
  explicit RowHeap(size_t capacity);
  RowHeap(const RowHeap&) = delete;
  RowHeap& operator=(const RowHeap&) = delete;
  ~RowHeap();

  // Null when the object is too large or the heap is full.
  void* allocate(size_t size);
  bool owns(const void* object) const { return offset_of(object) < capacity_; }
  // Requires owns(). The kernel gets a chunk back when it is empty, unless it is the only spare room.
  void free(void* object);

  size_t pages_in_use() const;

 private:
  static constexpr size_t kGrain = 8, kPagesInChunk = kChunk / kPage;

  struct Page {
    void* freed = nullptr;  // a list through the objects
    uint32_t object_size = 0, live = 0, touched = 0;

    bool full() const { return size_t{live + 1} * object_size > kPage; }
  };

  size_t offset_of(const void* object) const;
  bool grow();
  void retire(size_t page);

  void* mapping_ = nullptr;
  char* base_ = nullptr;
  size_t capacity_ = 0;

  mutable std::mutex mutex_;
  std::vector<Page> pages_;
  // The lowest page is used first, so that the higher ones can become empty.
  std::set<size_t> empty_;
  std::array<std::set<size_t>, kLargest / kGrain + 1> with_room_;
};

// From the process's RowHeap once the state is large, else from malloc.
void* allocate_row(size_t size);
void free_row(void* object);
// What that heap holds, which malloc's own counts leave out.
size_t row_heap_bytes();

struct InRowHeap {
  static void* operator new(size_t size) { return allocate_row(size); }
  static void operator delete(void* object) { free_row(object); }
};

}  // namespace steppe::state

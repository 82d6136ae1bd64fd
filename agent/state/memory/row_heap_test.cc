#include "agent/state/memory/row_heap.h"

#include <gtest/gtest.h>
#include <sys/mman.h>

#include <cstring>
#include <string>

#include "init/base/ids.h"

namespace steppe::state {
namespace {

TEST(RowHeap, ObjectsKeepTheirBytesAndAllPagesComeBack) {
  RowHeap heap(64 * RowHeap::kChunk);
  SeededRng rng(1);
  std::vector<std::pair<void*, std::string>> live(3000);
  const auto release = [&](auto& slot) {
    if (slot.first == nullptr) return;
    ASSERT_EQ(std::memcmp(slot.first, slot.second.data(), slot.second.size()), 0);
    heap.free(slot.first);
  };

  for (int round = 0; round < 50'000; ++round) {
    auto& slot = live[rng.below(live.size())];
    release(slot);
    const size_t size = round % 2 == 0 ? RowHeap::kLargest - rng.below(20) : 1 + rng.below(RowHeap::kLargest);
    slot = {heap.allocate(size), std::string(size, static_cast<char>(rng.next()))};
    ASSERT_TRUE(heap.owns(slot.first));
    std::memcpy(slot.first, slot.second.data(), size);
  }

  for (auto& slot : live) release(slot);
  EXPECT_EQ(heap.pages_in_use(), 0U);
}

TEST(RowHeap, FillsUpAndReturnsEmptyChunksToTheKernel) {
  RowHeap heap(2 * RowHeap::kChunk);
  std::vector<void*> objects;
  while (void* object = heap.allocate(1024)) objects.push_back(std::memset(object, 1, 1024));
  ASSERT_EQ(objects.size(), 2 * RowHeap::kChunk / 1024);
  EXPECT_FALSE(heap.owns(&objects));

  for (void* object : objects) heap.free(object);
  unsigned char resident = 1;
  ASSERT_EQ(mincore(objects[objects.size() / 2], 1, &resident), 0);
  EXPECT_EQ(resident & 1, 0);
  EXPECT_EQ(heap.allocate(8), objects.front());
  EXPECT_EQ(heap.allocate(RowHeap::kLargest + 1), nullptr);
}

TEST(RowHeap, WithoutAddressSpaceGivesNothing) { EXPECT_EQ(RowHeap(size_t{1} << 62).allocate(8), nullptr); }

}  // namespace
}  // namespace steppe::state

#include "agent/rpc/ping_frames.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

#include "init/base/rng.h"

namespace steppe::rpc {
namespace {

TEST(FrameBoundary, IsReachedOnlyBetweenFramesHoweverTheyAreCut) {
  SeededRng rng(1);
  std::string bytes(24, 'p');
  std::set<size_t> boundaries{bytes.size()};
  for (int i = 0; i < 1000; ++i) {
    const size_t length = rng.below(rng.chance(1, 100) ? 100'000 : 20);
    bytes.append({static_cast<char>(length >> 16), static_cast<char>(length >> 8), static_cast<char>(length)});
    boundaries.insert(bytes.append(6 + length, static_cast<char>(rng.next())).size());
    if (rng.chance(1, 4)) boundaries.insert(bytes.append(kPingFrame).size());
  }

  FrameBoundary boundary(24);
  for (size_t at = 0; at < bytes.size();) {
    const std::string_view piece = std::string_view(bytes).substr(at, rng.below(rng.chance(1, 10) ? 100 : 5));
    boundary.pass(piece);
    at += piece.size();
    ASSERT_EQ(boundary.reached(), boundaries.contains(at)) << at;
  }
}

}  // namespace
}  // namespace steppe::rpc

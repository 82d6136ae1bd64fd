#include "agent/client/floating/protocol/frames.h"

#include <gtest/gtest.h>

#include "init/base/bytes.h"

namespace steppe::floating {
namespace {

constexpr Card kSender{2, 0, 0, 0, 0, 1};
kernel::IpAddress ip(const char* text) { return kernel::IpAddress::parse(text).value(); }

TEST(Frames, AClaimKeepsItsFirstFormAndMayGrow) {
  const Claim claim{7, {Standing::kRegular, 258}, Phase::kHolding};
  const std::string frame = claim_frame(kSender, ip("10.0.0.9"), claim);
  EXPECT_EQ(hex(as_bytes(frame)),
            "ffffffffffff02000000000188b5"
            "7374657070650001040a000009000000000000000000000000"
            "0000000703020000000000000102");
  EXPECT_EQ(read_frame(frame + "more", ip("10.0.0.9")), (Heard{Heard::Kind::kClaim, kSender, claim}));
  EXPECT_FALSE(read_frame(frame, ip("a00:9::")));
  for (size_t size = 0; size < frame.size(); ++size) EXPECT_FALSE(read_frame(frame.substr(0, size), ip("10.0.0.9")));
}

TEST(Frames, AClaimsOtherCardsCountOnlyIfAllAreThere) {
  const Claim claim{.other_cards = {{2, 0, 0, 0, 0, 2}, {2, 0, 0, 0, 0, 3}}};
  const std::string frame = claim_frame(kSender, ip("10.0.0.9"), claim);
  EXPECT_TRUE(frame.starts_with(claim_frame(kSender, ip("10.0.0.9"), Claim())));
  EXPECT_EQ(read_frame(frame, ip("10.0.0.9"))->claim, claim);
  EXPECT_EQ(read_frame(frame.substr(0, frame.size() - 1), ip("10.0.0.9"))->claim, Claim());
}

TEST(Frames, AnAnnouncementIsAnAnswerAndAProbeIsNot) {
  for (const auto& [own, address] : {std::pair{ip("10.0.0.1"), ip("10.0.0.9")}, {ip("fd00::1"), ip("fd00::9")}}) {
    const Heard answer{Heard::Kind::kAnswer, kSender};
    EXPECT_EQ(read_frame(announcement_frame(kSender, address), address), answer);
    EXPECT_FALSE(read_frame(announcement_frame(kSender, own), address));
    EXPECT_NE(read_frame(probe_frame(kSender, own, address), address), answer);
  }
}

TEST(Frames, ARoutedAdvertisementIsIgnored) {
  std::string frame = announcement_frame(kSender, ip("fd00::9"));
  --frame[kIpv6Protocol + 1];
  EXPECT_FALSE(read_frame(frame, ip("fd00::9")));
}

TEST(Frames, ASegmentNamesItsConnection) {
  std::string frame = unhex(
                          "0200000000020200000000010800"
                          "4500002800004000400600000a0000020a000009"
                          "c000005000000000000000005002000000000000")
                          .value();
  const Segment segment = read_segment(frame, ip("10.0.0.9")).value();
  EXPECT_EQ(hex(as_bytes(segment.connection)), "0a000002c0000050");
  EXPECT_TRUE(segment.is_syn);
  EXPECT_FALSE(read_segment(frame, ip("10.0.0.8")));

  frame[21] = 1;  // a later fragment
  EXPECT_FALSE(read_segment(frame, ip("10.0.0.9")));
}

}  // namespace
}  // namespace steppe::floating

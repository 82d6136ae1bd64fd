#include "agent/cluster/gossip/seal.h"

#include <gtest/gtest.h>

namespace steppe::gossip {
namespace {

class Sealed : public testing::Test {
 protected:
  std::string letter(std::string_view text = "marker") { return *from.close(to.secret(), text); }

  SeededRng rng{1};
  const Secret old_key{"old"}, new_key{"new"};
  Keyring senders{old_key}, receivers{old_key};
  Seal from{rng, senders}, to{rng, receivers};
};

TEST_F(Sealed, OpensOnceAndForItsReceiverAlone) {
  const std::string datagram = letter();
  EXPECT_EQ(datagram.size(), kSealBytes + 6);
  EXPECT_EQ(Seal(rng, receivers).open(datagram).error().code(), Code::kNotHere);
  EXPECT_EQ(*to.open(datagram), "marker");
  EXPECT_EQ(to.open(datagram).error().code(), Code::kExists);
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(to.open(letter()).ok());
  EXPECT_EQ(to.open(datagram).error().code(), Code::kExists);
}

TEST_F(Sealed, MayBeOvertaken) {
  const std::string first = letter("first");
  EXPECT_EQ(*to.open(letter("second")), "second");
  EXPECT_EQ(*to.open(first), "first");
}

TEST_F(Sealed, IsUnreadableWithoutAKeyringToo) {
  senders = receivers = Keyring();
  EXPECT_FALSE(letter().contains("marker"));
  EXPECT_EQ(*to.open(letter()), "marker");
}

TEST_F(Sealed, NothingCutOrChangedOpens) {
  const std::string datagram = letter();
  for (size_t at = 0; at < datagram.size(); ++at) {
    std::string changed = datagram;
    changed[at] = static_cast<char>(changed[at] ^ (1 << rng.below(8)));
    EXPECT_FALSE(to.open(changed).ok()) << at;
    EXPECT_FALSE(to.open(datagram.substr(0, at)).ok()) << at;
  }
  EXPECT_TRUE(to.open(datagram).ok());
}

TEST_F(Sealed, AKeyIsReplacedWithoutAPause) {
  EXPECT_EQ(receivers.use(new_key).error().code(), Code::kNotFound);
  ASSERT_TRUE(receivers.install(new_key).ok());
  EXPECT_EQ(receivers.remove(old_key).error().code(), Code::kInvalid);
  ASSERT_TRUE(receivers.use(new_key).ok());
  EXPECT_TRUE(to.open(letter()).ok());
  ASSERT_TRUE(receivers.remove(old_key).ok());
  EXPECT_EQ(to.open(letter()).error().code(), Code::kDenied);
  senders = Keyring(new_key);
  EXPECT_TRUE(to.open(letter()).ok());
}

}  // namespace
}  // namespace steppe::gossip

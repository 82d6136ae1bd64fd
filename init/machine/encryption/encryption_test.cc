// With a real TPM emulator and cryptsetup: tests/integration/machines/machine_encryption.sh.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "init/base/bytes.h"
#include "init/base/text.h"
#include "init/machine/encryption/disk_key.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::encryption {
namespace {

struct Exchange {
  std::string command, response;
};

// Expects the recorded commands, in order, and gives the recorded responses.
class RecordedTpm final : public Tpm {
 public:
  explicit RecordedTpm(std::vector<Exchange> exchanges) : exchanges_(std::move(exchanges)) {}
  Result<Secret> transact(std::string_view command) override {
    if (next_ == exchanges_.size()) return Error(Code::kIo, "one command too many");
    if (command != exchanges_[next_].command) return Error(Code::kInvalid, "unexpected " + hex(as_bytes(command)));
    return Secret(exchanges_[next_++].response);
  }

 private:
  std::vector<Exchange> exchanges_;
  size_t next_ = 0;
};

std::string fixture(const std::string& name) { return kernel::read_host_file("tests/data/disk-key-1/" + name).value(); }

std::vector<Exchange> recorded(const std::string& name) {
  const std::string text = fixture(name);
  std::vector<Exchange> out;
  for (const std::string_view line : split(trim(text), '\n'))
    out.push_back({unhex(split(line, ' ').at(0)).value(), unhex(split(line, ' ').at(1)).value()});
  return out;
}

Result<Secret> unseal_fixture(const std::vector<Exchange>& exchanges) {
  const auto open = [&]() -> Result<std::unique_ptr<Tpm>> {
    return std::unique_ptr<Tpm>(std::make_unique<RecordedTpm>(exchanges));
  };
  return unseal_key(open, fixture("disk-key.sealed"));
}

// The commands hold the primary key's template: if they change, installed machines stay locked.
TEST(DiskKey, Version1IsUnsealed) {
  const Result<Secret> key = unseal_fixture(recorded("same-tpm.txt"));
  ASSERT_TRUE(key.ok()) << key.error().message();
  EXPECT_EQ(key->reveal(), trim(fixture("recovery-key.txt")));
  EXPECT_EQ(encode_sealed(decode_sealed(fixture("disk-key.sealed")).value()), fixture("disk-key.sealed"));
}

TEST(DiskKey, AnotherTpmIsNamed) {
  const Result<Secret> key = unseal_fixture(recorded("other-tpm.txt"));
  ASSERT_FALSE(key.ok());
  EXPECT_EQ(key.error().message(), "the key was sealed by another TPM, or this one was cleared");
}

TEST(DiskKey, AResponseThatIsCutShortGivesNoPartOfAKey) {
  const std::vector<Exchange> whole = recorded("same-tpm.txt");
  const std::string expected(trim(fixture("recovery-key.txt")));
  for (size_t which = 0; which < whole.size(); ++which) {
    for (size_t size = 0; size < whole[which].response.size(); ++size) {
      std::vector<Exchange> cut = whole;
      cut[which].response.resize(size);
      const Result<Secret> key = unseal_fixture(cut);
      EXPECT_TRUE(key.ok() ? key->reveal() == expected : key.error().code() == Code::kCorrupt) << which << " " << size;
    }
  }
}

TEST(DiskKey, ADamagedOrNewerFileIsRefused) {
  for (const char* text :
       {"", "steppe-sealed-key ", "steppe-sealed-key 1\npublic AA==\n", "steppe-sealed-key 1\npublic AA==\nprivate !\n",
        "steppe-sealed-key 0\npublic AA==\nprivate AA=="})
    EXPECT_EQ(decode_sealed(text).error().code(), Code::kCorrupt) << text;
  EXPECT_EQ(decode_sealed("steppe-sealed-key 2\n").error().code(), Code::kUnsupported);
}

TEST(DiskKey, ARecoveryKeyIsReadHoweverItIsSpaced) {
  SeededRng rng(1);
  std::set<std::string> seen;
  for (int round = 0; round < 200; ++round) {
    const std::string key = new_key(rng).reveal();
    EXPECT_TRUE(glob_match("?????\?-?????\?-?????\?-?????\?-?????\?-?????\?-?????\?-??????", key)) << key;
    EXPECT_TRUE(seen.insert(key).second);
    std::string typed;
    for (const char c : key)
      typed += c == '-' ? std::string(rng.below(3), rng.chance(1, 2) ? ' ' : '-') : std::string(1, c);
    EXPECT_EQ(parse_key(typed + "\r\n").value().reveal(), key);
    EXPECT_EQ(parse_key(key.substr(1)).error().message(), "a recovery key has 48 digits, not 47");
    EXPECT_FALSE(parse_key("O" + key.substr(1)).ok());
  }
}

}  // namespace
}  // namespace steppe::encryption

#include "agent/raft/node.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "agent/raft/message.h"
#include "agent/raft/node_transfer.h"
#include "init/io/scope.h"
#include "tests/sim/raft_cluster.h"

namespace steppe::raft {
namespace {

struct NoNetwork final : Transport {
  void send(PeerId, std::string) override { ++sent; }
  int sent = 0;
};

// One member on a simulated disk, started by hand.
struct Solo {
  explicit Solo(uint64_t seed = 1) : rng(seed), loop(rng), disk(loop, rng) {}

  template <class T>
  T run(io::Task<T> task) {
    std::optional<T> value;
    auto wrap = [](io::Task<T> inner, std::optional<T>& out) -> io::Task<void> { out.emplace(co_await std::move(inner)); };
    io::start_root(loop, wrap(std::move(task), value), [] {});
    loop.run_until([&] { return value.has_value(); }, std::chrono::minutes(5));
    EXPECT_TRUE(value.has_value());
    return *std::move(value);
  }
  Result<> start() {
    directory = disk.mount();
    machine = std::make_unique<sim::LedgerMachine>([this](const Entry&) { ++applies; });
    Node::Parts parts{.loop = loop, .rng = rng, .directory = *directory, .transport = network, .machine = *machine};
    parts.on_leadership = [this](const Leadership& now) { leaderships.push_back(now); };
    parts.on_failure = [this](const Error& error) { failure = error.message(); };
    node = std::make_unique<Node>(std::move(parts), settings);
    return run(node->start());
  }
  void stop() {
    bool done = false;
    io::start_root(loop, node->stop(), [&done] { done = true; });
    EXPECT_TRUE(loop.run_until([&] { return done; }, std::chrono::minutes(1)));
  }
  static std::string write_of(uint64_t id, size_t size = 100) {
    std::string data(size, 'x');
    store_le(data.data(), id);
    return data;
  }

  SeededRng rng;
  sim::SimLoop loop;
  sim::SimDisk disk;
  NoNetwork network;
  NodeSettings settings{.id = 1, .boot = {1}, .segment = {64 << 10}, .max_entry = {32 << 10}};
  std::unique_ptr<io::Directory> directory;
  std::unique_ptr<sim::LedgerMachine> machine;
  std::unique_ptr<Node> node;
  std::vector<Leadership> leaderships;
  std::string failure;
  int applies = 0;
};

TEST(Node, AQuorumOfOneCommitsWithOneSyncAndTellsItLeads) {
  Solo solo;
  ASSERT_TRUE(solo.start().ok());
  ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  solo.loop.run_for(std::chrono::seconds(1));
  const uint64_t syncs = solo.disk.syncs();
  const auto index = solo.run(solo.node->propose(Solo::write_of(7)));
  ASSERT_TRUE(index.ok()) << index.error().message();
  EXPECT_EQ(*index, 3u);  // after the founding and the leader's own entry
  EXPECT_TRUE(solo.machine->seen().contains(7));
  EXPECT_EQ(solo.disk.syncs() - syncs, 1u);
  EXPECT_EQ(solo.leaderships.back().leader, 1u);
  const auto read = solo.run(solo.node->barrier());
  ASSERT_TRUE(read.ok()) << read.error().message();
  EXPECT_GE(*read, 3u);
  solo.stop();
  EXPECT_EQ(solo.network.sent, 0);
}

TEST(Node, OutstandingWritesShareASync) {
  Solo solo;
  ASSERT_TRUE(solo.start().ok());
  ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  solo.loop.run_for(std::chrono::seconds(1));
  const uint64_t syncs = solo.disk.syncs();
  int done = 0;
  io::Scope scope(solo.loop);
  auto write = [](Node& node, uint64_t id, int& count) -> io::Task<void> {
    const auto index = co_await node.propose(Solo::write_of(id, 40));
    EXPECT_TRUE(index.ok());
    ++count;
  };
  for (uint64_t id = 1; id <= 512; ++id) scope.spawn(write(*solo.node, id, done));
  ASSERT_TRUE(solo.loop.run_until([&] { return done == 512; }, std::chrono::seconds(30)));
  EXPECT_LE(solo.disk.syncs() - syncs, 5u);  // a roll of the segment has its own
  EXPECT_EQ(solo.applies, 512);
  EXPECT_TRUE(solo.loop.run_until([&] { return scope.running() == 0; }, std::chrono::seconds(1)));
  solo.stop();
}

TEST(Node, RestartRestoresSnapshotAndLog) {
  Solo solo;
  solo.settings.snapshot_entries = 50;
  solo.settings.keep_entries = 5;
  ASSERT_TRUE(solo.start().ok());
  ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  for (uint64_t id = 1; id <= 333; ++id) ASSERT_TRUE(solo.run(solo.node->propose(Solo::write_of(id, 900))).ok());
  const uint32_t hash = solo.machine->hash();
  EXPECT_GT(solo.node->metrics().snapshots_taken, 2u);
  solo.stop();
  EXPECT_LE(solo.disk.files().size(), 7u);
  solo.applies = 0;
  ASSERT_TRUE(solo.start().ok());
  ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  EXPECT_EQ(solo.machine->hash(), hash);
  EXPECT_EQ(solo.machine->seen().size(), 333u);
  EXPECT_LT(solo.applies, 100);
  solo.stop();
}

TEST(Node, ALargeStateIsSavedLessOften) {
  const auto snapshots_with = [](Bytes large_state) {
    Solo solo;
    solo.settings.snapshot_entries = 20;
    solo.settings.large_state = large_state;
    EXPECT_TRUE(solo.start().ok());
    EXPECT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
    for (uint64_t id = 1; id <= 400; ++id) EXPECT_TRUE(solo.run(solo.node->propose(Solo::write_of(id))).ok());

    const uint64_t taken = solo.node->metrics().snapshots_taken;
    solo.stop();
    return taken;
  };

  const uint64_t large = snapshots_with({100});
  EXPECT_GE(large, 2u);
  EXPECT_LT(2 * large, snapshots_with(Bytes::mib(16)));
}

size_t log_segments(sim::SimDisk& disk) {
  return static_cast<size_t>(std::ranges::count_if(disk.files(), [](const auto& file) { return file.first.starts_with("log-"); }));
}

// A start takes pages of the log, and adds almost no entries.
TEST(Node, RestartsDoNotPileUpSegments) {
  Solo solo;
  solo.settings.snapshot_bytes = {4 * solo.settings.segment.count};
  for (int life = 0; life < 20; ++life) {
    ASSERT_TRUE(solo.start().ok());
    ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
    solo.loop.run_for(std::chrono::seconds(1));
    EXPECT_LE(log_segments(solo.disk), 5u) << "in life " << life;
    solo.stop();
  }
}

// What a snapshot got to write before the disk was full is what the log needs now.
TEST(Node, ASnapshotWithoutSpaceLeavesNothingBehind) {
  Solo solo;
  solo.settings.snapshot_entries = 100;
  solo.settings.segment = Bytes::mib(1);  // Each write takes a page.
  ASSERT_TRUE(solo.start().ok());
  ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  for (uint64_t id = 1; id <= 90; ++id) ASSERT_TRUE(solo.run(solo.node->propose(Solo::write_of(id))).ok());
  solo.loop.run_for(std::chrono::seconds(1));
  uint64_t used = 0;
  for (const auto& [name, inode] : solo.disk.files()) used += inode->content.size();
  solo.disk.faults.capacity = used + 100;
  for (uint64_t id = 91; id <= 150; ++id) ASSERT_TRUE(solo.run(solo.node->propose(Solo::write_of(id))).ok());
  solo.loop.run_for(std::chrono::seconds(1));
  EXPECT_FALSE(solo.disk.files().contains("snapshot.part"));
  EXPECT_EQ(solo.machine->captures(), 1) << "each write tried again";
  solo.disk.faults.capacity = UINT64_MAX;
  solo.loop.run_for(std::chrono::minutes(2));
  ASSERT_TRUE(solo.run(solo.node->propose(Solo::write_of(151))).ok());
  solo.loop.run_for(std::chrono::seconds(1));
  EXPECT_EQ(solo.node->metrics().snapshots_taken, 1u);
  solo.stop();
}

// A snapshot that stands for an entry which was never applied would lose it for good.
TEST(Node, AnEntryThatCannotBeUnderstoodIsKeptForAVersionThatCan) {
  Solo solo;
  solo.settings.snapshot_entries = 5;
  ASSERT_TRUE(solo.start().ok());
  ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  solo.machine->refuse(20);
  uint64_t id = 0;
  while (solo.run(solo.node->propose(Solo::write_of(++id))).ok()) ASSERT_LT(id, 20u);
  EXPECT_EQ(id, 20u);
  EXPECT_TRUE(solo.node->failed());
  EXPECT_NE(solo.failure.find("write 20 cannot be understood"), std::string::npos) << solo.failure;
  EXPECT_FALSE(solo.run(solo.node->propose(Solo::write_of(21))).ok());
  solo.loop.run_for(std::chrono::minutes(2));
  solo.stop();
  ASSERT_TRUE(solo.start().ok());
  ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  EXPECT_EQ(solo.machine->seen().size(), 20u);
  solo.stop();
}

TEST(Node, BadProposalsGetClearErrors) {
  Solo solo;
  ASSERT_TRUE(solo.start().ok());
  ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  EXPECT_EQ(solo.run(solo.node->propose("")).error().code(), Code::kInvalid);
  const auto big = solo.run(solo.node->propose(std::string(40 << 10, 'x')));
  EXPECT_EQ(big.error().code(), Code::kInvalid);
  EXPECT_NE(big.error().message().find("40960 bytes"), std::string::npos) << big.error().message();
  solo.stop();
  EXPECT_EQ(solo.run(solo.node->propose("x")).error().code(), Code::kUnavailable);
}

TEST(Node, AFailedDiskStopsTheNodeAndNothingIsAcknowledged) {
  Solo solo;
  ASSERT_TRUE(solo.start().ok());
  ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  solo.disk.faults.sync_error_per_million = 1'000'000;
  const auto index = solo.run(solo.node->propose(Solo::write_of(1)));
  ASSERT_FALSE(index.ok());
  EXPECT_EQ(index.error().code(), Code::kUncertain);
  EXPECT_TRUE(solo.node->failed());
  EXPECT_FALSE(solo.failure.empty());
  EXPECT_NE(solo.leaderships.back().role, Role::kLeader);
  solo.stop();
}

TEST(Node, AFullDiskDelaysWritesUntilThereIsSpace) {
  Solo solo;
  ASSERT_TRUE(solo.start().ok());
  ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  solo.loop.run_for(std::chrono::seconds(1));
  solo.disk.faults.capacity = 1;
  uint64_t id = 0;
  while (solo.run(solo.node->propose(Solo::write_of(++id, 20'000), io::Deadline::in(solo.loop, std::chrono::seconds(3)))).ok()) ASSERT_LT(id, 50u);
  EXPECT_FALSE(solo.node->failed());
  const auto refused = solo.run(solo.node->propose(Solo::write_of(id + 1), {}, Node::OnFullDisk::kRefuse));
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().code(), Code::kExhausted);
  EXPECT_NE(refused.error().message().find("no space for the raft log"), std::string::npos) << refused.error().message();
  solo.disk.faults.capacity = UINT64_MAX;
  const auto after = solo.run(solo.node->propose(Solo::write_of(++id)));
  EXPECT_TRUE(after.ok());
  EXPECT_EQ(solo.machine->seen().size(), id);
  solo.stop();
}

TEST(Node, WhoMeetsTheFullDiskHearsOfItAtOnce) {
  Solo solo;
  ASSERT_TRUE(solo.start().ok());
  ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  solo.loop.run_for(std::chrono::seconds(1));
  solo.disk.faults.capacity = 1;
  uint64_t id = 0;
  Result<Index> last = Index{0};
  while (last.ok() && id < 50) last = solo.run(solo.node->propose(Solo::write_of(++id, 20'000), io::Deadline::in(solo.loop, std::chrono::hours(1)), Node::OnFullDisk::kRefuse));
  ASSERT_FALSE(last.ok());
  EXPECT_EQ(last.error().code(), Code::kExhausted);
  solo.disk.faults.capacity = UINT64_MAX;
  solo.loop.run_for(std::chrono::seconds(5));
  EXPECT_TRUE(solo.run(solo.node->propose(Solo::write_of(++id), {}, Node::OnFullDisk::kRefuse)).ok());
  EXPECT_EQ(solo.machine->seen().size(), id) << "what met the full disk was committed when there was space";
  solo.stop();
}

TEST(Node, OnAFullDiskASoleVoterLeadsAfterEachStartAndTakesAWriteThatFreesSpace) {
  Solo solo;
  solo.settings.segment = Bytes::mib(1);
  const auto lead = [&] {
    ASSERT_TRUE(solo.start().ok());
    ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  };
  const auto write = [&](uint64_t id, Node::OnFullDisk full) { return solo.run(solo.node->propose(Solo::write_of(id), {}, full)); };
  lead();
  solo.loop.run_for(std::chrono::seconds(1));
  solo.disk.faults.capacity = 1;
  uint64_t acknowledged = 0;
  while (write(acknowledged + 1, Node::OnFullDisk::kRefuse).ok()) ASSERT_LT(++acknowledged, 1000u);

  for (int life = 0; life < 15; ++life) {
    solo.disk.crash();
    solo.stop();
    lead();
    ASSERT_EQ(solo.machine->seen().size(), acknowledged);
    const Result<Index> refused = write(2000, Node::OnFullDisk::kRefuse);
    ASSERT_FALSE(refused.ok());
    EXPECT_TRUE(refused.error().message().ends_with("`job stop` still works")) << refused.error().message();
  }

  EXPECT_TRUE(write(2001, Node::OnFullDisk::kUseReserve).ok());
  EXPECT_TRUE(write(2002, Node::OnFullDisk::kRefuse).ok());
  solo.loop.run_for(std::chrono::minutes(6));
  EXPECT_FALSE(write(2003, Node::OnFullDisk::kRefuse).ok());
  solo.stop();
}

TEST(Node, BeforeItsEndNobodyWaitsForSpace) {
  Solo solo;
  ASSERT_TRUE(solo.start().ok());
  ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  solo.loop.run_for(std::chrono::seconds(1));
  solo.disk.faults.capacity = 1;
  // One waits already when that is said, the next one comes later.
  const io::Loop::TimerId timer = solo.loop.start_timer(solo.loop.now() + std::chrono::minutes(1), [&] { solo.node->refuse_without_space(); });
  Result<Index> last = Index{0};
  for (uint64_t id = 1; last.ok() && id < 50; ++id) last = solo.run(solo.node->propose(Solo::write_of(id, 20'000)));
  ASSERT_FALSE(last.ok());
  EXPECT_EQ(last.error().code(), Code::kExhausted);
  const auto next = solo.run(solo.node->propose(Solo::write_of(50)));
  ASSERT_FALSE(next.ok());
  EXPECT_EQ(next.error().code(), Code::kExhausted);
  solo.loop.cancel_timer(timer);
  solo.stop();
}

TEST(Node, DamageIsRefusedWithAdvice) {
  Solo solo;
  ASSERT_TRUE(solo.start().ok());
  ASSERT_TRUE(solo.loop.run_until([&] { return solo.node->leadership().established; }, std::chrono::seconds(5)));
  for (uint64_t id = 1; id <= 10; ++id) ASSERT_TRUE(solo.run(solo.node->propose(Solo::write_of(id))).ok());
  solo.stop();
  solo.disk.files()["log-0000000000000001.seg"]->content[300] ^= 4;
  const Result<> started = solo.start();
  ASSERT_FALSE(started.ok());
  EXPECT_EQ(started.error().code(), Code::kCorrupt);
  EXPECT_NE(started.error().message().find("Nothing was altered"), std::string::npos);
}

TEST(Node, AfterAGarbledEndItLeavesElectionsToTheOthersForAWhile) {
  Solo solo;
  solo.settings.boot = {1, 2, 3};
  const auto ask_for_vote = [&](Term term) {
    const Message request{.type = MessageType::kRequestVote, .to = 1, .from = 2, .term = term, .log_term = 9, .index = 9};
    solo.node->receive(2, static_cast<char>(FrameKind::kMessage) + encode_message(request));
    solo.loop.run_for(std::chrono::milliseconds(50));
  };
  ASSERT_TRUE(solo.start().ok());
  ask_for_vote(10);
  ask_for_vote(11);
  solo.stop();
  solo.disk.files().at("log-0000000000000001.seg")->content.replace(kLogPageSize, 2 * kLogPageSize, 2 * kLogPageSize, 'g');

  ASSERT_TRUE(solo.start().ok());
  EXPECT_TRUE(solo.node->log_was_damaged());
  solo.network.sent = 0;
  ask_for_vote(12);
  solo.loop.run_for(std::chrono::seconds(5));
  EXPECT_EQ(solo.network.sent, 0);

  solo.loop.run_for(std::chrono::seconds(10));
  EXPECT_GT(solo.network.sent, 0);
  solo.stop();
}

TEST(Node, BytesFromPeersMayBeAnything) {
  Solo solo;
  solo.settings.boot = {1, 2, 3};
  ASSERT_TRUE(solo.start().ok());
  for (int i = 0; i < 3000; ++i) {
    std::string noise(solo.rng.below(80), '\0');
    for (char& c : noise) c = static_cast<char>(solo.rng.next());
    if (!noise.empty()) noise[0] = static_cast<char>(solo.rng.below(7));
    solo.node->receive(solo.rng.below(4), noise);
    if (i % 50 == 0) solo.loop.run_for(std::chrono::milliseconds(10));
  }
  EXPECT_GT(solo.node->metrics().refused_messages, 100u);
  EXPECT_FALSE(solo.node->failed());
  solo.stop();
}

}  // namespace
}  // namespace steppe::raft

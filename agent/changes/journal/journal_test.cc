#include <gtest/gtest.h>

#include <filesystem>
#include <format>

#include "agent/changes/journal/search.h"
#include "agent/changes/journal/writer.h"
#include "agent/schema/codec.h"
#include "init/io/path_file.h"
#include "init/io/scope.h"
#include "tests/sim/sim_disk.h"

namespace steppe::changes {
namespace {

using namespace std::chrono_literals;
using Objects = std::vector<std::string>;

template <class T>
io::Task<void> keep_value(io::Task<T> task, std::optional<T>& out) {
  out.emplace(co_await std::move(task));
}

// One server's disk, with the agent that writes to it.
class Shelves {
 public:
  explicit Shelves(uint64_t seed = 1) : rng(seed) { start(); }
  ~Shelves() { stop(); }

  template <class T>
  T finish(io::Task<T> task) {
    std::optional<T> out;
    io::start_root(loop, keep_value(std::move(task), out), [] {});
    EXPECT_TRUE(loop.run_until([&] { return out.has_value(); }, 1h));
    return std::move(out).value();
  }

  void start() {
    directory_ = disk.mount();
    journal = std::make_unique<Journal>(loop, *directory_, rng);
    writer = std::make_unique<Writer>(loop, *journal);
    stop_ = {};
    is_running_ = true;
    io::start_root(loop, writer->run(stop_.get_token()), [this] { is_running_ = false; });
    loop.run_for(1s);
  }

  void stop() {
    stop_.request_stop();
    EXPECT_TRUE(loop.run_until([this] { return !is_running_; }, 1h));
  }

  void cut_power() {
    disk.crash();
    stop();
    start();
  }

  void add(const std::string& object, Shelf shelf = Shelf::kPeople, size_t padding = 0) {
    schema::Change change;
    change.set_kind(shelf == Shelf::kRefusals ? "refusal" : "change");
    change.set_object(object);
    change.set_detail(std::string(padding, 'x'));
    writer->add(shelf, change);
  }

  void settle() {
    bool is_over = false;
    io::start_root(loop, writer->settle({}), [&] { is_over = true; });
    EXPECT_TRUE(loop.run_until([&] { return is_over; }, 1h));
  }

  Objects find(Question question = {.limit = 100'000}) {
    Objects out;
    const auto found = finish(search_journal(loop, *journal, std::move(question), {}));
    for (const schema::Change& change : found.value()) out.push_back(change.object());
    return out;
  }

  SeededRng rng;
  sim::SimLoop loop{rng};
  sim::SimDisk disk{loop, rng};
  std::unique_ptr<Journal> journal;
  std::unique_ptr<Writer> writer;

 private:
  std::unique_ptr<io::Directory> directory_;
  std::stop_source stop_;
  bool is_running_ = false;
};

// Returns whether every settled record is there after each of some power cuts in the middle of a write.
bool keeps_settled_records(Shelves& shelves) {
  Objects settled;
  for (int round = 0; round < 5; ++round) {
    for (uint64_t left = 1 + shelves.rng.below(5); left > 0; --left) {
      settled.push_back(std::to_string(settled.size()));
      shelves.add(settled.back());
      shelves.settle();
    }

    for (int i = 0; i < 20; ++i) shelves.add("unsettled", Shelf::kPeople, 300);
    const uint64_t last_operation = shelves.disk.operations() + 1 + shelves.rng.below(3);
    shelves.loop.run_until([&] { return shelves.disk.operations() >= last_operation; }, 1s);
    shelves.cut_power();

    Objects found = shelves.find();
    std::erase(found, "unsettled");
    if (found != settled) return false;
  }
  return true;
}

TEST(ChangeJournal, SettledRecordsOutlastPowerCuts) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    Shelves shelves(seed);
    EXPECT_TRUE(keeps_settled_records(shelves)) << "seed " << seed;
  }
}

TEST(ChangeJournal, ADiskThatSkipsSyncsIsCaught) {
  Shelves shelves;
  shelves.disk.lies.skip_sync = [](const std::string&) { return true; };
  EXPECT_FALSE(keeps_settled_records(shelves));
}

TEST(ChangeJournal, ATornCopyIsCompletedWithoutAHole) {
  Shelves origin;
  for (int i = 0; i < 40; ++i) origin.add(std::to_string(i), Shelf::kPeople, 200);
  origin.settle();
  const std::string name = origin.journal->segments().begin()->first;
  const std::string bytes = origin.finish(origin.journal->read(name, 0, kSegmentBytes)).value();

  for (uint64_t seed = 2; seed <= 50; ++seed) {
    Shelves copy(seed);
    const std::string_view first = whole_lines(std::string_view(bytes).substr(0, 1000));
    ASSERT_TRUE(copy.finish(copy.journal->append_copy(name, 0, first)).ok());
    copy.disk.lies.skip_sync = [](const std::string&) { return true; };
    ASSERT_TRUE(copy.finish(copy.journal->append_copy(name, first.size(), bytes.substr(first.size()))).ok());
    copy.disk.lies = {};
    copy.cut_power();

    const uint64_t size = copy.journal->size_of(name);
    ASSERT_TRUE(copy.finish(copy.journal->append_copy(name, size, bytes.substr(size))).ok());
    EXPECT_EQ(copy.finish(copy.journal->read(name, 0, kSegmentBytes)).value(), bytes) << "seed " << seed;
  }
}

TEST(ChangeJournal, ACopyOfAnotherFileIsRefused) {
  Shelves shelves;
  for (const char* name : {"../raft/log", "changes-1.people.1.2/../x", "changes-2.people.1.2", "changes-1.other.1.2"})
    EXPECT_FALSE(shelves.finish(shelves.journal->append_copy(name, 0, "{}\n")).ok()) << name;
}

TEST(ChangeJournal, AFloodOfRefusalsDisplacesNoChange) {
  Shelves shelves;
  shelves.add("the policy");
  for (int batch = 0; batch < 24; ++batch) {
    for (int i = 0; i < 16; ++i) shelves.add(std::format("flood {}", batch), Shelf::kRefusals, 32 << 10);
    shelves.settle();
  }
  shelves.loop.run_for(1s);

  EXPECT_EQ(shelves.find({.kind = "change", .limit = 5}), Objects{"the policy"});
  EXPECT_EQ(shelves.find({.object = "flood 0", .limit = 5}), Objects{});
  EXPECT_EQ(shelves.find({.limit = 1}), Objects{"flood 23"});
  size_t bytes = 0;
  for (const auto& [name, file] : shelves.disk.files()) bytes += file->content.size();
  EXPECT_LE(bytes, (8 << 20) + 1000);
}

TEST(ChangeJournal, OldRecordsGoAndAreNotCopiedBack) {
  Shelves shelves;
  shelves.add("old");
  shelves.settle();
  const Journal::Segment old = shelves.journal->segments().begin()->second;
  shelves.loop.shift_wall(std::chrono::days(60));
  shelves.add("newer");
  shelves.cut_power();
  shelves.add("newest");
  shelves.loop.shift_wall(std::chrono::days(31));
  shelves.loop.run_for(2h);

  const Objects left = shelves.find();
  EXPECT_FALSE(std::ranges::contains(left, "old"));
  EXPECT_TRUE(std::ranges::contains(left, "newest"));
  EXPECT_FALSE(shelves.journal->lacks(old.name.text(), old.size, old.newest));
}

TEST(ChangeJournal, RecordsWaitWhileTheDiskFails) {
  Shelves shelves;
  shelves.disk.faults.sync_error_per_million = 1'000'000;
  shelves.add("during");
  shelves.settle();
  EXPECT_FALSE(shelves.writer->trouble().empty());
  EXPECT_FALSE(shelves.writer->writes_at_once());

  shelves.disk.faults = {};
  shelves.loop.run_for(10s);
  EXPECT_EQ(shelves.writer->trouble(), "");
  shelves.cut_power();
  EXPECT_EQ(shelves.find(), Objects{"during"});
}

TEST(ChangeJournal, ABurstCostsFourSyncsASecond) {
  Shelves shelves;
  shelves.loop.run_for(1min);
  EXPECT_TRUE(shelves.writer->writes_at_once());
  const uint64_t before = shelves.disk.syncs();
  for (int i = 0; i < 1000; ++i) {
    shelves.add("burst");
    shelves.loop.run_for(10ms);
  }

  EXPECT_FALSE(shelves.writer->writes_at_once());
  EXPECT_LE(shelves.disk.syncs() - before, Writer::kQuickWrites + 4U * 10 + 4);
  shelves.settle();
  EXPECT_EQ(shelves.find().size(), 1000U);
}

TEST(ChangeJournal, ASearchGivesTheNewestInOrderAlsoAfterTheClockWasSetBack) {
  Shelves shelves;
  for (const char* object : {"A \"quoted\" one", "b", "c"}) {
    shelves.add(object, object[0] == 'b' ? Shelf::kPrograms : Shelf::kPeople);
    shelves.loop.run_for(1min);
  }
  const int64_t now = shelves.loop.wall().unix_ns;
  shelves.loop.shift_wall(-1h);
  shelves.add("earlier");
  shelves.settle();

  EXPECT_EQ(shelves.find({.limit = 2}), (Objects{"b", "c"}));
  EXPECT_EQ(shelves.find({.until = now - Duration(30min).count(), .limit = 9}), Objects{"earlier"});
  EXPECT_EQ(shelves.find({.since = now - Duration(90s).count(), .limit = 9}), Objects{"c"});
  EXPECT_EQ(shelves.find({.object = "a \"quo", .limit = 9}).size(), 1U);
}

TEST(ChangeJournal, DamageCostsOnlyTheLinesThatItHits) {
  std::string lines;
  for (int i = 0; i < 50; ++i) {
    schema::Change change;
    change.set_time(1'700'000'000'000'000'000 + i);
    change.set_object(std::to_string(i));
    lines += schema::write_json(change) + "\n";
  }

  for (uint64_t seed = 1; seed <= 500; ++seed) {
    SeededRng rng(seed);
    std::string damaged = lines;
    damaged[rng.below(damaged.size())] = static_cast<char>(rng.below(256));
    EXPECT_GE(search_lines(damaged, {.limit = 99}).size(), 48U) << "seed " << seed;
  }
}

TEST(ChangeJournal, ReadsFormat1) {
  Shelves shelves;
  std::vector<std::string> stored;
  for (const auto& entry : std::filesystem::directory_iterator("tests/data/changes-1")) {
    const std::string bytes = io::read_path(entry.path(), Bytes::mib(1)).value();
    ASSERT_TRUE(shelves.finish(shelves.journal->append_copy(entry.path().filename(), 0, bytes)).ok());
    for (std::string_view rest = bytes; !rest.empty();) stored.emplace_back(take_last_line(rest));
  }
  shelves.cut_power();

  std::vector<std::string> read;
  const auto found = shelves.finish(search_journal(shelves.loop, *shelves.journal, {.limit = 9}, {}));
  for (const schema::Change& change : found.value()) read.push_back(schema::write_json(change));
  std::ranges::sort(stored, {}, time_of_line);
  EXPECT_EQ(read, stored);
  EXPECT_EQ(read.size(), 4U);
}

}  // namespace
}  // namespace steppe::changes

#include "agent/raft/snapshot_receiver.h"

#include <gtest/gtest.h>

#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_loop.h"

namespace steppe::raft {
namespace {

struct CollectedState final : StagedState {
  Result<> feed(std::string_view piece) override {
    if (piece == "refused") return Error(Code::kUnsupported, "a newer format");
    pieces.emplace_back(piece);
    return {};
  }
  io::Task<Result<>> install() override { co_return Result<>(); }

  std::vector<std::string> pieces;
};

class Receiving : public testing::Test {
 protected:
  template <class T>
  static io::Task<void> store(io::Task<T> task, std::optional<T>& result) {
    result.emplace(co_await std::move(task));
  }
  void complete(io::Task<void> task) {
    bool done = false;
    io::start_root(loop_, std::move(task), [&done] { done = true; });
    EXPECT_TRUE(loop_.run_until([&done] { return done; }, std::chrono::hours(1)));
  }
  template <class T>
  T run(io::Task<T> task) {
    std::optional<T> result;
    complete(store(std::move(task), result));
    return *std::move(result);
  }

  std::string file_of(const std::vector<std::string>& pieces) {
    const auto writer = *run(SnapshotWriter::create(*directory_, "made", {7, 2, {}}));
    for (const std::string& piece : pieces) EXPECT_TRUE(run(writer->write(piece)).ok());
    EXPECT_TRUE(run(writer->finish()).ok());
    return disk_.files().at(SnapshotName{7, 2}.text())->content;
  }

  Result<SnapshotPoint> receive(std::string_view bytes, size_t most_at_once) {
    SnapshotReceiver receiver(loop_, *run(directory_->open("got", io::OpenMode::kCreate)),
                              std::make_unique<CollectedState>());
    Result<> taken;
    while (taken.ok() && !bytes.empty()) {
      const std::string_view some = bytes.substr(0, 1 + rng_.below(most_at_once));
      taken = run(receiver.append(some));
      bytes.remove_prefix(some.size());
    }

    Result<SnapshotPoint> point = taken.ok() ? run(receiver.finish()) : taken.error();
    complete(receiver.settle());
    staged_ = receiver.take_staged();
    return point;
  }

  SeededRng rng_{1};
  sim::SimLoop loop_{rng_};
  sim::SimDisk disk_{loop_, rng_};
  std::unique_ptr<io::Directory> directory_ = disk_.mount();
  std::unique_ptr<StagedState> staged_;
};

TEST_F(Receiving, WritesTheFileAndStagesItsPieces) {
  std::vector<std::string> pieces(20);
  for (std::string& piece : pieces) piece.assign(1 + rng_.below(kMaxSnapshotChunk), static_cast<char>(rng_.next()));
  const std::string file = file_of(pieces);

  EXPECT_EQ(receive(file, 300'000).value().index, 7u);
  EXPECT_TRUE(disk_.files().at("got")->content == file);
  EXPECT_TRUE(static_cast<CollectedState&>(*staged_).pieces == pieces);
}

TEST_F(Receiving, RefusesAFileThatIsChangedCutOrLonger) {
  const std::string file = file_of({"one", "two"});
  EXPECT_TRUE(receive(file, 1).ok());
  EXPECT_EQ(receive(file + "x", 9).error().code(), Code::kCorrupt);

  for (size_t at = 0; at < file.size(); ++at) {
    std::string changed = file;
    changed[at] ^= 4;
    const bool in_version = at / 4 == 1;
    EXPECT_EQ(receive(changed, 9).error().code(), in_version ? Code::kUnsupported : Code::kCorrupt) << at;
    EXPECT_EQ(receive(file.substr(0, at), 9).error().code(), Code::kCorrupt) << at;
  }
}

TEST_F(Receiving, KeepsTheFileWhenTheMachineRefusesAPiece) {
  EXPECT_TRUE(receive(file_of({"one", "refused", "two"}), 9).ok());
  EXPECT_EQ(staged_, nullptr);
}

TEST_F(Receiving, ReportsAFullDisk) {
  const std::string file = file_of(std::vector(5, std::string(kMaxSnapshotChunk, 'x')));
  disk_.faults.capacity = file.size() + 1000;
  EXPECT_EQ(receive(file, 300'000).error().code(), Code::kExhausted);
}

}  // namespace
}  // namespace steppe::raft

#pragma once

#include <functional>
#include <optional>
#include <string>

#include "agent/raft/node.h"
#include "init/base/assert.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_loop.h"

namespace steppe::sim {

// A leader, and a learner that needs its snapshot of `pieces` times `piece_bytes`. Nothing passes between them until
// `carry` is set.
class RaftPair {
 public:
  struct Member final : raft::Transport, raft::StateMachine {
    struct Image final : raft::SnapshotSource {
      Image(size_t pieces, size_t bytes) : left(pieces), size(bytes) {}
      io::Task<Result<std::string>> next() override {
        if (left == 0) co_return std::string();
        co_return std::string(size, static_cast<char>(--left));
      }
      size_t left, size;
    };
    Member(RaftPair& of, const raft::NodeSettings& settings)
        : pair(of),
          id(settings.id),
          disk(of.loop, of.rng),
          directory(disk.mount()),
          node({.loop = of.loop, .rng = of.rng, .directory = *directory, .transport = *this, .machine = *this},
               settings) {}

    void send(raft::PeerId to, std::string bytes) override {
      const std::optional<Duration> delay = pair.carry ? pair.carry(bytes) : std::nullopt;
      if (!delay) return;
      pair.loop.start_timer(pair.loop.now() + *delay, [this, to, bytes = std::move(bytes)] {
        (to == 1 ? pair.leader : pair.learner).node.receive(id, bytes);
      });
    }
    Result<> apply(std::span<const raft::Entry>) override { return {}; }
    std::unique_ptr<raft::SnapshotSource> capture() override {
      return std::make_unique<Image>(pair.pieces_, pair.piece_bytes_);
    }
    io::Task<Result<>> restore(raft::SnapshotSource& image) override {
      const std::unique_ptr<raft::SnapshotSource> original = capture();
      while (true) {
        STEPPE_CO_TRY(const std::string piece, co_await image.next());
        STEPPE_CO_TRY(const std::string wanted, co_await original->next());
        if (piece != wanted) co_return Error(Code::kCorrupt, "another state than was sent");
        if (piece.empty()) co_return Result<>();
      }
    }

    RaftPair& pair;
    raft::PeerId id;
    SimDisk disk;
    std::unique_ptr<io::Directory> directory;
    raft::Node node;
  };

  RaftPair(size_t pieces, size_t piece_bytes) : pieces_(pieces), piece_bytes_(piece_bytes) {
    run(leader.node.start());
    run(learner.node.start());
    STEPPE_ASSERT(loop.run_until([this] { return leader.node.leadership().established; }, kPatience));
    run(leader.node.change_members({.changes = {{raft::ChangeType::kAddLearner, 2}}}));
    write_and_compact();
  }
  ~RaftPair() {
    finish(leader.node.stop());
    finish(learner.node.stop());
  }

  void write_and_compact() {
    run(leader.node.propose("x"));
    run(leader.node.take_snapshot());
  }
  bool catches_up() {
    return loop.run_until([this] { return learner.node.metrics().applied == leader.node.metrics().applied; },
                          kPatience);
  }

  // How long a frame is on its way; nullopt: it is lost. May change the frame.
  std::function<std::optional<Duration>(std::string& frame)> carry;
  SeededRng rng{1};
  SimLoop loop{rng};
  Member leader{*this, {.id = 1, .boot = {1}, .segment = {16 << 10}, .max_entry = {1024}, .keep_entries = 0}};
  Member learner{*this, {.id = 2, .segment = {16 << 10}, .max_entry = {1024}}};

 private:
  static constexpr Duration kPatience = std::chrono::minutes(30);

  template <class T>
  static io::Task<void> succeed(io::Task<T> task) {
    const T result = co_await std::move(task);
    STEPPE_ASSERT(result.ok());
  }
  template <class T>
  void run(io::Task<T> task) {
    finish(succeed(std::move(task)));
  }
  void finish(io::Task<void> task) {
    bool done = false;
    io::start_root(loop, std::move(task), [&done] { done = true; });
    STEPPE_ASSERT(loop.run_until([&done] { return done; }, kPatience));
  }

  size_t pieces_, piece_bytes_;
};

}  // namespace steppe::sim

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "agent/client/api/client_api.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/bytes.h"
#include "init/io/epoll_loop.h"
#include "init/sys/kernel/descriptor_io.h"

namespace steppe::client {
namespace {

using namespace std::chrono_literals;
using endpoint::Outcome;

// A command that has ended and left what it wrote in its pipes.
class EndedSession final : public drivers::ExecSession {
 public:
  EndedSession(const std::string& output, bool held_open) {
    for (kernel::Pipe* pipe : {&out_, &err_}) *pipe = *kernel::make_pipe();
    EXPECT_EQ(::write(out_.write.get(), output.data(), output.size()), static_cast<ssize_t>(output.size()));
    err_.write.reset();
    if (!held_open) out_.write.reset();
    for (int fd : {out_.read.get(), err_.read.get()}) EXPECT_EQ(::fcntl(fd, F_SETFL, O_NONBLOCK), 0);
  }
  int terminal() const override { return -1; }
  int stdin_fd() const override { return -1; }
  int stdout_fd() const override { return out_.read.get(); }
  int stderr_fd() const override { return err_.read.get(); }
  void close_stdin() override {}
  int wait_fd() const override { return ended_.get(); }
  Result<drivers::ExitResult> reap() override { return drivers::ExitResult{3}; }
  Result<> signal(int) override { return {}; }
  Result<> resize(uint16_t, uint16_t) override { return {}; }

 private:
  kernel::Pipe out_, err_;
  kernel::Fd ended_{::eventfd(1, EFD_CLOEXEC)};
};

// A peer that takes its time for each message.
class SlowPeer final : public endpoint::Stream {
 public:
  SlowPeer(io::Loop& loop, Duration each) : loop_(loop), each_(each), never_(loop) {}
  io::Task<Outcome<std::unique_ptr<schema::StreamReply>>> receive(io::Deadline deadline) override {
    (void)co_await never_.wait(deadline);
    co_return std::unique_ptr<schema::StreamReply>();
  }
  io::Task<Outcome<>> send(std::unique_ptr<schema::StreamReply> message, io::Deadline deadline) override {
    Result<> slept = co_await io::sleep_for(loop_, each_, deadline.stop);
    if (!slept.ok()) co_return slept.error();
    taken.push_back(message->payload());
    co_return Outcome<>();
  }
  void finish() override { finished = true; }
  std::vector<std::string> taken;
  bool finished = false;

 private:
  io::Loop& loop_;
  Duration each_;
  io::Event never_;
};

io::Task<void> relay(io::Loop& loop, EndedSession& session, SlowPeer& peer, Duration quiet) {
  Outcome<> done = co_await run_exec(loop, session, false, peer, {}, quiet);
  EXPECT_TRUE(done.ok());
}

size_t output_bytes(const SlowPeer& peer) {
  size_t out = 0;
  for (const std::string& message : peer.taken) {
    const std::string_view begin = R"({"stdout":{"data":")";
    if (message.starts_with(begin)) out += unbase64(message.substr(begin.size(), message.size() - begin.size() - 3)).value_or("").size();
  }
  return out;
}

TEST(ExecRelay, ASlowPeerGetsAllThatTheCommandWrote) {
  auto loop = *io::EpollLoop::create(1);
  EndedSession session(std::string(60'000, 'x'), false);
  SlowPeer peer(*loop, 50ms);
  io::start_root(*loop, relay(*loop, session, peer, 10ms), [&] { loop->stop(); });
  loop->run();
  EXPECT_EQ(output_bytes(peer), 60'000u);
  ASSERT_FALSE(peer.taken.empty());
  EXPECT_EQ(peer.taken.back(), R"({"exited":true,"result":{"exit_code":3}})");
  EXPECT_TRUE(peer.finished);
}

TEST(ExecRelay, WhoKeepsThePipesOpenIsNotWaitedForLong) {
  auto loop = *io::EpollLoop::create(1);
  EndedSession session("said\n", true);
  SlowPeer peer(*loop, 0ms);
  io::start_root(*loop, relay(*loop, session, peer, 20ms), [&] { loop->stop(); });
  loop->run();
  EXPECT_EQ(output_bytes(peer), 5u);
  EXPECT_TRUE(peer.finished);
}

}  // namespace
}  // namespace steppe::client

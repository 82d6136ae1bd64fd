#include "agent/fetch/partial_file.h"

#include <gtest/gtest.h>

#include "agent/fetch/resuming_get.h"
#include "init/io/scope.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/process.h"
#include "tests/sim/sim_loop.h"

namespace steppe::client::partial_test {

// Sends one answer and closes.
class CannedStream final : public io::Stream {
 public:
  CannedStream(std::string answer, std::string& requests) : answer_(std::move(answer)), requests_(requests) {}

  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline) override {
    std::ranges::copy(as_bytes(answer_), into.begin());
    co_return std::exchange(answer_, {}).size();
  }
  io::Task<Result<>> write(ByteView bytes, io::Deadline) override {
    requests_ += as_text(bytes);
    co_return Result<>();
  }
  Result<> shutdown_write() override { return {}; }
  io::Address peer() const override { return {}; }

 private:
  std::string answer_;
  std::string& requests_;
};

// The tests write an answer from its status on, with bare line feeds.
std::string as_http(const std::string& answer) {
  std::string out = "HTTP/1.1 " + answer.substr(0, 3) + " Reason";
  for (const char c : answer.substr(3)) out += c == '\n' ? "\r\n" : std::string(1, c);
  return out;
}

class Resuming : public testing::Test, public Connector {
 protected:
  static kernel::Fd file_with(const std::string& content) {
    kernel::Fd file = kernel::memory_file("test").value();
    EXPECT_TRUE(kernel::write_all(file, "test", as_bytes(content)).ok());
    return file;
  }

  io::Task<Result<std::unique_ptr<io::Stream>>> connect(Url, bool, io::Deadline) override {
    if (asked == answers.size()) co_return Error(Code::kIo, "refused");
    co_return std::unique_ptr<io::Stream>(std::make_unique<CannedStream>(as_http(answers[asked++]), requests));
  }

  io::Task<void> download(PartialFile& file, std::string& content) {
    const auto request = [] { return HttpGetRequest{Url::parse("http://files/a").value()}; };
    const Result<HttpAnswer> answer = co_await resuming_get(*this, request, file, {});
    content = answer.ok() ? "" : "failed at ";

    const auto gather = [&content](ByteView bytes) {
      content += as_text(bytes);
      return Result<>();
    };
    EXPECT_TRUE(file.replay(gather).ok());
  }

  // Goes on with the first five bytes of the fixture, which are all that were synced.
  std::string resume_with(std::vector<std::string> canned) {
    answers = std::move(canned);
    asked = 0;
    PartialFile file = PartialFile::open(loop, file_with("01234torn"), file_with(mark)).value();

    std::string content;
    io::start_root(loop, download(file, content), [] {});
    loop.run_for(std::chrono::seconds(1));
    return content;
  }

  SeededRng rng{1};
  sim::SimLoop loop{rng};
  const std::string mark = kernel::read_host_file("tests/data/downloads-1/mark").value();
  std::vector<std::string> answers;
  size_t asked = 0;
  std::string requests;
};

TEST_F(Resuming, GoesOnThroughBrokenAndShortAnswers) {
  EXPECT_EQ(resume_with({"206\nContent-Range: bytes 5-9/10\nContent-Length: 5\n\n56",
                         "206\nContent-Range: bytes 7-7/10\n\n7", "206\nContent-Range: bytes 8-9/10\n\n89"}),
            "0123456789");
  EXPECT_TRUE(requests.contains("If-Range: \"v1\"\r\nRange: bytes=5-")) << requests;
}

TEST_F(Resuming, AChangedSourceIsNeverMixedWithTheOld) {
  const std::string whole = "200\nETag: \"v2\"\n\nnew";
  EXPECT_EQ(resume_with({whole}), "new");
  EXPECT_EQ(resume_with({"206\nETag: \"v2\"\nContent-Range: bytes 5-5/6\n\nx", whole}), "new");
  EXPECT_EQ(resume_with({"206\nContent-Range: bytes 4-5/6\n\nxx", whole}), "new");
  EXPECT_EQ(resume_with({"416\n\n", whole}), "new");
}

TEST_F(Resuming, EndsWithoutProgressAndKeepsWhatItHas) {
  EXPECT_EQ(resume_with({"503\n\n"}), "failed at 01234");
  EXPECT_EQ(resume_with(std::vector<std::string>(9, "200\nETag: \"v1\"\nContent-Length: 10\n\n012")), "failed at 012");
  EXPECT_EQ(asked, 2U);
}

TEST_F(Resuming, NoDamagedMarkVouchesForMoreThanIsThere) {
  for (int round = 0; round < 500; ++round) {
    std::string damaged = mark.substr(0, mark.size() - rng.below(3));
    damaged[rng.below(damaged.size())] = static_cast<char>(rng.below(256));
    EXPECT_LE(PartialFile::open(loop, file_with("01234"), file_with(damaged)).value().size(), 5U);
  }
}

}  // namespace steppe::client::partial_test

#include <gmock/gmock.h>

#include <filesystem>
#include <format>
#include <fstream>

#include "agent/client/docker_socket/documents.h"
#include "agent/client/docker_socket/log_reader.h"
#include "drivers/executor/program/log_file.h"
#include "init/base/rng.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client::docker {
namespace {

using testing::HasSubstr;
using Unfinished = logs::LineCursor::Unfinished;

constexpr int64_t kSecond = 1'000'000'000;

Result<Request> get(const std::string& path, std::string_view query = "") {
  STEPPE_TRY(http::Query parsed, http::Query::parse(query));
  return parse_request({.method = "GET", .path = path, .query = std::move(parsed)});
}

Container web() {
  return {.id = "abc",
          .name = "web-1",
          .space = "shop",
          .job_id = "web",
          .image = "host:5000/web:1",
          .labels = {{"a", "b"}},
          .running = true};
}

TEST(DockerRequest, ReadsRoutesAndParameters) {
  const Result<Request> logs = get("/v1.24/containers//web%201/logs", "stderr=true&tail=all&since=12.5&until=0");
  ASSERT_TRUE(logs.ok());
  EXPECT_EQ(logs->container, "web 1");
  EXPECT_EQ(logs->since->unix_ns, 12'500'000'000);
  EXPECT_FALSE(logs->tail || logs->until || logs->standard_output);

  EXPECT_EQ(get("/version")->route, Route::kVersion);
  EXPECT_THAT(get("/v1.45/containers/a/archive").error().message(),
              HasSubstr("GET /containers/a/archive is not served"));
  EXPECT_THAT(get("/events", "since=99999999999").error().message(), HasSubstr("since: expected seconds"));
  EXPECT_THAT(get("/events", R"(filters={"node":["a"]})").error().message(), HasSubstr("invalid filter 'node'"));
}

TEST(DockerRequest, DamagedQueriesAreTakenOrInvalid) {
  SeededRng rng(1);
  int refused = 0;
  for (int round = 0; round < 3000; ++round) {
    std::string query = R"(limit=2&since=1.5&filters={"name":["^w.*"],"label":{"a=b":true}})";
    query[rng.below(query.size())] = static_cast<char>(rng.next());
    query.erase(rng.below(query.size()), rng.below(4));

    const Result<Request> request = get("/containers/json", query);
    if (request.ok()) continue;
    ASSERT_EQ(request.error().code(), Code::kInvalid) << query;
    ++refused;
  }
  EXPECT_GT(refused, 1000);
}

TEST(DockerFilters, MatchAsDockerDoes) {
  const std::pair<const char*, bool> cases[] = {{R"({"label":["a"]})", true},
                                                {R"({"label":["a=b","c"]})", false},
                                                {R"({"label":{"c":false}})", true},
                                                {R"({"name":["x","^/web"]})", true},
                                                {R"({"id":["ab"],"status":["exited"]})", false},
                                                {R"({"ancestor":["host:5000/web"]})", true}};
  for (const auto& [text, matches] : cases)
    EXPECT_EQ(Filters::parse(text, "label name id status ancestor")->matches(web()), matches) << text;
}

TEST(DockerReader, GrantsDoNotAddUpToMoreThanEachGives) {
  const std::vector<drivers::SocketGrant> grants = {{"ops", "*", {"sh*"}, false}, {"ops", "*", {}, true}};
  EXPECT_TRUE(Reader("ops", "a", grants).sees(web()));
  EXPECT_FALSE(Reader("ops", "a", grants).reads_logs(web()));
  EXPECT_FALSE(Reader("dev", "web", grants).sees(web()));
  EXPECT_FALSE(Reader("dev", "web", grants).reads_logs(web()));
  EXPECT_FALSE(Reader("shop", "db", grants).reads_logs(web()));
  EXPECT_TRUE(Reader("shop", "web", grants).reads_logs(web()));
}

TEST(DockerContainerList, KeepsABoundedHistory) {
  ContainerList list;
  Container container = web();
  for (size_t i = 0; i < 2 * ContainerList::kKeptEvents; ++i) {
    container.running = i % 2 == 0;
    list.put(container);
  }
  EXPECT_EQ(list.next_serial() - list.first_serial(), ContainerList::kKeptEvents);
  EXPECT_EQ(list.event(list.next_serial() - 1).action, "die");

  EXPECT_TRUE(list.expire({kSecond}).empty());
  EXPECT_THAT(list.expire({3600 * kSecond}), testing::ElementsAre("abc"));
  EXPECT_EQ(list.event(list.next_serial() - 1).action, "destroy");
}

class DockerLogs : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(::mkdtemp(base_.data()), nullptr);
    for (const char* path : {"/alloc/logs", "/t/private"}) std::filesystem::create_directories(base_ + path);
    alloc_ = *kernel::Beneath::at(base_);
  }
  void TearDown() override { std::filesystem::remove_all(base_); }

  // Writes by the executor's own code, a second after the last time.
  void append(size_t stream, const std::string& text) {
    streams_[stream].write(text.data(), text.size(), ++seconds_ * kSecond);
    streams_[stream].times().flush();
  }

  void start(uint64_t file_size, uint32_t files = 1000) {
    logs_ = *alloc_->open_directory("alloc/logs");
    private_ = *alloc_->open_directory("t/private");
    for (const int i : {0, 1}) {
      streams_[i].times().place(private_.get(), i == 0 ? "log-times.stdout." : "log-times.stderr.");
      ASSERT_EQ(streams_[i].open(logs_.get(), i == 0 ? "t.stdout." : "t.stderr.", 0, files, file_size), 0);
    }
  }

  static std::string drain(LogReader& reader) {
    std::string out;
    for (std::string piece = reader.next(); !piece.empty(); piece = reader.next()) {
      EXPECT_LT(piece.size(), 2 * LogReader::kPiece);
      for (std::string_view rest = piece; !rest.empty();) {
        const size_t size = static_cast<uint8_t>(rest[6]) * size_t{256} + static_cast<uint8_t>(rest[7]);
        out += rest.substr(8, size);
        rest.remove_prefix(8 + size);
      }
    }
    return out;
  }

  // As a new agent would.
  std::string read(std::string_view query) {
    const Request request = *get("/containers/a/logs", query);
    LogReader reader(*alloc_, "t", request);
    EXPECT_TRUE(reader.look(Unfinished::kTake).ok());
    return drain(reader);
  }

  std::string base_ = "/tmp/docker-logs-XXXXXX";
  std::optional<kernel::Beneath> alloc_;
  kernel::Fd logs_, private_;
  executor::LogFile streams_[2];
  int64_t seconds_ = 0;
};

TEST_F(DockerLogs, MergesStreamsAndSelectsByTimeAndTail) {
  start(5);
  append(0, "a\nb\n");
  append(1, "c\n");
  append(0, "d");
  append(0, "e\n");

  EXPECT_EQ(read("stdout=1&stderr=1"), "a\nb\nc\nde\n");
  EXPECT_EQ(read("stdout=1&stderr=1&tail=3"), "b\nc\nde\n");
  EXPECT_EQ(read("stdout=1&tail=0"), "");
  EXPECT_EQ(read("stdout=1&stderr=1&since=2&until=2&timestamps=1"), "1970-01-01T00:00:02.000000000Z c\n");
}

TEST_F(DockerLogs, AFollowerGetsEveryByteOnce) {
  const Request request = *get("/containers/a/logs", "stdout=1");
  LogReader reader(*alloc_, "t", request);
  start(100'000);
  SeededRng rng(2);
  std::string written, got;
  for (int round = 0; round < 800; ++round) {
    const std::string text = std::string(rng.below(rng.chance(1, 50) ? 90'000 : 50), 'x') + std::format("{}\n", round);
    written += text;
    append(0, text);

    ASSERT_TRUE(reader.look(Unfinished::kHold).ok());
    if (rng.chance(1, 20)) got += drain(reader);
  }
  EXPECT_TRUE(got + drain(reader) == written);
  EXPECT_TRUE(read("stdout=1") == written);
}

TEST_F(DockerLogs, SkipsWhatIsRotatedAwayAndHoldsAnUnfinishedLine) {
  const Request request = *get("/containers/a/logs", "stdout=1");
  LogReader reader(*alloc_, "t", request);
  start(2, 2);
  append(0, "a\n");
  ASSERT_TRUE(reader.look(Unfinished::kHold).ok());
  for (const char* text : {"b\n", "c\n", "d"}) append(0, text);
  EXPECT_EQ(drain(reader), "");

  ASSERT_TRUE(reader.look(Unfinished::kHold).ok());
  EXPECT_EQ(drain(reader), "c\n");
  ASSERT_TRUE(reader.look(Unfinished::kTake).ok());
  EXPECT_EQ(drain(reader), "d");
}

TEST_F(DockerLogs, FollowsNoLink) {
  std::ofstream(base_ + "/t/token") << "secret\n";
  std::filesystem::create_symlink("../../t/token", base_ + "/alloc/logs/t.stdout.0");
  EXPECT_EQ(read("stdout=1"), "");
}

TEST(DockerLogMarks, ReadsVersionOne) {
  const std::string text = *kernel::read_host_file("tests/data/log-times-1");
  EXPECT_EQ(logs::decode_marks(text).at(1), (logs::LogMark{1, 0, 7, {1'700'000'001'500'000'000}}));
  EXPECT_EQ(logs::decode_marks(text.substr(0, text.size() - 1)).size(), 2U);
}

}  // namespace
}  // namespace steppe::client::docker

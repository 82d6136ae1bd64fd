#include "agent/telemetry/logging/log_file.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "agent/telemetry/logging/log_tap.h"
#include "init/io/path_file.h"

namespace steppe::agent {
namespace {

class LogFileTest : public testing::Test {
 protected:
  LogFileTest() { EXPECT_NE(mkdtemp(directory_.data()), nullptr); }
  ~LogFileTest() override { std::filesystem::remove_all(directory_); }

  static void say(log::Sink& sink, int64_t second, std::string_view message, log::Level level = log::Level::kInfo) {
    sink.write({WallTime{second * 1'000'000'000}, level, message, "", {}});
  }
  // The last letter of each line, file by file in the order of their names.
  std::string letters() const {
    std::string out;
    for (const std::string& name : io::list_path(directory_).value_or(std::vector<std::string>())) {
      const std::string text = io::read_path(directory_ + "/" + name, Bytes::kib(4)).value();
      for (size_t at = 1; at < text.size(); ++at) out += text[at] == '\n' ? text.substr(at - 1, 1) : "";
      out += ' ';
    }
    return out;
  }

  std::string directory_ = "/tmp/steppe-log-XXXXXX";
};

TEST_F(LogFileTest, RotatesBySizeAndDeletesOnlyItsOwnOldFiles) {
  ASSERT_TRUE(io::create_path(directory_ + "/agent-notes.log", "x\n").ok());
  const auto sink =
      open_log_file({.path = directory_ + "/agent.log", .rotate_at = {80}, .rotated_files = 2}, LogFormat::kText, {})
          .value();
  for (const char* letter : {"a", "b", "c", "d", "e", "f", "g"}) say(*sink, 1, letter);
  EXPECT_EQ(letters(), "cd ef x g ");
}

TEST_F(LogFileTest, RotatesByAgeAndAppendsAfterARestart) {
  const LogFileSettings settings{.path = directory_ + "/", .rotate_after = std::chrono::seconds(10), .rotate_at = {}};
  say(*open_log_file(settings, LogFormat::kText, {}).value(), 1, "a");
  const auto sink = open_log_file(settings, LogFormat::kText, {}).value();
  say(*sink, 9, "b");
  say(*sink, 10, "c");
  EXPECT_EQ(letters(), "ab c ");
  EXPECT_EQ(io::kind_of_path(directory_ + "/nomad.log"), io::PathKind::kFile);
  EXPECT_FALSE(
      open_log_file({.path = directory_ + "/nomad.log/below.log", .rotate_at = {}}, LogFormat::kText, {}).ok());
  EXPECT_FALSE(open_syslog("LOCAL8", LogFormat::kText).ok());
}

TEST_F(LogFileTest, AListenerHearsWhatTheLogLeavesOut) {
  LogTap tap(open_log_file({.path = directory_, .rotate_at = {}}, LogFormat::kText, {}).value());
  const auto listener = tap.listen(log::Level::kDebug, LogFormat::kText);
  say(tap, 1, "a", log::Level::kDebug);
  say(tap, 1, "b");
  tap.set_level(std::nullopt);
  say(tap, 1, "c", log::Level::kError);
  EXPECT_EQ(letters(), "b ");
  EXPECT_TRUE(listener->take().contains("[DEBUG] a"));
}

}  // namespace
}  // namespace steppe::agent

#include "agent/client/updates/download_tries.h"

#include <gtest/gtest.h>

#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

using namespace std::chrono_literals;

TEST(DownloadTries, ASourceHasUntilTheProgressDeadline) {
  schema::UpdateStrategy update;
  update.set_healthy_deadline(Duration(30s).count());
  EXPECT_EQ(DownloadTries(update).patience(), 30s);
  update.set_progress_deadline(Duration(60s).count());

  for (const Code code : {Code::kUnavailable, Code::kNotFound, Code::kDenied, Code::kIo, Code::kTimeout}) {
    DownloadTries tries(update);
    const Error error(code, "no image");
    const MonoTime start = MonoTime() + 1h;
    for (Duration time = 0s; time < 60s; time += 5s) EXPECT_EQ(tries.count_failure(error, start + time), 60s - time);
    EXPECT_FALSE(tries.count_failure(error, start + 60s));

    tries.reset();
    EXPECT_EQ(tries.count_failure(error, start + 90s), 60s);
  }
}

TEST(DownloadTries, TimeInWhichBytesArriveDoesNotCount) {
  DownloadTries tries(schema::UpdateStrategy::default_instance());
  const Error cut(Code::kIo, "the answer was cut short");
  EXPECT_EQ(tries.count_failure(cut, MonoTime()), 10min);
  tries.leave_out(2h);
  EXPECT_EQ(tries.count_failure(cut, MonoTime() + 2h + 1min), 9min);
}

TEST(DownloadTries, UselessContentIsFetchedThreeTimes) {
  for (const Error& error : {Error(Code::kCorrupt, "wrong checksum"), Error::from_errno(ENOSPC, "write")}) {
    DownloadTries tries(schema::UpdateStrategy::default_instance());
    EXPECT_TRUE(tries.count_failure(error, {}));
    EXPECT_TRUE(tries.count_failure(error, {}));
    EXPECT_FALSE(tries.count_failure(error, {}));
    EXPECT_TRUE(tries.is_futile());
  }
}

}  // namespace
}  // namespace steppe::client

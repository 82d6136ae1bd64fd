#include "agent/http/list_encoder.h"

#include <gtest/gtest.h>
#include <zlib.h>

#include <format>

#include "agent/schema/codec.h"
#include "agent/schema/rpc.pb.h"
#include "init/io/scope.h"
#include "tests/sim/sim_loop.h"

namespace steppe::http {
namespace {

// Of exactly one member, with the right checksum and size.
std::string gunzipped(std::string packed) {
  std::string text(4 << 20, '\0');
  z_stream stream{};
  EXPECT_EQ(inflateInit2(&stream, 15 + 16), Z_OK);
  stream.next_in = reinterpret_cast<Bytef*>(packed.data());
  stream.avail_in = static_cast<uInt>(packed.size());
  stream.next_out = reinterpret_cast<Bytef*>(text.data());
  stream.avail_out = static_cast<uInt>(text.size());
  EXPECT_EQ(inflate(&stream, Z_FINISH), Z_STREAM_END);
  EXPECT_EQ(stream.avail_in, 0u);
  text.resize(stream.total_out);
  inflateEnd(&stream);
  return text;
}

class KeptLists : public testing::TestWithParam<Coding> {
 protected:
  KeptLists() {
    for (int i = 0; i < 1000; ++i) reply_.add_jobs()->set_id(std::format("job \"{}\"", i));
  }

  // In runs of five.
  endpoint::Listing listing() {
    endpoint::Listing out;
    for (int row = 0; row < reply_.jobs_size(); ++row) {
      const schema::JobListStub& job = reply_.jobs(row);
      const auto at = static_cast<size_t>(row);
      if (at % 5 == 0) out.runs.push_back({.begin = at, .place = std::hash<std::string>()(job.id())});
      out.runs.back().end = at + 1;
      out.runs.back().name += job.SerializeAsString();
    }
    out.make = [this](size_t row) {
      ++made_;
      return std::make_unique<schema::JobListStub>(reply_.jobs(static_cast<int>(row)));
    };
    return out;
  }

  io::Task<void> read(ListEncoder& encoder) {
    const endpoint::Listing rows = listing();
    const BodyParts parts = co_await encoder.encode(rows, GetParam());
    std::string body;
    for (const auto& part : parts) body += *part;
    if (GetParam() == Coding::kGzip) body = gunzipped(body);
    EXPECT_TRUE(body == schema::write_field_json(reply_, *schema::JobListReply::descriptor()->FindFieldByName("jobs")));
  }

  // How many rows were made for that many readers at once.
  size_t made_for(ListEncoder& encoder, int readers) {
    for (int i = 0; i < readers; ++i) io::start_root(loop_, read(encoder), [&readers] { --readers; });
    EXPECT_TRUE(loop_.run_until([&readers] { return readers == 0; }, std::chrono::hours(1)));
    return std::exchange(made_, 0);
  }

  SeededRng rng_{1};
  sim::SimLoop loop_{rng_};
  io::Permits turns_{loop_, 1};
  schema::JobListReply reply_;
  size_t made_ = 0;
};

TEST_P(KeptLists, OnlyTheRunThatChangedIsMadeAgain) {
  ListEncoder encoder(loop_, turns_);
  EXPECT_EQ(made_for(encoder, 4), 1000u);
  EXPECT_EQ(made_for(encoder, 1), 0u);
  const uint64_t kept = encoder.kept().count;
  reply_.mutable_jobs(502)->set_modify_index(9);
  EXPECT_EQ(made_for(encoder, 3), 5u);
  EXPECT_LT(encoder.kept().count, kept + 100) << "the version before it is gone";
  reply_.mutable_jobs()->DeleteSubrange(0, 5);
  EXPECT_EQ(made_for(encoder, 1), 5u) << "another run opens the array";
}

TEST_P(KeptLists, AListBeyondTheLimitIsWholeAndKeptInPart) {
  ListEncoder encoder(loop_, turns_, Bytes::kib(32));
  EXPECT_EQ(made_for(encoder, 1), 1000u);
  EXPECT_LT(made_for(encoder, 1), 1000u);
  EXPECT_LE(encoder.kept().count, Bytes::kib(32).count);
  ListEncoder without_room(loop_, turns_, Bytes{0});
  EXPECT_EQ(made_for(without_room, 2), 2000u);
  EXPECT_EQ(without_room.kept().count, 0u);
}

TEST_P(KeptLists, DeletedRowsAreForgotten) {
  ListEncoder encoder(loop_, turns_);
  EXPECT_EQ(made_for(encoder, 1), 1000u);
  const uint64_t kept = encoder.kept().count;

  reply_.mutable_jobs()->DeleteSubrange(10, 990);
  loop_.run_for(std::chrono::minutes(5));
  EXPECT_EQ(made_for(encoder, 1), 0u);
  EXPECT_LT(encoder.kept().count, kept / 50);
}

INSTANTIATE_TEST_SUITE_P(Codings, KeptLists, testing::Values(Coding::kIdentity, Coding::kGzip));

}  // namespace
}  // namespace steppe::http

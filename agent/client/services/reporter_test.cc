#include "agent/client/services/reporter.h"

#include <gtest/gtest.h>

#include "agent/schema/node.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/io/scope.h"
#include "tests/sim/sim_loop.h"

namespace steppe::client {
namespace {

using namespace std::chrono_literals;

// Holds a call for up to 5 s while there is no leader, as the router does.
class ReporterTest : public testing::Test, public endpoint::Caller {
 public:
  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Message>>> call(endpoint::Method,
                                                                       const endpoint::Message& request,
                                                                       endpoint::CallContext) override {
    ++calls_;
    const Result<> led = co_await leader_.wait(io::Deadline::in(loop_, 5s, stop_.get_token()));
    if (!led.ok()) co_return endpoint::no_cluster_leader();

    for (const schema::ServiceSet& set : static_cast<const schema::CatalogReportRequest&>(request).sets()) {
      if (refuses_) co_return Error(Code::kInvalid, "refused");
      received_.push_back(set.services_size());
    }
    co_return std::unique_ptr<endpoint::Message>(std::make_unique<schema::GenericReply>());
  }

  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Stream>>> open(endpoint::Method, const endpoint::Message&,
                                                                      endpoint::CallContext) override {
    co_return Error(Code::kInvalid, "no streams");
  }

 protected:
  void SetUp() override {
    io::start_root(loop_, reporter_.run([this]() -> const schema::Node& { return node_; }, stop_.get_token()), [] {});
  }

  void TearDown() override {
    stop_.request_stop();
    loop_.run_for(1s);
  }

  void set_services(int count) {
    schema::ServiceSet set;
    set.set_id("alloc");
    for (int i = 0; i < count; ++i) set.add_services();
    reporter_.set(set);
  }

  SeededRng rng_{1};
  sim::SimLoop loop_{rng_};
  io::Event leader_{loop_};
  std::stop_source stop_;
  schema::Node node_;
  Reporter reporter_{loop_, rng_, *this, log::Logger(), "global"};
  bool refuses_ = false;
  int calls_ = 0;
  std::vector<int> received_;
};

TEST_F(ReporterTest, ServersThatReturnGetOnlyWhatHoldsThen) {
  set_services(0);
  loop_.run_for(12s);
  set_services(1);
  loop_.run_for(1s);

  leader_.set();
  loop_.run_for(1s);
  EXPECT_EQ(received_, std::vector{1});
}

TEST_F(ReporterTest, ARefusedReportIsRepeatedSlowly) {
  leader_.set();
  refuses_ = true;
  set_services(1);
  loop_.run_for(1min);
  EXPECT_LT(calls_, 100);

  refuses_ = false;
  loop_.run_for(10s);
  EXPECT_EQ(received_, std::vector{1});
}

}  // namespace
}  // namespace steppe::client

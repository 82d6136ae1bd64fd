#include "agent/client/client_test_world.h"
#include "agent/client/link/home_link.h"

namespace steppe::client::test {
namespace {

class RefusingHomes final : public HomeLink {
 public:
  Done ask(const schema::HomeReportRequest&, schema::HomeReportReply&, io::Deadline) override { co_return answer; }
  Done ask(const schema::HomeWatchRequest&, schema::HomeWatchReply&, io::Deadline) override { co_return answer; }
  Done ask(const schema::PredecessorRequest&, schema::PredecessorReply&, io::Deadline) override { co_return answer; }
  Done ask(const schema::StartOrderRequest&, schema::StartOrderReply&, io::Deadline) override { co_return answer; }

  Result<> answer{Code::kDenied, "the secret is wrong"};
};

TEST_F(World, AHeldBackAllocationShowsTheServersError) {
  RefusingHomes homes;
  server_->home_link = &homes;
  schema::Allocation plain = make_alloc(2, "service", {"web"}), sticky = make_alloc(3, "service", {"db"});
  for (schema::Allocation* alloc : {&plain, &sticky}) alloc->set_previous_allocation(make_alloc(1, "service", {}).id());
  sticky.mutable_job()->mutable_task_groups(0)->mutable_ephemeral_disk()->set_sticky(true);

  const auto shows_error = [&](const schema::Allocation& alloc) {
    const auto* report = server_->reported(alloc.id());
    return report != nullptr && report->SerializeAsString().contains("(the secret is wrong)");
  };
  const auto body = [&]() -> io::Task<void> {
    server_->put(plain);
    server_->put(sticky);
    co_await until([&] { return shows_error(plain) && shows_error(sticky); }, "the error is shown");
    EXPECT_EQ(driver_.starts(), 0);

    homes.answer = {};
    co_await until([&] { return driver_.starts() == 2 && !shows_error(sticky); }, "both start");
  };
  live(body);
}

}  // namespace
}  // namespace steppe::client::test

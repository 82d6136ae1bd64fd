#include "agent/client/alloc/disconnect.h"

#include "agent/client/client_test_world.h"

namespace steppe::client::test {
namespace {

using Leave = Client::Leave;

schema::DisconnectStrategy& disconnect(schema::Allocation& alloc) {
  return *alloc.mutable_job()->mutable_task_groups(0)->mutable_disconnect();
}

TEST(Disconnect, AHealthyNodeIsNotAlone) {
  EXPECT_EQ(patience_alone(1min, 10s, 5s), 1min);
  EXPECT_EQ(patience_alone(1s, 10s, 5s), 15s) << "the next heartbeat need not have come";
  schema::Allocation alloc = make_alloc(60, "service", {"web"});
  EXPECT_EQ(stop_when_alone_after(alloc), 0s);
  disconnect(alloc).set_stop_on_client_after(Duration(1min).count());
  EXPECT_EQ(stop_when_alone_after(alloc), 1min);
}

TEST_F(World, ANodeThatIsCutOffEndsWhatItsJobWantsEndedThen) {
  heartbeat_held_ = 100ms;
  schema::Allocation strict = make_alloc(61, "service", {"strict"});
  schema::Allocation loose = make_alloc(62, "service", {"loose"});
  disconnect(strict).set_stop_on_client_after(1);
  live([&]() -> io::Task<void> {
    server_->put(strict);
    server_->put(loose);
    co_await until(
        [&] { return server_->status(strict.id()) == "running" && server_->status(loose.id()) == "running"; }, "run");
    const size_t beats = server_->statuses.size();
    co_await until([&] { return server_->statuses.size() > beats + 4; }, "heartbeats");
    EXPECT_NE(driver_.process("strict"), nullptr) << "heard all the time";
    server_->silent = true;
    co_await until([&] { return client_->find(strict.id())->finished(); }, "ended without any server");
    EXPECT_EQ(driver_.process("strict"), nullptr);
    EXPECT_NE(driver_.process("loose"), nullptr);
    server_->silent = false;
    co_await until([&] { return server_->status(strict.id()) == "failed"; }, "told, and not as done");
  });
  EXPECT_EQ(events(strict.id(), "strict"), (std::vector<std::string>{"Received", "Task Setup", "Started", "Killing",
                                                                     "Killing", "Terminated", "Killed"}));
  EXPECT_EQ(server_->reported(strict.id())->client_description(),
            "no server was heard for longer than stop_on_client_after");
  EXPECT_EQ(driver_.starts(), 2);
}

}  // namespace
}  // namespace steppe::client::test

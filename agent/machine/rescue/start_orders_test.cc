#include "agent/machine/rescue/start_orders.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "agent/server/core/servers.h"
#include "agent/server/files/server_files.h"
#include "init/io/epoll_loop.h"
#include "init/io/path_file.h"
#include "init/io/posix_disk.h"
#include "init/io/scope.h"

namespace steppe::rescue {
namespace {

using IdentityEdit = std::function<void(server::ServerIdentity&)>;

io::Task<void> edit_identity(io::Directory& directory, IdentityEdit edit) {
  server::ServerIdentity identity = (co_await server::read_identity(directory)).value().value();
  edit(identity);
  const Result<> written = co_await server::write_identity(directory, identity);
  EXPECT_TRUE(written.ok());
}

class StartOrders : public testing::Test {
 protected:
  StartOrders() {
    EXPECT_NE(::mkdtemp(top_.data()), nullptr);
    data_ = top_ + "/agent";
    std::filesystem::create_directory(top_ + "/config");
    order_restore();
  }

  ~StartOrders() override { std::filesystem::remove_all(top_); }

  void order_restore() {
    std::filesystem::copy_file("tests/data/secure-cluster-3/snapshot", top_ + "/config/restore.snap");
    const std::string key = io::read_path("tests/data/secure-cluster-3/recovery-key", Bytes::kib(1)).value();
    EXPECT_TRUE(io::create_path(top_ + "/config/restore.key", "steppe-restore 1 " + token_.reveal() + "\n" + key).ok());
  }

  void start(const Secret& token) {
    Result<> done = recover_if_ordered(agent::make_server_files, top_, data_);
    if (done.ok()) done = restore_if_ordered(agent::make_server_files, data_, {.name = "new"}, token);
    if (done.ok()) done = remember_named_server(top_, data_);
    EXPECT_TRUE(done.ok()) << done.error().message();
  }

  void with_identity(IdentityEdit edit) {
    const auto loop = io::EpollLoop::create(1).value();
    const auto directory = io::open_posix_directory(*loop, data_ + "/server", io::DiskCalls::kInline).value();
    io::start_root(*loop, edit_identity(*directory, std::move(edit)), [&] { loop->stop(); });
    loop->run();
  }

  server::ServerIdentity identity() {
    server::ServerIdentity found;
    with_identity([&](const server::ServerIdentity& stored) { found = stored; });
    return found;
  }

  const Secret token_{"0b7c9d0e-3f55-4c1b-9d53-6e2f1a8b7c40"};
  std::string top_ = testing::TempDir() + "start-orders-XXXXXX", data_;
};

TEST_F(StartOrders, ARestoreHappensOnceAndOnlyForItsDocument) {
  start(Secret("another token"));
  EXPECT_FALSE(std::filesystem::exists(data_));

  start(token_);
  EXPECT_TRUE(std::filesystem::is_empty(top_ + "/config"));
  const server::ServerIdentity first = identity();

  start(token_);
  EXPECT_EQ(identity(), first);
}

TEST_F(StartOrders, ARestoreSetsAnEarlierServerAside) {
  start(token_);
  const server::ServerIdentity first = identity();

  order_restore();
  start(token_);
  EXPECT_NE(identity().cluster_id, first.cluster_id);
  EXPECT_TRUE(io::list_path(data_)->back().starts_with("server.before-restore-"));
}

TEST_F(StartOrders, ARecoveryThatWasCutOffIsFinishedWithoutItsOrder) {
  start(token_);
  with_identity([](server::ServerIdentity& stored) { stored.recovering = true; });

  start(token_);
  EXPECT_FALSE(identity().recovering);
}

TEST_F(StartOrders, ANamedServerIsTriedFirstAndRemembered) {
  ASSERT_TRUE(io::create_path(top_ + "/server", "10.0.0.9:443").ok());
  const machine::JoinToken full{.addresses = std::vector<std::string>(8, "10.0.0.1")};
  EXPECT_EQ(with_named_server(top_, full).addresses.front(), "10.0.0.9:443");
  EXPECT_EQ(with_named_server(top_, full).addresses.size(), 8U);

  start(token_);
  EXPECT_EQ(enrollment::read_enrollment(data_)->first_servers().rpc(0), "10.0.0.9:4647");
}

}  // namespace
}  // namespace steppe::rescue

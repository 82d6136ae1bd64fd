// What a node does as allocs leave it and come to it, and when the servers doubt who it is.
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <fstream>
#include <map>
#include <sstream>

#include "agent/client/api/disk_giver.h"
#include "agent/client/client_test_world.h"
#include "agent/client/disk_transfer/disk_migration.h"
#include "agent/client/disk_transfer/disk_mirror.h"
#include "agent/client/node_home.h"
#include "agent/schema/nodes.pb.h"

namespace steppe::client::test::leaving {

namespace files = std::filesystem;

void put(const files::path& path, const std::string& content) {
  files::create_directories(path.parent_path());
  std::ofstream(path) << content;
}

// Each path with its permissions and what it holds.
std::map<std::string, std::string> tree(const files::path& root) {
  std::map<std::string, std::string> out;
  for (const auto& entry : files::recursive_directory_iterator(root)) {
    std::ostringstream text;
    text << std::oct << static_cast<int>(entry.symlink_status().permissions()) << " ";
    if (entry.is_symlink()) text << "-> " << files::read_symlink(entry).string();
    else if (entry.is_regular_file())
      text << entry.last_write_time().time_since_epoch().count() << " " << std::ifstream(entry.path()).rdbuf();
    out[entry.path().lexically_relative(root)] = text.str();
  }
  return out;
}

class Leaving : public World {
 protected:
  Result<> give(const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply) {
    return source_.take(*kernel::Beneath::at(base_ + "/from"), base_ + "/from", request.step(), reply);
  }
  static schema::Allocation heir(uint64_t seed, const std::string& previous) {
    schema::Allocation alloc = make_alloc(seed, "service", {"web"});
    alloc.mutable_job()->mutable_task_groups(0)->mutable_ephemeral_disk()->set_migrate(true);
    alloc.set_previous_allocation(previous);
    return alloc;
  }
  std::string messages(const std::string& alloc) {
    std::string out;
    for (const auto& event : server_->reported(alloc)->task_states().at("web").events()) out += event.message() + "\n";
    return out;
  }
  io::Task<void> running(std::string id) {
    co_await until([&] { return server_->status(id) == "running"; }, "running");
  }

  DiskSourcePass source_;
};

TEST_F(Leaving, AnAllocFetchesItsDiskThoughTheOtherNodeIsAwayAtTimes) {
  const std::string previous = make_alloc(1, "service", {"web"}).id();
  const schema::Allocation next = heir(2, previous);
  put(base_ + "/from/web/local/cache", std::string(3000, 'c'));
  int asked = 0;
  server_->disk_tokens[next.id()] = "token";
  server_->pieces = [&](const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply) -> Result<> {
    EXPECT_EQ(request.token() + request.alloc_id(), "token" + previous);
    EXPECT_EQ(driver_.starts(), 0);
    reply.set_in_use(++asked == 1);
    if (asked == 3) return Error(Code::kNotHere, "No path to node");
    // An agent that cannot send the disk gives no answer, until it is upgraded.
    return asked <= 4 ? Result<>() : give(request, reply);
  };
  auto body = [&]() -> io::Task<void> {
    server_->put(next);
    co_await running(next.id());
    EXPECT_EQ(tree(base_ + "/alloc/" + next.id() + "/web/local"), tree(base_ + "/from/web/local"));
    EXPECT_FALSE(files::exists(base_ + "/alloc/" + previous));
    EXPECT_TRUE(messages(next.id()).contains("Copied the ephemeral disk"));
  };
  live(body);
}

TEST_F(Leaving, ADiskComesByTheMirrorThoughAnAnswerIsLost) {
  const schema::Allocation next = heir(2, make_alloc(1, "service", {"web"}).id());
  const std::string from = base_ + "/from", local = base_ + "/alloc/" + next.id() + "/web/local";
  put(from + "/web/local/program", "x");
  files::permissions(from + "/web/local/program", files::perms(04755));
  files::create_hard_link(from + "/web/local/program", from + "/web/local/second");
  put(from + "/web/local/sparse", "");
  files::resize_file(from + "/web/local/sparse", Bytes::gib(64).count);
  put(base_ + "/outside/secret", "stays");
  files::create_directories(from + "/alloc");
  files::create_symlink(base_ + "/outside", from + "/alloc/data");

  int described = 0;
  server_->disk_tokens[next.id()] = "token";
  server_->pieces = [&](const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply) -> Result<> {
    STEPPE_TRY_VOID(give(request, reply));
    if (request.step().verb() == schema::DiskMirrorStep::DESCRIBE && ++described == 2)
      return Error(Code::kNotHere, "No path to node");
    return {};
  };
  auto body = [&]() -> io::Task<void> {
    server_->put(next);
    co_await running(next.id());
    EXPECT_TRUE(messages(next.id()).contains("Copied the ephemeral disk")) << messages(next.id());
    EXPECT_TRUE(files::equivalent(local + "/program", local + "/second"));
    EXPECT_EQ(files::status(local + "/program").permissions(), files::perms(0755));
    EXPECT_EQ(files::file_size(local + "/sparse"), Bytes::gib(64).count);
    EXPECT_TRUE(files::is_empty(base_ + "/alloc/" + next.id() + "/alloc/data"));
  };
  live(body);
}

TEST_F(Leaving, ADiskComesWithoutWhatCannotTravelAndNamesThat) {
  const schema::Allocation next = heir(2, make_alloc(1, "service", {"web"}).id());
  const std::string local = base_ + "/alloc/" + next.id() + "/web/local";
  put(base_ + "/from/web/local/rows", "1");
  files::permissions(base_ + "/from/web/local/rows", files::perms(0640));
  const auto kept = tree(base_ + "/from/web/local");
  // Anybody may make this device, which is a whiteout of overlayfs.
  if (mknod((base_ + "/from/web/local/gone").c_str(), S_IFCHR | 0600, 0) != 0) GTEST_SKIP() << "no device file";

  server_->disk_tokens[next.id()] = "token";
  server_->pieces = [&](const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply) -> Result<> {
    STEPPE_TRY_VOID(give(request, reply));
    schema::MirrorBatch& batch = *reply.mutable_answer()->mutable_batch();
    for (schema::MirroredFile& file : *batch.mutable_files()) {
      // No file system takes so long a name.
      if (batch.attributes() && file.path() == "rows") file.add_attributes()->set_name("user." + std::string(300, 'x'));
    }
    return {};
  };
  auto body = [&]() -> io::Task<void> {
    server_->put(next);
    co_await running(next.id());
    EXPECT_EQ(tree(local), kept);
    EXPECT_TRUE(messages(next.id()).contains("left out, such as web/local/gone")) << messages(next.id());
    EXPECT_TRUE(messages(next.id()).contains("attributes of files such as web/local/rows")) << messages(next.id());
  };
  live(body);
}

TEST_F(Leaving, HalfADiskIsNone) {
  put(base_ + "/from/web/local/half", std::string(2 * volumes::kMirrorPiece, 'x'));
  bool has_sent_a_part = false;
  const schema::Allocation next = heir(2, make_alloc(1, "service", {"web"}).id());
  server_->disk_tokens[next.id()] = "token";
  server_->pieces = [&](const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply) -> Result<> {
    if (std::exchange(has_sent_a_part, has_sent_a_part || request.step().verb() == schema::DiskMirrorStep::READ))
      return Error(Code::kNotHere, "No path to node");
    return give(request, reply);
  };
  configure_ = [](ClientConfig& config) { config.disk_patience = 1ms; };
  auto body = [&]() -> io::Task<void> {
    server_->put(next);
    co_await running(next.id());
    EXPECT_TRUE(files::is_empty(base_ + "/alloc/" + next.id() + "/web/local"));
    EXPECT_TRUE(messages(next.id()).contains("beginning with an empty one: No path to node"));
  };
  live(body);
}

TEST_F(Leaving, ADiskIsGivenForItsTokenOnceItsTasksHaveEnded) {
  const schema::Allocation old = make_alloc(1, "service", {"web"});
  auto body = [&]() -> io::Task<void> {
    DiskGiver giver(*client_, [](const std::string&, std::string_view id) { return "of " + std::string(id); });
    server_->put(old);
    co_await running(old.id());
    co_await until([&] { return client_->ready(); }, "ready");
    schema::DiskPieceRequest request;
    schema::DiskPieceReply reply;
    request.set_alloc_id(old.id());
    request.set_token("of another");
    EXPECT_FALSE((co_await giver.give(request, reply)).ok());
    request.set_token("of " + old.id());
    EXPECT_TRUE((co_await giver.give(request, reply)).ok());
    EXPECT_TRUE(reply.in_use() && !reply.has_answer());
    server_->stop(old.id());
    co_await until([&] { return server_->status(old.id()) == "complete"; }, "complete");
    co_await client_->collect_all();
    reply.Clear();
    EXPECT_TRUE((co_await giver.give(request, reply)).ok());
    EXPECT_TRUE(reply.in_use()) << "a node that asks for pieces must wait";

    request.mutable_step()->set_directory("web/local");
    reply.Clear();
    EXPECT_TRUE((co_await giver.give(request, reply)).ok());
    EXPECT_EQ(reply.answer().files(), 1U);
  };
  live(body);
}

TEST_F(Leaving, TheGroupsShutdownDelayKeepsItsTasksServing) {
  schema::Allocation slow = make_alloc(1, "service", {"web"}), quick = make_alloc(2, "service", {"db"});
  slow.mutable_job()->mutable_task_groups(0)->set_shutdown_delay(Duration(1h).count());
  quick.mutable_job()->mutable_task_groups(0)->set_shutdown_delay(Duration(20ms).count());
  auto body = [&]() -> io::Task<void> {
    for (const schema::Allocation* alloc : {&slow, &quick}) {
      server_->put(*alloc);
      co_await running(alloc->id());
      server_->stop(alloc->id());
    }
    co_await until([&] { return server_->status(quick.id()) == "complete"; }, "the short delay is over");
    EXPECT_EQ(events(slow.id(), "web").back(), "Waiting for shutdown delay");
    EXPECT_TRUE(driver_.process("web")->signals.empty());
    slow.set_desired_status("stop");
    slow.mutable_desired_transition()->set_no_shutdown_delay(true);
    server_->put(slow);
    co_await until([&] { return server_->status(slow.id()) == "complete"; }, "the long one is cut short");
  };
  live(body);
}

TEST_F(Leaving, WithoutADeploymentTheMigrateBlockJudgesHealth) {
  schema::Allocation slow = make_alloc(1, "service", {"web"}), quick = make_alloc(2, "service", {"db"});
  slow.mutable_job()->mutable_task_groups(0)->mutable_migrate()->set_min_healthy_time(Duration(4min).count());
  quick.mutable_job()->mutable_task_groups(0)->mutable_migrate()->set_min_healthy_time(Duration(1ms).count());
  auto body = [&]() -> io::Task<void> {
    for (const schema::Allocation* alloc : {&slow, &quick}) {
      server_->put(*alloc);
      co_await running(alloc->id());
    }
    co_await until([&] { return server_->reported(quick.id())->deployment_status().healthy(); }, "healthy");
    EXPECT_TRUE(server_->reported(slow.id())->has_deployment_status());
    EXPECT_FALSE(server_->reported(slow.id())->deployment_status().has_healthy());
  };
  live(body);
}

TEST_F(Leaving, OnOtherHardwareNothingStartsBeforeTheServersAgree) {
  const schema::Allocation alloc = make_alloc(1, "service", {"web"});
  std::string hardware = "board-1";
  configure_ = [&](ClientConfig& config) { config.run = config.hardware = hardware; };
  auto first = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await running(alloc.id());
  };
  live(first, Client::Leave::kKeepTasks);
  hardware = "board-2";
  server_->judge = [&]() -> Result<ServerLink::Registered> {
    EXPECT_TRUE(server_->hello.doubted && !server_->hello.blank);
    return Error(Code::kExists, "a copy");
  };
  auto refused = [&]() -> io::Task<void> {
    co_await until([&] { return client_->refused(); }, "refused");
    EXPECT_TRUE(client_->allocs().empty());
  };
  live(refused, Client::Leave::kKeepTasks);
  live(refused, Client::Leave::kKeepTasks);  // it remembers, though the hardware is its own by now
  EXPECT_EQ(driver_.recoveries(), 0);
  server_->judge = nullptr;
  auto taken = [&]() -> io::Task<void> {
    co_await until([&] { return driver_.recoveries() == 1 && client_->ready(); }, "its task is taken hold of");
    EXPECT_FALSE(co_await away_from_home(*loop_, {hardware, base_ + "/state"}));
  };
  live(taken);
}

TEST_F(Leaving, ABlankMachineBecomesTheNodeThatItIsToldAndStaysIt) {
  const std::string id = make_alloc(1, "service", {}).id();
  configure_ = [](ClientConfig& config) { config.run = "run"; };
  server_->judge = [&]() -> Result<ServerLink::Registered> {
    if (client_->node().id() == id) return ServerLink::Registered{200ms};
    return ServerLink::Registered{.other_id = id, .other_secret = "its secret"};
  };
  auto body = [&]() -> io::Task<void> {
    co_await until([&] { return client_->ready(); }, "ready");
    EXPECT_EQ(server_->node->id() + " " + server_->node->secret_id(), id + " its secret");
  };
  live(body);
  server_->judge = nullptr;
  live(body);
}

TEST_F(Leaving, SerialNumbersThatAllBoardsHaveAreNone) {
  put(base_ + "/sys/class/dmi/id/product_uuid", "00000000-0000-0000-0000-000000000000\n");
  put(base_ + "/sys/class/dmi/id/product_serial", "To Be Filled By O.E.M.\n");
  EXPECT_EQ(hardware_digest(base_), "");
  put(base_ + "/sys/class/dmi/id/board_serial", "ZM20AS019221\n");
  const std::string by_board = hardware_digest(base_);
  EXPECT_EQ(by_board.size(), 64U);
  put(base_ + "/sys/class/dmi/id/product_uuid", "4c4c4544-0031-3510-8052-b4c04f4e3732\n");
  EXPECT_NE(hardware_digest(base_), by_board);
}

}  // namespace steppe::client::test::leaving

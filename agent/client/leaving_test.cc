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
#include "agent/client/disk_transfer/disk_pieces.h"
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
  DiskCopy copy_into(const std::string& name, Bytes limit = Bytes::mib(8)) {
    files::create_directories(base_ + "/" + name);
    return {*kernel::Beneath::at(base_ + "/" + name), kept_directories({"web"}), limit};
  }
  static schema::DiskPieceReply piece_of(const std::string& path, uint32_t mode, const std::string& data = "") {
    schema::DiskPieceReply piece;
    schema::DiskEntry& entry = *piece.add_entries();
    entry.set_path(path);
    entry.set_mode(mode);
    entry.set_data(data);
    return piece;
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
};

TEST_F(Leaving, ADiskArrivesWholeInPiecesOfAnySize) {
  const files::path from = base_ + "/from";
  put(from / "alloc/data/a/b", std::string(9000, 'x') + "end");
  put(from / "alloc/data/a-b", "sorts between");
  put(from / "alloc/data/a/\xff", "");
  put(from / "web/local/holes", std::string(5000, '\0') + "middle" + std::string(5000, '\0'));
  files::create_directories(from / "web/local/empty");
  files::create_symlink("/nowhere/outside", from / "web/local/link");
  files::permissions(from / "alloc/data/a-b", files::perms::owner_all);
  const auto data = tree(from / "alloc/data"), local = tree(from / "web/local");
  put(from / "web/secrets/token", "stays");
  ASSERT_EQ(mkfifo((from / "web/local/pipe").c_str(), 0600), 0);
  for (const uint64_t size : {7UL, 300UL, 4096UL, 1UL << 20}) {
    const std::string name = "to-" + std::to_string(size);
    DiskCopy copy = copy_into(name);
    for (schema::DiskPieceReply piece; !piece.last();) {
      piece.Clear();
      ASSERT_TRUE(
          read_disk_piece(*kernel::Beneath::at(from), kept_directories({"web"}), copy.place(), {size}, piece).ok());
      const Result<> added = copy.add(piece);
      ASSERT_TRUE(added.ok()) << added.error().message();
    }
    EXPECT_EQ(tree(base_ + "/" + name + "/alloc/data"), data) << size;
    EXPECT_EQ(tree(base_ + "/" + name + "/web/local"), local) << size;
    EXPECT_FALSE(files::exists(base_ + "/" + name + "/web/secrets"));
  }
}

TEST_F(Leaving, APieceWritesNothingOutsideOfTheDisk) {
  files::create_directories(base_ + "/outside");
  DiskCopy copy = copy_into("to", Bytes::kib(64));
  ASSERT_TRUE(copy.add(piece_of("alloc/data", S_IFDIR | 0777)).ok());
  ASSERT_TRUE(copy.add(piece_of("alloc/data/link", S_IFLNK | 0777, base_ + "/outside")).ok());
  for (const char* path : {"alloc/data/link/file", "alloc/data/x/../../../../outside/file", "alloc/data/a"})
    EXPECT_FALSE(copy.add(piece_of(path, S_IFREG | 0644, "x")).ok()) << path;
  EXPECT_TRUE(files::is_empty(base_ + "/outside"));
  ASSERT_TRUE(copy.add(piece_of("alloc/data/program", S_IFREG | 06755, "x")).ok());
  EXPECT_EQ(files::status(base_ + "/to/alloc/data/program").permissions(), files::perms(0755));
  EXPECT_EQ(copy.add(piece_of("alloc/data/too-much", S_IFREG | 0644, std::string(70'000, 'x'))).error().code(),
            Code::kExhausted);
  EXPECT_TRUE(copy.add(piece_of("other/local", S_IFDIR | 0777)).ok());
  EXPECT_FALSE(files::exists(base_ + "/to/other"));
}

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
    if (reply.in_use()) return {};
    return read_disk_piece(*kernel::Beneath::at(base_ + "/from"), kept_directories({"web"}),
                           {request.path(), request.offset()}, {1000}, reply);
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

  DiskSourcePass pass;
  int described = 0;
  server_->disk_tokens[next.id()] = "token";
  server_->pieces = [&](const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply) -> Result<> {
    STEPPE_TRY(*reply.mutable_answer(), pass.take(*kernel::Beneath::at(from), from, request.step()));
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

TEST_F(Leaving, HalfADiskIsNone) {
  const schema::Allocation next = heir(2, make_alloc(1, "service", {"web"}).id());
  server_->disk_tokens[next.id()] = "token";
  server_->pieces = [&](const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply) -> Result<> {
    if (!request.path().empty()) return Error(Code::kNotHere, "No path to node");
    reply = piece_of("web/local", S_IFDIR | 0777);
    reply.MergeFrom(piece_of("web/local/half", S_IFREG | 0644, "x"));
    return {};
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
    EXPECT_TRUE(reply.in_use() && reply.entries().empty());
    server_->stop(old.id());
    co_await until([&] { return server_->status(old.id()) == "complete"; }, "complete");
    co_await client_->collect_all();
    reply.Clear();
    EXPECT_TRUE((co_await giver.give(request, reply)).ok());
    EXPECT_TRUE(reply.last() && reply.entries_size() == 2);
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

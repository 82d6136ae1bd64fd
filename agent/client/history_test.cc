// What a client does when the servers' history is not the one that it knew.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "agent/client/client_test_world.h"

namespace steppe::client::test::history {

class History : public World {
 protected:
  void SetUp() override {
    World::SetUp();
    server_->told_history = {.cluster_id = "one"};
  }
  bool has_directory() const { return std::filesystem::exists(base_ + "/alloc/" + alloc_.id()); }
  io::Task<void> run_alloc() {
    server_->put(alloc_);
    co_await until([&] { return server_->status(alloc_.id()) == "running"; }, "running");
  }
  io::Task<void> takes_work() {
    const schema::Allocation next = make_alloc(2, "service", {"next"});
    server_->put(next);
    co_await until([&] { return server_->status(next.id()) == "running"; }, "new work runs");
  }
  io::Task<void> orphaned() {
    co_await until([&] { return client_->orphans().contains(alloc_.id()) && !driver_.process("web"); }, "orphaned");
    co_await takes_work();
    co_await client_->collect_all();
    EXPECT_TRUE(has_directory());
  }

  io::Task<void> collected() {
    co_await run_alloc();
    server_->remove(alloc_.id());
    co_await until([&] { return !has_directory(); }, "the directory is deleted");
  }
  io::Task<void> restored() {
    co_await run_alloc();
    server_->told_history->restored_index = 7;
    server_->remove(alloc_.id());
    co_await orphaned();
  }
  io::Task<void> delete_orphans() {
    co_await until([&] { return client_->ready(); }, "ready");
    EXPECT_TRUE(has_directory());
    EXPECT_TRUE((co_await client_->delete_orphans()).ok());
    EXPECT_FALSE(has_directory());
  }
  io::Task<void> waits() {
    server_->statuses.clear();
    co_await until([&] { return !server_->statuses.empty() && server_->statuses.back() == "initializing"; }, "waits");
    EXPECT_TRUE(server_->node->status_description().contains("steppe node rejoin"));
    EXPECT_NE(driver_.process("web"), nullptr);
  }
  io::Task<void> rebuilt() {
    co_await run_alloc();
    server_->told_history->cluster_id = "two";
    server_->remove(alloc_.id());
    co_await waits();
  }
  io::Task<void> rejoin() {
    co_await waits();
    EXPECT_TRUE((co_await client_->rejoin()).ok());
    co_await orphaned();
    co_await until([&] { return server_->statuses.back() == "ready"; }, "ready");
  }
  io::Task<void> idle_joins() {
    co_await until([&] { return client_->cluster_id() == "one"; }, "the first cluster");
    server_->told_history->cluster_id = "two";
    server_->forgot = true;
    co_await until([&] { return client_->cluster_id() == "two"; }, "the second cluster");
    co_await takes_work();
  }
  io::Task<void> knows_cluster(std::string id) {
    co_await until([&] { return client_->cluster_id() == id; }, "the file is read");
  }

  const schema::Allocation alloc_ = make_alloc(1, "service", {"web"});
};

TEST_F(History, WhatTheSameClusterCollectedIsDeleted) {
  live([this] { return collected(); });
}

TEST_F(History, AfterARestoreUnknownAllocsKeepTheirDirectoriesUntilAnOperatorDeletesThem) {
  live([this] { return restored(); }, Client::Leave::kKeepTasks);
  live([this] { return delete_orphans(); });
}

TEST_F(History, TasksOfAnotherClusterRunOnUntilAnOperatorSaysRejoin) {
  live([this] { return rebuilt(); }, Client::Leave::kKeepTasks);
  live([this] { return rejoin(); });
}

TEST_F(History, AnIdleNodeJoinsAnotherCluster) {
  live([this] { return idle_joins(); });
}

TEST_F(History, TheFileOfVersionOneOpens) {
  std::filesystem::copy_file("tests/data/client-files-1/history", base_ + "/state/history");
  server_->silent = true;
  live([this] { return knows_cluster("0f0e0d0c-0b0a-4908-8706-050403020100"); });
}

}  // namespace steppe::client::test::history

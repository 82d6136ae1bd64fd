#include <gtest/gtest.h>

#include <format>

#include "agent/lib/content_names/shared_name.h"
#include "agent/os/images/neighbour_protocol.h"
#include "agent/scheduler/holders/file_holders.h"
#include "agent/schema/content.pb.h"
#include "agent/schema/rpc.pb.h"
#include "tests/cluster/servers.h"

namespace steppe::content {
namespace {

using endpoint::Method;

constexpr const char* kRepository = "registry.example.org/private";
constexpr uint64_t kLarge = 1 << 30;

std::string digest_of(char digit) { return "sha256:" + std::string(64, digit); }

schema::SharedFile file_of(char digit, std::string repository = "", std::string space = "default") {
  schema::SharedFile file;
  file.set_namespace_(std::move(space));
  file.set_repository(std::move(repository));
  file.set_digest(digest_of(digit));
  file.set_size(kLarge);
  return file;
}

// Node 1 has the files. Node 2 is of the pool "rigs", and runs the job that names them. Node 3 is of another pool.
class Tracker : public testing::Test {
 protected:
  Tracker() {
    EXPECT_TRUE(servers_[0].start({.expects = 1})) << servers_[0].failure;
    EXPECT_NE(servers_.wait_for_leader(), nullptr);
    for (const int node : {1, 2, 3}) register_node(node, node == 2 ? "rigs" : "office");

    schema::JobRegisterRequest request = cluster::small_job("infer");
    request.mutable_job()->set_node_pool("rigs");
    request.mutable_job()->mutable_task_groups(0)->set_count(1);
    schema::Task& task = *request.mutable_job()->mutable_task_groups(0)->mutable_tasks(0);
    task.set_driver("docker");
    task.mutable_config()->clear();
    (*task.mutable_config())["image"].set_text(std::format("{}@{}", kRepository, digest_of('a')));
    schema::TaskArtifact& model = *task.add_artifacts();
    model.set_getter_source("https://example.org/${node.datacenter}/model");
    (*model.mutable_getter_options())["checksum"] = digest_of('b');
    task.add_artifacts()->set_getter_source("https://example.org/words?checksum=" + digest_of('c'));
    const auto registered = servers_[0].call<Method::kJobRegister>(request);
    EXPECT_TRUE(registered.ok()) << registered.error().message();
    job_ = request.job();
    servers_.loop.run_for(std::chrono::seconds(1));

    hold({file_of('1', kRepository), file_of('b'), file_of('c'), file_of('d'), file_of('b', "", "team")});
  }

  static std::string id_of(int node) { return std::format("{0:08x}-0000-4000-8000-{0:012x}", node); }

  void register_node(int number, std::string pool) {
    schema::NodeRegisterRequest request;
    schema::Node& node = *request.mutable_node();
    node.set_id(id_of(number));
    node.set_secret_id(node.id());
    node.set_name(std::format("node{}", number));
    node.set_datacenter("dc1");
    node.set_status("ready");
    node.set_node_pool(std::move(pool));
    (*node.mutable_drivers())["docker"].set_detected(true);
    (*node.mutable_drivers())["docker"].set_healthy(true);
    node.mutable_node_resources()->mutable_cpu()->set_cpu_shares(4000);
    node.mutable_node_resources()->mutable_memory()->set_memory_mb(4000);
    node.mutable_node_resources()->mutable_disk()->set_disk_mb(100'000);
    EXPECT_TRUE(servers_[0].call<Method::kNodeRegister>(request).ok());
  }

  static schema::ContentShareRequest request_of(int node) {
    schema::ContentShareRequest request;
    request.set_node_id(id_of(node));
    request.set_secret_id(id_of(node));
    request.set_address(std::format("192.0.2.{}:4649", node));
    request.set_key(std::format("key {}", node));
    return request;
  }
  void hold(const std::vector<schema::SharedFile>& files) {
    schema::ContentShareRequest request = request_of(1);
    request.mutable_held()->mutable_files()->Add(files.begin(), files.end());
    request.set_held_version(++version_);
    EXPECT_FALSE(servers_[0].call<Method::kContentShare>(request)->lacks_held());
  }
  // Returns the source's address, "origin", or the status of a refusal.
  std::string ask(schema::ContentShareRequest request, const schema::SharedFile& file) {
    *request.mutable_download()->mutable_file() = file;
    const auto reply = servers_[0].call<Method::kContentShare>(request);
    if (!reply.ok()) return std::to_string(reply.error().http_status());
    if (reply->source_node_id().empty()) return "origin";

    EXPECT_EQ(reply->source_key(), images::share_key(Secret("key 1"), shared_name(file)).reveal());
    return reply->source_address();
  }
  std::map<NodeId, uint64_t> bytes_held() {
    const auto holders = servers_[0].replica().core().file_holders();
    job_.set_namespace_("default");
    return holders ? holders->bytes_held(job_, job_.task_groups(0)) : std::map<NodeId, uint64_t>();
  }

  cluster::SimServers servers_{1, 1};
  schema::Job job_;
  uint64_t version_ = 0;
};

TEST_F(Tracker, ANodeGetsTheKeysOfWhatItsJobNames) {
  for (const schema::SharedFile& file : {file_of('1', kRepository), file_of('b'), file_of('c')})
    EXPECT_EQ(ask(request_of(2), file), "192.0.2.1:4649");
  EXPECT_EQ(ask(request_of(2), file_of('2', kRepository)), "origin");
}

TEST_F(Tracker, ANodeOfAnotherPoolIsRefusedAPrivateLayer) {
  for (const schema::SharedFile& file : {file_of('1', kRepository), file_of('b'), file_of('1', "", "")})
    EXPECT_EQ(ask(request_of(3), file), "409");

  schema::ContentShareRequest impostor = request_of(2);
  impostor.set_secret_id(id_of(3));
  EXPECT_EQ(ask(impostor, file_of('1', kRepository)), "500");
}

TEST_F(Tracker, ANodeOffersTheMostFiles) {
  const std::string longest_repository(512, 'r');
  std::vector<schema::SharedFile> files;
  for (size_t i = 1; i < kMaxHeldFiles; ++i)
    files.emplace_back(file_of('0', longest_repository)).set_digest(std::format("sha256:{:064}", i));
  files.push_back(file_of('b'));
  hold(files);
  EXPECT_EQ(ask(request_of(2), file_of('b')), "192.0.2.1:4649");

  files.push_back(file_of('c'));
  schema::ContentShareRequest request = request_of(1);
  request.mutable_held()->mutable_files()->Add(files.begin(), files.end());
  EXPECT_EQ(servers_[0].call<Method::kContentShare>(request).error().http_status(), 413);
}

TEST_F(Tracker, KnowingADigestGrantsNothing) {
  for (const schema::SharedFile& file :
       {file_of('d'), file_of('1'), file_of('b', "", "team"), file_of('1', "registry.example.org/other")})
    EXPECT_EQ(ask(request_of(2), file), "409");
}

TEST_F(Tracker, ANodeOfAnotherNetworkIsNoSource) {
  schema::ContentShareRequest far = request_of(2);
  far.set_address("198.51.100.2:4649");
  EXPECT_EQ(ask(far, file_of('b')), "origin");
}

TEST_F(Tracker, ANodeThatHasStartedAgainIsNoLongerAvoided) {
  schema::ContentShareRequest request = request_of(2);
  *request.mutable_download()->mutable_file() = file_of('b');
  const std::string failed = servers_[0].call<Method::kContentShare>(request)->source_node_id();
  request.mutable_download()->add_avoid(failed);
  EXPECT_EQ(ask(request, file_of('b')), "origin");

  schema::ContentShareRequest restarted = request_of(1);
  restarted.set_key("another");
  *restarted.mutable_held()->add_files() = file_of('b');
  EXPECT_TRUE(servers_[0].call<Method::kContentShare>(restarted).ok());
  EXPECT_EQ(servers_[0].call<Method::kContentShare>(request)->source_address(), "192.0.2.1:4649");
}

TEST_F(Tracker, TheSchedulerSeesWhatIsHeldNow) {
  const NodeId first = *NodeId::parse(id_of(1));
  EXPECT_EQ(bytes_held(), (std::map<NodeId, uint64_t>{{first, 2 * kLarge}}));
  hold({file_of('c'), file_of('b', "", "team")});
  EXPECT_EQ(bytes_held(), (std::map<NodeId, uint64_t>{{first, kLarge}}));

  schema::ContentShareRequest restarted = request_of(1);
  restarted.set_key("another");
  EXPECT_TRUE(servers_[0].call<Method::kContentShare>(restarted)->lacks_held());
  EXPECT_TRUE(bytes_held().empty());

  schema::HeldImage& image = *restarted.mutable_held()->add_images();
  image.set_digest(digest_of('a'));
  image.set_size(kLarge);
  EXPECT_TRUE(servers_[0].call<Method::kContentShare>(restarted).ok());
  EXPECT_EQ(bytes_held(), (std::map<NodeId, uint64_t>{{first, kLarge}}));
}

}  // namespace
}  // namespace steppe::content

// Ten nodes behind one narrow link, on a simulated network and clock, with real files and the leader's real choices.
#include "agent/content/sharing/node_sharing.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "agent/content/sharing/shared_download.h"
#include "agent/content/tracker/site_file.h"
#include "agent/lib/content_names/shared_name.h"
#include "agent/os/images/store_files.h"
#include "init/base/text.h"
#include "init/upgrade/sha256.h"
#include "tests/sim/sim_network.h"

namespace steppe::content {
namespace {

using namespace std::chrono_literals;

constexpr size_t kSize = 2'000'000, kOriginPiece = 50'000;
constexpr Duration kPieceTakes = 1s, kAlone = kPieceTakes * (kSize / kOriginPiece);

class Site {
 public:
  struct Node {
    std::string ip, directory, key;
    std::unique_ptr<io::Network> network;
    std::unique_ptr<images::Neighbours> server;
    std::unique_ptr<NodeSharing> sharing;
    std::optional<client::PartialDownload> partial;
    std::stop_source stop;
    std::optional<Result<>> done;
    bool is_stalled = false;  // its way to the origin
  };

  explicit Site(uint64_t seed) : rng(seed), bytes(kSize, '\0') {
    rng.fill(std::as_writable_bytes(std::span(bytes)));
    wanted = {.space = "default", .digest = "sha256:" + hex(upgrade::sha256(as_bytes(bytes)))};
    STEPPE_ASSERT(mkdtemp(folder_.data()) != nullptr);
  }
  ~Site() {
    for (Node& node : nodes) node.stop.request_stop();
    loop.run_until([&] { return running_ == 0; }, 1h);
    std::filesystem::remove_all(folder_);
  }

  Node& add_node() {
    Node& node = nodes.emplace_back();
    node.ip = std::format("192.0.2.{}", nodes.size());
    node.directory = std::format("{}/{}", folder_, nodes.size());
    std::filesystem::create_directories(node.directory);
    node.network = network.host(node.ip);
    node.server = std::make_unique<images::Neighbours>(loop, *node.network, rng, log::Logger());
    node.sharing = std::make_unique<NodeSharing>(
        images::NeighbourSource::Parts{
            loop, *node.network, {}, *node.server, std::bind_front(&Site::lead, this, &node)},
        NodeSharing::Settings{.directory = node.directory + "/shared",
                              .max_used_percent = 100,
                              .own_ip = [&node] { return node.ip; },
                              .images = [] { return std::vector<schema::HeldImage>(); }});
    spawn(node.server->run(node.stop.get_token()));
    spawn(node.sharing->run(node.stop.get_token()));
    return node;
  }
  Node& start() {
    Node& node = add_node();
    spawn(download(node));
    return node;
  }
  void start(int count) {
    for (int i = 0; i < count; ++i) start();
  }
  void cut_off(const Node& node) {
    for (const Node& other : nodes) network.cut_both(node.ip, other.ip);
  }
  void forget_all() { file_ = {}; }

  // Returns how long it took until all nodes but `lost` had the right bytes.
  Duration finish(const Node* lost = nullptr) {
    const MonoTime began = loop.now();
    const auto is_done = [&](const Node& node) { return node.done || &node == lost; };
    loop.run_until([&] { return std::ranges::all_of(nodes, is_done); }, 1h);
    for (const Node& node : nodes) {
      if (&node == lost) continue;
      EXPECT_TRUE(node.done && node.done->ok()) << node.ip;
      EXPECT_TRUE(images::read_piece(node.directory + "/whole", 0, 2 * kSize).value_or("") == bytes) << node.ip;
    }
    return loop.now() - began;
  }
  double copies() const { return static_cast<double>(origin_sent) / kSize; }

  SeededRng rng;
  sim::SimLoop loop{rng};
  sim::SimNetwork network{loop};
  std::deque<Node> nodes;
  std::string bytes;
  client::SharedDownloads::Wanted wanted;
  uint64_t origin_sent = 0;
  bool has_leader = true;

 private:
  void spawn(io::Task<void> task) {
    ++running_;
    io::start_root(loop, std::move(task), [this] { --running_; });
  }

  io::Task<endpoint::Outcome<schema::ContentShareReply>> lead(Node* node, schema::ContentShareRequest request,
                                                              io::Deadline deadline) {
    STEPPE_CO_TRY_VOID(co_await io::sleep_until(loop, has_leader ? loop.now() + 20ms : deadline.at, deadline.stop));
    if (!has_leader) co_return Error(Code::kTimeout, "no leader");

    node->key = request.key();
    if (request.has_held()) file_.remove_holder(node->ip);
    for (const schema::SharedFile& held : request.held().files()) file_.add_holder(node->ip, held.size());
    schema::ContentShareReply reply;
    if (!request.has_download()) co_return reply;

    const auto choice = file_.choose(node->ip, request.download(), [](const std::string&) { return true; }, loop.now());
    if (choice.node_id.empty()) co_return reply;
    const Node& source = *std::ranges::find(nodes, choice.node_id, &Node::ip);
    reply.set_source_node_id(source.ip);
    reply.set_source_address(source.server->address());
    reply.set_source_key(images::share_key(Secret(source.key), shared_name(request.download().file())).reveal());
    reply.set_source_bytes(choice.bytes);
    co_return reply;
  }

  // All downloads share the link's rate.
  io::Task<Result<>> from_origin(Node* node, io::Deadline deadline) {
    STEPPE_CO_TRY(client::DigestedFile file, client::DigestedFile::open(*node->partial, loop, wanted.digest));
    while (file.size() < kSize) {
      STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop, node->is_stalled ? 2h : 0s, deadline.stop));
      STEPPE_CO_TRY(const io::Permits::Held turn, co_await link_.take(deadline));
      STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop, kPieceTakes, deadline.stop));
      const std::string piece = bytes.substr(file.size(), kOriginPiece);
      origin_sent += piece.size();
      STEPPE_CO_TRY_VOID(file.append(as_bytes(piece)));
    }
    co_return file.is_whole() ? Result<>() : Error(Code::kInvalid, "checksum does not match");
  }

  io::Task<void> download(Node& node) {
    node.partial.emplace(*client::PartialDownload::claim(node.directory, "key"));
    Result<> done = co_await node.sharing->download(
        wanted, *node.partial, std::bind_front(&Site::from_origin, this, &node), {.stop = node.stop.get_token()});
    if (done.ok()) done = node.partial->move_to(*kernel::Beneath::at(node.directory), "whole");
    if (done.ok()) co_await node.sharing->offer(wanted, node.directory + "/whole");
    node.done = std::move(done);
  }

  std::string folder_ = std::filesystem::temp_directory_path() / "steppe-site-XXXXXX";
  io::Permits link_{loop, 1};
  SiteFile file_;
  int running_ = 0;
};

void damage(const std::string& path, size_t offset) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  file.seekp(static_cast<std::streamoff>(offset));
  file << "damage";
}

TEST(Sharing, TenNodesTakeAsLongAsOneAndOneCopy) {
  for (const uint64_t size : {uint64_t{0}, uint64_t{kSize}}) {
    Site site(1);
    site.wanted.size = size;
    site.start(10);
    EXPECT_LT(site.finish(), kAlone + 2s);
    EXPECT_EQ(site.copies(), 1);
  }
}

TEST(Sharing, ALaterNodeGetsTheFileFromOneThatHasIt) {
  Site site(2);
  site.start();
  site.finish();
  site.loop.run_for(1h);
  site.start(3);
  EXPECT_LT(site.finish(), 2s);
  EXPECT_EQ(site.copies(), 1);
}

TEST(Sharing, ANodeWithTooManyFilesOffersTheNewest) {
  Site site(2);
  const Site::Node& first = site.start();
  site.finish();

  const std::string shared = first.directory + "/shared";
  const OfferedFiles offered(shared, 100);
  const std::string newest = offered.sweep({}).at(0).path;
  for (size_t i = 0; i < kMaxHeldFiles; ++i) {
    schema::SharedFile other;
    other.set_digest(std::format("sha256:{:064}", i));
    ASSERT_TRUE(offered.link(other, first.directory + "/whole").ok());
  }
  const std::array<timespec, 2> latest{{{.tv_sec = INT32_MAX}, {.tv_sec = INT32_MAX}}};
  ASSERT_EQ(::utimensat(AT_FDCWD, newest.c_str(), latest.data(), AT_SYMLINK_NOFOLLOW), 0);

  site.loop.run_for(3min);
  EXPECT_EQ(std::ranges::distance(std::filesystem::directory_iterator(shared)), 2 * kMaxHeldFiles);
  site.start();
  site.finish();
  EXPECT_EQ(site.copies(), 1);
}

TEST(Sharing, AFileThatIsRemovedIsNoLongerOffered) {
  Site site(3);
  const Site::Node& first = site.start();
  site.finish();
  std::filesystem::remove(first.directory + "/whole");
  site.loop.run_for(3min);
  EXPECT_TRUE(first.network->listen({.ip = first.ip, .port = images::Neighbours::kPort}).ok());
  EXPECT_TRUE(std::filesystem::is_empty(first.directory + "/shared"));
}

TEST(Sharing, ANodeThatEndsOrFallsSilentMidwayCostsSeconds) {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    Site site(seed);
    site.start();
    site.loop.run_for(100ms);
    site.start(9);
    site.loop.run_for(kAlone / 2);

    Site::Node& lost = site.nodes[seed % 3];
    if (seed % 2 == 0) site.cut_off(lost);
    lost.stop.request_stop();
    EXPECT_LT(site.finish(&lost), kAlone / 2 + 20s) << seed;
    EXPECT_LT(site.copies(), 1.2) << seed;
  }
}

TEST(Sharing, AnotherNodeTakesOverFromOneWhoseDownloadStalls) {
  Site site(4);
  Site::Node& first = site.start();
  site.loop.run_for(100ms);
  site.start(9);
  site.loop.run_for(kAlone / 2);
  first.is_stalled = true;
  EXPECT_LT(site.finish(), kAlone / 2 + 20s);
  EXPECT_LT(site.copies(), 1.2);
}

TEST(Sharing, AHolderOfWrongBytesFailsNobodyAndIsAvoided) {
  Site site(5);
  const Site::Node& liar = site.start();
  site.finish();
  damage(liar.directory + "/whole", kSize / 2);
  site.start(9);
  EXPECT_LT(site.finish(&liar), kAlone + 20s);
  EXPECT_LT(site.copies(), 2.3);
}

TEST(Sharing, WrongBytesMidwayAreFetchedAgainFromAnotherNeighbour) {
  Site site(6);
  site.start();
  site.loop.run_for(100ms);
  const Site::Node& liar = site.start();
  site.loop.run_for(kAlone / 2);
  damage(std::format("{}/{}", liar.partial->directory().name(), liar.partial->name()), 1000);
  site.start(8);
  EXPECT_LT(site.finish(&liar), kAlone / 2 + 20s);
  EXPECT_LT(site.copies(), 1.2);
}

TEST(Sharing, ANewLeaderOrNoneEndsNoTransfer) {
  Site site(7);
  site.start(10);
  site.loop.run_for(kAlone / 4);
  site.has_leader = false;
  site.loop.run_for(kAlone / 4);
  site.forget_all();
  site.has_leader = true;
  EXPECT_LT(site.finish(), kAlone / 2 + 10s);
  EXPECT_LT(site.copies(), 1.2);

  site.has_leader = false;
  site.start();
  EXPECT_LT(site.finish(), kAlone + 5s);
}

TEST(Sharing, NodesThatOnlyLookLikeNeighboursCostSeconds) {
  Site site(8);
  site.start(9);
  site.finish();
  site.cut_off(site.start());
  EXPECT_LT(site.finish(), kAlone + 20s);
}

TEST(Sharing, AWrongDigestIsTheOriginsError) {
  Site site(9);
  site.bytes[5] ^= 1;
  site.start(3);
  site.loop.run_for(1h);
  for (const Site::Node& node : site.nodes) {
    ASSERT_TRUE(node.done && !node.done->ok());
    EXPECT_EQ(node.done->error().message(), "checksum does not match");
  }
}

}  // namespace
}  // namespace steppe::content

// One server with its ports on the simulated network, and machines that ask it.
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "agent/http/client.h"
#include "agent/os/netboot/applicant.h"
#include "agent/os/netboot/dhcp.h"
#include "agent/os/netboot/documents.h"
#include "agent/os/netboot/machine_id.h"
#include "agent/os/netboot/service.h"
#include "agent/os/netboot/tftp.h"
#include "agent/os/netboot/waiting_room.h"
#include "agent/os/rollout/leftovers.h"
#include "agent/os/rollout/readmission.h"
#include "agent/os/rollout/rows.h"
#include "agent/schema/profile.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/test_cluster.h"
#include "agent/state/tables/tables.h"
#include "image/uki/assemble.h"
#include "init/io/path_file.h"
#include "tests/sim/sim_network.h"

namespace steppe::netboot {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;
using enum endpoint::Method;

const std::string kServerIp = "10.0.0.1", kMachineIp = "10.0.0.9", kUrl = "http://10.0.0.1:4650";
const std::string kDigest(64, 'a'), kOtherDigest(64, 'b'), kServersKey(32, 'k');
const std::string kMac = "02:00:5e:10:00:01", kUuid = "00112233-4455-6677-8899-aabbccddeeff";

// Two hosts, of which each hears the other's broadcasts.
class Wire final : public io::Links {
 public:
  Wire(io::Network& network, std::string own, std::string other)
      : network_(network), own_(std::move(own)), other_(std::move(other)) {}
  Result<std::vector<io::Link>> list() override { return std::vector<io::Link>{{"eth0", own_}}; }
  Result<std::unique_ptr<io::DatagramSocket>> bind(const io::Link& link, uint16_t port) override {
    auto end = std::make_unique<End>();
    STEPPE_TRY(end->socket, network_.bind_datagram({.ip = link.ip, .port = port}));
    end->other = other_;
    return std::unique_ptr<io::DatagramSocket>(std::move(end));
  }

 private:
  struct End final : io::DatagramSocket {
    io::Task<Result<Received>> receive(ByteSpan into, io::Deadline until) override {
      return socket->receive(into, until);
    }
    io::Task<Result<>> send(ByteView bytes, io::Address to, io::Deadline until) override {
      if (to.ip == "255.255.255.255") to.ip = other;
      return socket->send(bytes, to, until);
    }
    io::Address local() const override { return socket->local(); }
    std::unique_ptr<io::DatagramSocket> socket;
    std::string other;
  };
  io::Network& network_;
  std::string own_, other_;
};

template <class T>
io::Task<void> keep(io::Task<T> task, std::optional<T>& out) {
  out.emplace(co_await std::move(task));
}

std::string firmware_asks(char kind, const std::string& vendor, char arch, const std::string& more = "") {
  std::string packet = "\x01\x01\x06\0XID!"s;
  packet.resize(28);
  packet += "\x02\x00\x5e\x10\x00\x01"s;
  packet.resize(236);
  packet += "\x63\x82\x53\x63\x35\x01"s + kind + "\x5d\x02\0"s + arch + '\x3c' + char(vendor.size()) + vendor;
  return packet + "\x61\x11\0\x33\x22\x11\x00\x55\x44\x77\x66\x88\x99\xaa\xbb\xcc\xdd\xee\xff"s + more + '\xff';
}

schema::NetbootChangeRequest naming(const std::string& machine) {
  schema::NetbootChangeRequest request;
  request.set_machine(machine);
  return request;
}

class Netboot : public testing::Test {
 protected:
  // A machine from its start on.
  struct Started {
    std::string console;
    std::unique_ptr<Applicant> applicant;
    std::optional<Result<schema::NetbootDocuments>> result;

    std::string code() const { return console.substr(console.find("approve ") + 8, 14); }
    machine::MachineConfig config() const {
      hcl::Diagnostics faults;
      auto read = machine::read_machine_config("x", result && result->ok() ? (*result)->machine() : "", faults);
      EXPECT_EQ(faults.text(), "") << console;
      return read;
    }
  };

  Netboot() {
    char name[] = "/tmp/steppe-netboot-XXXXXX";
    directory = ::mkdtemp(name);
    std::filesystem::create_directories(directory + "/data/images");
    cluster.make_keys();
    core.shared_keys = gossip::Keyring(Secret(kServersKey));
    service.emplace(core, *cluster.dispatcher, *at_server, std::make_unique<Wire>(*at_server, kServerIp, kMachineIp),
                    Service::Options{.images = directory + "/data/images", .bind = kServerIp});
    service->add_methods(*cluster.dispatcher);
    service->start();
    publish(kOtherDigest, "2", "steppe.netboot_key=1");
    publish(kDigest, "1", R"(quiet steppe.agent="a b" steppe.config=https://h/${mac} panic=30)");
  }
  ~Netboot() override {
    machines.request_stop();
    cluster.run(machines.join());
    service->request_stop();
    cluster.run(service->join());
    std::filesystem::remove_all(directory);
  }

  template <class T>
  T finish(io::Task<T> task) {
    std::optional<T> out;
    cluster.run(keep(std::move(task), out));
    return *std::move(out);
  }
  void publish(const std::string& digest, const std::string& version, const std::string& arguments,
               std::vector<uki::Part> parts = {}) {
    const std::string stub = *io::read_path("/usr/lib/systemd/boot/efi/linuxx64.efi.stub", Bytes::mib(8));
    initrd.assign(500'000, '\0');
    cluster.rng.fill(std::as_writable_bytes(std::span(initrd)));
    parts.insert(parts.end(), {{".linux", stub}, {".initrd", initrd}, {".cmdline", arguments}});
    file = *uki::assemble(as_bytes(stub), parts);
    std::ofstream(directory + "/data/images/" + digest) << file;
    schema::Image image;
    image.set_digest(digest);
    image.set_version(version);
    image.set_arch("x86-64");
    image.set_size(file.size());
    server::ItemBatch command;
    command.put(tables::kImages, digest, image);
    ASSERT_TRUE(finish(command.commit(core)).ok());
  }
  void report_start(const std::string& node, const std::string& boot_id, bool installed = true) {
    schema::MachineReport report;
    report.set_boot_id(boot_id);
    *(installed ? report.add_installed_macs() : report.add_boot_macs()) = kMac;
    server::ItemBatch command;
    command.put(tables::kMachines, node, report);
    const state::Snapshot snapshot = core.store.snapshot();
    rollout::settle_approval(snapshot, *snapshot.node(*NodeId::parse(node)), report, command);
    ASSERT_TRUE(finish(command.commit(core)).ok());
  }
  void store_profile(schema::ProfileVersion version) {
    version.set_version(1);
    version.set_status("stable");
    schema::Profile profile;
    profile.set_name("rack");
    *profile.add_versions() = std::move(version);
    server::ItemBatch command;
    command.put(tables::kProfiles, "rack", profile);
    ASSERT_TRUE(finish(command.commit(core)).ok());
  }
  static schema::NetbootEnableRequest settings() {
    schema::NetbootEnableRequest request;
    request.add_images("1");
    request.add_networks("10.0.0.0/24");
    return request;
  }
  void enable(const schema::NetbootEnableRequest& request = settings()) {
    cluster.call<kNetbootEnable>(request);
    cluster.run_for(1s);
  }
  // Status 0: nobody listens.
  http::Response get(const std::string& path, const std::string& method = "GET") {
    http::Client client(cluster.loop, *at_machine, cluster.rng, {{{.ip = kServerIp, .port = 4650}}, "10.0.0.1:4650"});
    const auto answer = finish(client.call({.method = method, .path = path}, io::Deadline::in(cluster.loop, 10s)));
    return answer.value_or(http::Response{.status = 0});
  }
  void send(io::DatagramSocket& socket, const std::string& packet, const io::Address& to) {
    EXPECT_TRUE(finish(socket.send(as_bytes(packet), to, {})).ok());
  }
  // Empty: nothing comes.
  std::string receive(io::DatagramSocket& socket, io::Address* from = nullptr) {
    std::string packet(1500, '\0');
    const auto got =
        finish(socket.receive(std::as_writable_bytes(std::span(packet)), io::Deadline::in(cluster.loop, 5s)));
    if (got.ok() && from != nullptr) *from = got->from;
    return packet.substr(0, got.ok() ? got->size : 0);
  }
  std::string exchange(const std::string& packet, uint16_t port) {
    const auto socket = *at_machine->bind_datagram({.ip = kMachineIp, .port = kDhcpClientPort});
    send(*socket, packet, {.ip = kServerIp, .port = port});
    return receive(*socket);
  }
  std::string told(const std::string& packet, uint16_t port = kDhcpServerPort) {
    const std::string reply = exchange(packet, port);
    return reply.empty() ? "nothing" : reply.c_str() + 108;
  }
  // As RFC 7440 has a reader do it.
  std::string read_by_tftp(const std::string& options, size_t block_size, size_t window) {
    const auto socket = *at_machine->bind_datagram({.ip = kMachineIp});
    send(*socket, "\0\1amd64.efi\0octet\0"s + options, {.ip = kServerIp, .port = kTftpPort});
    std::string bytes;
    io::Address from;
    for (size_t have = 0, in_window = 0;;) {
      const std::string packet = receive(*socket, &from);
      if (packet.size() < 4 || packet[1] == 5) return bytes;
      cluster_network.weather = weather;
      const bool next = packet.starts_with("\0\3"s + char((have + 1) >> 8) + char(have + 1));
      if (next) {
        bytes += packet.substr(4);
        ++have;
      }
      const bool last = next && packet.size() - 4 < block_size;
      if (next && !last && ++in_window < window) continue;
      in_window = 0;
      send(*socket, "\0\4"s + char(have >> 8) + char(have), from);
      if (last) return bytes;
    }
  }
  Started& start(const std::string& key = "", const std::string& url = "") {
    Started& one = started.emplace_back();
    Applicant::Options options{.url = url, .enrolment_key = Secret(key), .must_confirm = must_confirm};
    options.ask.add_macs(kMac);
    options.ask.MergeFrom(more_asked);
    options.ask.set_uuid(kUuid);
    options.say = [&one](const std::string& line) { one.console += line + "\n"; };
    one.applicant = std::make_unique<Applicant>(cluster.loop, *at_machine, wire, cluster.rng, std::move(options));
    machines.spawn(keep(one.applicant->run(machines.token()), one.result));
    cluster.run_for(10s);
    return one;
  }

  server::TestCluster cluster;
  server::Core& core = cluster.server->core();
  sim::SimNetwork cluster_network{cluster.loop};
  sim::Weather weather{.jitter = 0s};  // once a transfer has begun
  std::unique_ptr<io::Network> at_server = cluster_network.host(kServerIp);
  std::unique_ptr<io::Network> at_machine = cluster_network.host(kMachineIp);
  Wire wire{*at_machine, kMachineIp, kServerIp};
  std::string directory, file, initrd;
  bool must_confirm = false;
  schema::NetbootAsk more_asked;
  std::optional<Service> service;
  std::deque<Started> started;
  io::Scope machines{cluster.loop};
};

TEST(MachineId, IsOneTextForEachWayToWriteIt) {
  for (const char* text : {"02:00:5E:10:00:01", "02-00-5e-10-00-01", "mac-02-00-5e-10-00-01"})
    EXPECT_EQ(machine_id(text).value_or(""), "mac-02-00-5e-10-00-01");
  EXPECT_EQ(machine_id(kUuid).value_or(""), "uuid-" + kUuid);
  for (const char* text : {"", "02:00:5e:10:00", "02:00:5e:10:00:0g", "00000000-0000-0000-0000-000000000000",
                           "FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF", "7K2Q-XM9Z-RB4T"})
    EXPECT_FALSE(machine_id(text).ok()) << text;
}

TEST(Dhcp, AnOfferRepeatsWhoAskedAndGivesNoAddress) {
  std::string packet = firmware_asks(1, "PXEClient:Arch:00007", 7);
  packet.replace(24, 4, "\x0a\x01\x00\x01"s);
  const auto request = parse_boot_request(packet);
  ASSERT_TRUE(request);
  EXPECT_EQ(request->ids, (std::vector<std::string>{"mac-02-00-5e-10-00-01", "uuid-" + kUuid}));
  EXPECT_EQ(request->relay, "10.1.0.1");
  const std::string offer = boot_reply(*request, kServerIp, "f");
  EXPECT_EQ(hex(as_bytes(offer.substr(0, 34))),
            "0201060058494421000080000000000000000000"
            "0a0000010a01000102005e100001");
  EXPECT_TRUE(offer.substr(240).starts_with("\x35\x01\x02\x36\x04\x0a\0\0\x01\x3c\x09PXEClient\x61\x11"s));
  EXPECT_FALSE(parse_boot_request(offer));
  EXPECT_FALSE(parse_boot_request(packet.substr(0, packet.size() - 2))) << "an option reaches past the end";
  EXPECT_FALSE(parse_boot_request(packet.substr(0, 239)));
}

TEST(WaitingRoom, HasPlacesForSoManyAndForgetsThoseThatAreSilent) {
  WaitingRoom room;
  const auto enter = [&](size_t key, size_t address, Duration at) {
    WaitingRoom::Machine machine{.public_key = std::to_string(key), .asked = MonoTime() + at};
    machine.shown.set_address(std::to_string(address));
    return room.enter(machine);
  };
  using enum WaitingRoom::Entered;
  for (size_t key = 0; key < WaitingRoom::kPlaces; ++key) {
    if (key == WaitingRoom::kPlacesOfOneAddress) EXPECT_EQ(enter(9999, 0, 0s), kFull);
    ASSERT_EQ(enter(key, key / WaitingRoom::kPlacesOfOneAddress, 0s), kNew);
  }
  EXPECT_EQ(enter(9999, 9999, 0s), kFull);
  EXPECT_EQ(enter(0, 0, 30s), kAgain);
  EXPECT_EQ(room.find("", MonoTime() + WaitingRoom::kForgotten).size(), 1U);
}

TEST_F(Netboot, PortsAreOpenOnlyWhileItIsOn) {
  EXPECT_EQ(get("/amd64.efi").status, 0);
  enable();
  EXPECT_TRUE(get("/amd64.efi").body == file);
  EXPECT_TRUE(get("/image/" + kDigest + ".efi").body == file);
  const http::Response head = get("/amd64.efi", "HEAD");
  EXPECT_TRUE(std::ranges::contains(head.headers, std::pair("Content-Length"s, std::to_string(file.size()))));
  for (const std::string& path : {"/image/" + kOtherDigest + ".efi", "/arm64.efi"s, "/v1/jobs"s, "/"s})
    EXPECT_EQ(get(path).status, 404) << path;
  EXPECT_EQ(get("/admission", "POST").status, 400);
  EXPECT_EQ(cluster.call<kNetbootStatus>({}).links(0), "eth0 10.0.0.1");
  cluster.call<kNetbootDisable>({});
  cluster.run_for(1s);
  EXPECT_EQ(get("/amd64.efi").status, 0);
  EXPECT_EQ(told(firmware_asks(1, "PXEClient", 7)), "nothing");
}

TEST_F(Netboot, AnOfferedImageIsKeptHoweverOld) {
  const auto collected = [&] {
    const WallTime later = cluster.loop.wall() + rollout::kUnusedImageKept;
    return rollout::find_leftovers(core.store.snapshot(), later).rows;
  };
  enable();
  ASSERT_EQ(collected().size(), 1);
  EXPECT_EQ(collected().write(0).id(), kOtherDigest);
  cluster.call<kNetbootDisable>(schema::NetbootChangeRequest());
  EXPECT_EQ(collected().size(), 2);
}

TEST_F(Netboot, WrongSettingsAreRefusedInWords) {
  using Request = schema::NetbootEnableRequest;
  const auto refusal = [&](void (*change)(Request&)) {
    Request request = settings();
    change(request);
    return cluster.failure<kNetbootEnable>(request).message();
  };
  EXPECT_TRUE(refusal([](Request& r) { r.set_images(0, "3"); }).contains("image publish"));
  EXPECT_TRUE(refusal([](Request& r) { r.set_images(0, "2"); }).contains("whoever asks"));
  EXPECT_TRUE(refusal([](Request& r) { r.add_images("1"); }).contains("two images"));
  EXPECT_TRUE(refusal([](Request& r) { r.add_networks("fd00::/64"); }).contains("IPv4"));
  EXPECT_TRUE(refusal([](Request& r) { r.add_networks("10.0.0.0"); }).contains("as 10.0.0.0/24"));
  EXPECT_TRUE(refusal([](Request& r) { r.set_port(65536); }).contains("port"));
  EXPECT_TRUE(refusal([](Request& r) { r.set_unknown("allow"); }).contains("refuse"));
  EXPECT_TRUE(refusal([](Request& r) { r.set_config("version = 1\njoin {}\n"); }).contains("cluster writes"));
  EXPECT_TRUE(refusal([](Request& r) { r.set_config("version = 1\nagent {}\n"); }).contains("signed"));
}

TEST_F(Netboot, AnInstalledMachineIsLeftToItsDiskUnlessItIsOffered) {
  const auto hears = [&] { return told(firmware_asks(1, "PXEClient", 7)) != "nothing"; };
  const std::string node = cluster.add_node();
  enable();
  EXPECT_TRUE(cluster.failure<kNetbootOffer>(naming(node)).message().contains("no installed machine"));

  report_start(node, "first");
  EXPECT_FALSE(hears());
  EXPECT_TRUE(get("/ipxe/" + kMac).body.contains("steppe netboot offer mac-02-00-5e-10-00-01\nexit 1"));

  cluster.call<kNetbootOffer>(naming(node));
  EXPECT_TRUE(hears());
  EXPECT_TRUE(cluster.call<kNetbootList>({}).installed(0).offered());
  cluster.call<kNetbootWithdraw>(naming(kMac));
  EXPECT_FALSE(hears());

  cluster.call<kNetbootOffer>(naming(kMac));
  report_start(node, "second");
  EXPECT_FALSE(hears()) << "an offer is for one start";

  report_start(cluster.add_node(), "third", false);
  EXPECT_TRUE(hears()) << "it has come back without its disk";
  EXPECT_EQ(cluster.call<kNetbootList>({}).installed_size(), 0);
}

TEST_F(Netboot, AnInstalledMachineWaitsForItsDiskBeforeItIsAdmitted) {
  enable();
  cluster.call<kNetbootAllow>(naming(kMac));
  report_start(cluster.add_node(), "first");

  const Started& machine = start();
  cluster.run_for(2min);
  EXPECT_FALSE(machine.result);
  EXPECT_TRUE(machine.console.contains("its disk gets 3 minutes")) << machine.console;
  cluster.run_for(3min);
  EXPECT_FALSE(machine.result) << "anybody can claim its address";

  cluster.call<kNetbootOffer>(naming(kMac));
  cluster.run_for(1min);
  EXPECT_TRUE(machine.console.contains("admitted")) << machine.console;
}

TEST_F(Netboot, AMachineThatInstallsItselfIsApprovedOnce) {
  schema::ProfileVersion installing;
  installing.mutable_install();
  store_profile(installing);
  enable();

  const Started& machine = start();
  EXPECT_EQ(cluster.call<kNetbootApprove>(naming(machine.code())).rule().verdict(), "approved");
  cluster.run_for(10s);
  EXPECT_TRUE(machine.console.contains("admitted")) << machine.console;
  EXPECT_FALSE(start().result);
}

TEST_F(Netboot, AMachineThatFindsNoDiskToInstallOnIsListed) {
  schema::ProfileVersion installing;
  installing.mutable_install();
  store_profile(installing);
  enable();

  const std::string own = cluster.add_node("steppe-02005e100001");
  const auto approve = [&](bool once) {
    auto approval = naming(start().code());
    approval.set_once(once);
    cluster.call<kNetbootApprove>(approval);
    cluster.run_for(10s);
  };
  const auto verdict_after_report_of = [&](const std::string& node) {
    report_start(node, "diskless", false);
    return cluster.call<kNetbootList>({}).rules(0).verdict();
  };

  approve(true);
  EXPECT_EQ(verdict_after_report_of(own), "approved");

  approve(false);
  report_start(own, "from its disk");
  EXPECT_EQ(verdict_after_report_of(own), "approved") << "it has installed itself";

  approve(false);
  EXPECT_EQ(verdict_after_report_of(cluster.add_node()), "approved") << "another node claims its address";
  EXPECT_EQ(verdict_after_report_of(own), "allowed");
  EXPECT_TRUE(start().result);
}

TEST_F(Netboot, ItsPoolExistsBeforeTheFirstMachine) {
  schema::NetbootEnableRequest request;
  request.add_images(kDigest);
  request.mutable_identity()->set_node_pool("rack");
  cluster.call<kNetbootEnable>(request);
  EXPECT_TRUE(cluster.snapshot().node_pool("rack"));
}

TEST_F(Netboot, ARolloutKnowsWhichMachineWouldWaitAfterItsReboot) {
  schema::ProfileVersion secret;
  secret.set_has_secrets(true);
  secret.mutable_spec()->add_node_pools("vault");
  store_profile(secret);
  enable();

  schema::MachineReport report;
  report.add_boot_macs(kMac);
  const auto why = [&](const char* pool) { return rollout::why_not_readmitted(core.store.snapshot(), report, pool); };
  EXPECT_EQ(why("default"), "") << "its UUID may be listed";

  auto approval = naming(start().code());
  approval.set_once(true);
  cluster.call<kNetbootApprove>(approval);
  EXPECT_TRUE(why("default").contains("approved for one start"));

  cluster.call<kNetbootAllow>(naming(kMac));
  EXPECT_EQ(why("default"), "");
  EXPECT_TRUE(why("vault").contains("a pool with secrets"));
  cluster.call<kNetbootCreateKey>({});
  EXPECT_EQ(why("vault"), "");

  cluster.call<kNetbootDeny>(naming(kMac));
  EXPECT_TRUE(why("default").contains("denies it"));
}

TEST_F(Netboot, TheListAloneAdmitsToNoPoolWithSecrets) {
  schema::ProfileVersion secret;
  secret.set_has_secrets(true);
  secret.mutable_spec()->add_node_pools("vault");
  store_profile(secret);
  enable();

  auto entry = naming(kMac);
  cluster.call<kNetbootAllow>(entry);
  EXPECT_EQ(start().config().identity.node_pool, "default") << "it cannot choose";

  entry.mutable_identity()->set_node_pool("vault");
  cluster.call<kNetbootAllow>(entry);
  const Started& machine = start();
  ASSERT_FALSE(machine.result);
  cluster.call<kNetbootApprove>(naming(cluster.call<kNetbootList>({}).waiting(0).code()));
  cluster.run_for(10s);
  EXPECT_EQ(machine.config().identity.node_pool, "vault");
  EXPECT_FALSE(start().result);

  const std::string key = cluster.call<kNetbootCreateKey>({}).key();
  EXPECT_EQ(start(key).config().identity.node_pool, "vault");
}

TEST_F(Netboot, AControllersCardNeitherNamesNorAdmitsAMachine) {
  more_asked.add_macs("00:00:00:00:00:01");
  more_asked.set_naming_macs(1);
  enable();

  const Started& machine = start();
  EXPECT_EQ(cluster.call<kNetbootApprove>(naming(machine.code())).rule().id(), "mac-02-00-5e-10-00-01");
  cluster.run_for(10s);
  EXPECT_EQ(machine.config().identity.hostname, "steppe-02005e100001");

  schema::MachineReport other;
  other.add_installed_macs("00:00:00:00:00:01");
  server::ItemBatch command;
  command.put(tables::kMachines, cluster.add_node(), other);
  ASSERT_TRUE(finish(command.commit(core)).ok());
  EXPECT_TRUE(start().result) << "an installed machine with the same card does not keep it out";
}

TEST_F(Netboot, EachFirmwareIsToldItsFile) {
  enable();
  EXPECT_EQ(told(firmware_asks(1, "PXEClient:Arch:00007", 7)), kDigest + ".efi");
  EXPECT_EQ(told(firmware_asks(3, "PXEClient", 9), kBootServerPort), kDigest + ".efi");
  EXPECT_EQ(told(firmware_asks(1, "HTTPClient", 16)), kUrl + "/image/" + kDigest + ".efi");
  EXPECT_EQ(told(firmware_asks(1, "PXEClient", 7, "\x4d\x04iPXE")), kUrl + "/boot.ipxe");
  for (const std::string& packet : {firmware_asks(3, "PXEClient", 7), firmware_asks(1, "PXEClient", 0),
                                    firmware_asks(1, "PXEClient", 11), firmware_asks(1, "dhcpcd", 7)})
    EXPECT_EQ(told(packet), "nothing");
  EXPECT_TRUE(get("/ipxe/" + kMac).body.contains(".efi steppe.netboot=" + kUrl + " quiet panic=30 ||\n"));
  cluster.call<kNetbootDeny>(naming(kUuid));
  EXPECT_EQ(told(firmware_asks(1, "PXEClient", 7)), "nothing");
  EXPECT_EQ(get("/ipxe/uuid-" + kUuid).body, refusing_script("this machine is denied"));
  EXPECT_EQ(get("/ipxe/nobody").status, 400);
}

TEST_F(Netboot, ABiosGetsIpxeAndThenThePartsOfTheImage) {
  publish(kDigest, "1", "quiet", {{".kpxe", "undionly"}, {".ucode", "microcode"}});
  enable();

  const std::string bios = firmware_asks(1, "PXEClient:Arch:00000", 0), load_at_once = "\x2b\x04\x06\x01\x08\xff";
  EXPECT_EQ(told(bios), kDigest + ".kpxe");
  EXPECT_TRUE(exchange(bios, kDhcpServerPort).contains(load_at_once));
  EXPECT_FALSE(exchange(firmware_asks(1, "PXEClient", 7), kDhcpServerPort).contains(load_at_once));
  EXPECT_EQ(exchange("\0\1"s + kDigest + ".kpxe\0octet\0"s, kTftpPort), "\0\3\0\1undionly"s);
  cluster.run_for(1min);

  const auto ipxe_with = [](const std::string& features) {
    return firmware_asks(1, "PXEClient", 0, "\x4d\x04iPXE\xaf"s + char(features.size()) + features);
  };
  EXPECT_EQ(told(ipxe_with("\x13\1\1\x18\1\1")), kUrl + "/boot.ipxe");
  EXPECT_EQ(told(ipxe_with("\x13\1\1")), kDigest + ".kpxe") << "this one cannot start Linux";

  const std::string image = "/image/" + kDigest;
  EXPECT_TRUE(get("/ipxe/" + kMac + "?arch=i386").body.contains(image + ".linux steppe.netboot=" + kUrl + " quiet ||"));
  EXPECT_TRUE(get(image + ".linux").body.starts_with("MZ"));
  EXPECT_TRUE(get(image + ".initrd").body == "microcode\0\0\0"s + initrd);
  for (const std::string& path : {image + ".cmdline", image + ".", image, "/image/" + kOtherDigest + ".linux"})
    EXPECT_EQ(get(path).status, 404) << path;
}

TEST_F(Netboot, AMachineThatIsUnsureAsksOnlyAServerThatHasStartedIt) {
  enable();
  must_confirm = true;
  const Started& machine = start();
  EXPECT_TRUE(machine.console.contains("says that it has started this machine")) << machine.console;

  std::string another = firmware_asks(1, "PXEClient", 7);
  another[33] = 2;
  ASSERT_NE(told(another), "nothing");
  cluster.run_for(1min);
  EXPECT_EQ(cluster.call<kNetbootList>({}).waiting_size(), 0);

  ASSERT_NE(told(firmware_asks(1, "PXEClient", 7)), "nothing");
  cluster.run_for(1min);
  EXPECT_EQ(cluster.call<kNetbootList>({}).waiting_size(), 1);
}

TEST_F(Netboot, TftpBringsTheImageWhole) {
  enable();
  EXPECT_EQ(exchange("\0\1amd64.efi\0OCTET\0tsize\0000\0blksize\0009000\0"s, kTftpPort),
            "\0\6blksize\0001468\0tsize\0"s + std::to_string(file.size()) + '\0');
  cluster.run_for(10s);
  EXPECT_TRUE(exchange("\0\1../amd64.efi\0octet\0"s, kTftpPort).starts_with("\0\5\0\1"s));
  EXPECT_TRUE(exchange("\0\2amd64.efi\0octet\0"s, kTftpPort).starts_with("\0\5\0\4"s));
  EXPECT_TRUE(read_by_tftp("", 512, 1) == file);
  ASSERT_GT(file.size() / 10, 65536U) << "the numbers of blocks begin anew";
  EXPECT_TRUE(read_by_tftp("blksize\00010\0windowsize\00016\0"s, 10, 16) == file);
  weather = {.loss_per_million = 50'000, .duplicates_per_million = 50'000};
  EXPECT_TRUE(read_by_tftp("blksize\0001468\0windowsize\0004\0"s, 1468, 4) == file);
}

TEST_F(Netboot, AnUnknownMachineWaitsUntilItIsApproved) {
  auto request = settings();
  request.mutable_identity()->set_node_pool("rigs");
  request.set_config("version = 1\nnetwork {}\n");
  enable(request);
  const Started& one = start();
  ASSERT_FALSE(one.result);
  EXPECT_EQ(cluster.call<kNetbootList>({}).waiting(0).code(), one.code());
  EXPECT_EQ(cluster.failure<kNetbootApprove>(naming("0000-0000-0000")).http_status(), 404);
  cluster.call<kNetbootApprove>(naming(one.code()));
  cluster.run_for(10s);
  const machine::MachineConfig config = one.config();
  EXPECT_EQ(config.identity.hostname, "steppe-02005e100001");
  EXPECT_EQ(config.identity.node_pool, "rigs");
  EXPECT_EQ(config.join.key, "");
  EXPECT_NE(config.join.token, "");
  EXPECT_EQ((*one.result)->shared(), request.config());
  EXPECT_TRUE(cluster.call<kNetbootList>({}).waiting().empty());
  EXPECT_TRUE(start().result) << "at its next start it is known";
  cluster.call<kNetbootForget>(naming(kMac));
  EXPECT_FALSE(start().result);
}

TEST_F(Netboot, TheServersKeyGoesToTheApprovedStartAlone) {
  enable();
  const Started &real = start(), &same_address = start();
  auto approval = naming(kMac);
  EXPECT_TRUE(cluster.failure<kNetbootApprove>(approval).message().contains("2 machines"));
  approval.set_server(true);
  EXPECT_EQ(cluster.failure<kNetbootAllow>(approval).http_status(), 400);
  EXPECT_EQ(cluster.failure<kNetbootApprove>(approval).http_status(), 400);
  approval.set_machine(real.code());
  cluster.call<kNetbootApprove>(approval);
  cluster.run_for(10s);
  EXPECT_EQ(real.config().join.key, base64(as_bytes(kServersKey)));
  EXPECT_FALSE(same_address.result) << "its next start waits for approval again";
}

TEST_F(Netboot, AnApprovalForOneStartAdmitsNoOther) {
  enable();
  const Started &real = start(), &same_address = start();
  auto approval = naming(real.code());
  approval.set_once(true);
  cluster.call<kNetbootApprove>(approval);
  cluster.run_for(10s);
  EXPECT_TRUE(real.result);
  EXPECT_FALSE(same_address.result);
}

TEST_F(Netboot, AnApprovalForOneStartFreesTheNameOfAMachineThatIsGone) {
  enable();
  auto approval = naming(start().code()), successor = naming("02:00:5e:10:00:02");
  approval.set_once(true);
  approval.mutable_identity()->set_name("m3");
  successor.mutable_identity()->set_name("m3");
  cluster.call<kNetbootApprove>(approval);
  EXPECT_EQ(cluster.failure<kNetbootAllow>(successor).http_status(), 400) << "the machine is still joining";

  cluster.run_for(20min);
  cluster.add_node("m3");
  EXPECT_EQ(cluster.failure<kNetbootAllow>(successor).http_status(), 400) << "its node is up";

  cluster.run_for(10min);
  EXPECT_EQ(cluster.failure<kNetbootAllow>(successor).http_status(), 400) << "its node is down, and may be rebooting";

  cluster.run_for(15min);
  cluster.call<kNetbootAllow>(successor);
  EXPECT_EQ(cluster.call<kNetbootList>({}).rules_size(), 1);
}

TEST_F(Netboot, TheStatusWarnsOfAnOfferThatARolloutHasSuperseded) {
  enable();
  schema::Rollout rollout;
  rollout.set_digest(std::string(64, 'e'));
  publish(rollout.digest(), "2", "quiet");

  for (const std::string status : {"aborted", "complete"}) {
    rollout.set_status(status);
    ASSERT_TRUE(finish(server::ItemBatch().put(tables::kRollouts, "first", rollout).commit(core)).ok());
    const std::string warning = cluster.call<kNetbootStatus>({}).warnings(0);
    EXPECT_EQ(warning.starts_with("new machines get 1, although 2 is rolled out"), status == "complete") << warning;
  }
}

TEST_F(Netboot, TheListAndTheKeyAdmitWhereOthersAreRefused) {
  auto request = settings();
  request.set_unknown("refuse");
  enable(request);
  EXPECT_EQ(told(firmware_asks(1, "PXEClient", 7)), "nothing");
  const Started& unknown = start();
  EXPECT_TRUE(unknown.console.contains("not on the list")) << unknown.console;
  EXPECT_TRUE(start("none yet").console.contains("not this cluster's key"));
  const std::string key = cluster.call<kNetbootCreateKey>({}).key();
  for (const std::string& entry : cluster.log.entries) EXPECT_FALSE(entry.contains(key));
  EXPECT_TRUE(start("wrong").console.contains("not this cluster's key"));
  EXPECT_EQ(start(key, kUrl).config().join.key, "");
  auto listed = naming(kUuid);
  listed.mutable_identity()->set_name("rig-7");
  cluster.call<kNetbootAllow>(listed);
  cluster.run_for(30s);
  EXPECT_EQ(unknown.config().identity.hostname, "rig-7");
  listed.set_machine("02:00:5e:10:00:02");
  EXPECT_TRUE(cluster.failure<kNetbootAllow>(listed).message().contains("has that name"));
  cluster.call<kNetbootDeny>(naming(kMac));
  EXPECT_TRUE(start(key).console.contains("is denied"));
}

TEST(Exchange, OnlyWhoAskedOpensTheAnswer) {
  SeededRng rng(1);
  const KeyPair own = *KeyPair::draw(rng), other = *KeyPair::draw(rng);
  schema::NetbootDocuments documents;
  documents.set_machine("what is secret");
  const schema::NetbootAnswer answer = *seal_documents(documents, own.public_key, Secret(), rng);
  EXPECT_FALSE(answer.SerializeAsString().contains("secret"));
  EXPECT_EQ(open_documents(answer, own, Secret())->machine(), "what is secret");
  EXPECT_FALSE(open_documents(answer, {other.secret, own.public_key}, Secret()).ok());
  EXPECT_FALSE(open_documents(answer, own, Secret("key")).ok()) << "a machine with a key takes no other cluster's";
  EXPECT_FALSE(seal_documents(documents, std::string(kPublicKeyBytes, '\0'), Secret(), rng).ok());
}

}  // namespace
}  // namespace steppe::netboot

#include "init/machine/node/configure.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>

#include "image/sign/authenticode.h"
#include "init/base/text.h"
#include "init/machine/signed_document.h"

namespace steppe::node {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kDocument = R"(version = 1
identity {
  hostname   = "rig-7"
  datacenter = "cellar"
  meta = { "rack" = "a ${1}" }
}
agent {
  bind_addr = "0.0.0.0"
}
)";

TEST(Configure, NothingIsAMachineByItself) {
  Configuration found = configure({"console=ttyS0 quiet panic=30\n", {}, std::nullopt, {}, {}});
  EXPECT_EQ(found.problems, std::vector<std::string>());
  EXPECT_TRUE(found.config.network.others_by_dhcp);
  EXPECT_FALSE(found.complete) << "it waits to be told";
  EXPECT_TRUE(configure({"quiet steppe.standalone\n", {}, std::nullopt, {}, {}}).complete) << "asked for";
  auto files = agent_files(found.config, "/run/steppe", true);
  ASSERT_EQ(files.size(), 3U);
  EXPECT_NE(files["10-image.hcl"].find("\"/run/steppe/network/resolv.conf.d\" = \"/run/resolv.conf.d\""), std::string::npos) << files["10-image.hcl"];
  EXPECT_NE(files["15-alone.hcl"].find("bind_addr = \"127.0.0.1\""), std::string::npos) << "nobody reaches what nobody configured";
  EXPECT_EQ(files["20-machine.hcl"], "");
}

TEST(Configure, TheKernelsArgumentsComeBeforeTheDocument) {
  RawSources sources;
  sources.command_line = "quiet steppe.hostname=node-1 steppe.retry_join=10.0.0.1,10.0.0.2:4648 steppe.ip=eth0:10.0.0.7/24:10.0.0.1";
  sources.fw_cfg = std::string(kDocument);
  Configuration found = configure(sources);
  EXPECT_EQ(found.problems, std::vector<std::string>()) << join(found.problems, "\n");
  EXPECT_EQ(found.config.identity.hostname, "node-1") << "a section comes whole from one source";
  EXPECT_EQ(found.config.identity.datacenter, "");
  ASSERT_EQ(found.config.network.links.size(), 1U);
  EXPECT_EQ(found.config.network.links[0].addresses[0].text(), "10.0.0.7/24");
  auto files = agent_files(found.config, "/run/steppe", true);
  EXPECT_NE(files["15-alone.hcl"].find("as_needed = true\n  server_join {\n    retry_join = [\"10.0.0.1\", \"10.0.0.2:4648\"]\n  }\n"), std::string::npos) << files["15-alone.hcl"];
  EXPECT_EQ(files["20-machine.hcl"], "name = \"node-1\"\n");
  EXPECT_NE(files["30-agent.hcl"].find("bind_addr = \"0.0.0.0\""), std::string::npos);
  EXPECT_FALSE(agent_files(found.config, "/run/steppe", false).contains("30-agent.hcl"));
}

TEST(Configure, JoinBecomesTheAgentsServerBlock) {
  machine::MachineConfig config;
  config.join = {.servers = {"provider=mdns"}, .key = "", .discard = true, .server_target = 5, .rack = "r1"};
  const std::string text = agent_files(config, "/run/steppe", true)["15-alone.hcl"];
  EXPECT_TRUE(text.contains("  discard_alone = true\n  server_target = 5\n  redundancy_zone = \"r1\"\n  server_join {"))
      << text;
}

TEST(Configure, JoinByATokenIsAClientAlone) {
  machine::MachineConfig config;
  config.join = {.servers = {"10.0.0.1:4647"}, .token = "a.b.c"};
  const std::string text = agent_files(config, "/run/steppe", true)["15-alone.hcl"];
  EXPECT_TRUE(text.contains("client {\n  servers = [\"10.0.0.1:4647\"]") && !text.contains("server {")) << text;
  EXPECT_EQ(agent_environment(config, "/run/steppe").back(), "NOMAD_CLIENT_INTRO_TOKEN=a.b.c");
}

TEST(Configure, WhoeverSaysWhereAMachineBelongsDoesNotOpenIt) {
  const Configuration found = configure({"steppe.retry_join=10.0.0.1", {}, std::nullopt, {}, {}});
  EXPECT_TRUE(found.complete);
  const std::string alone = agent_files(found.config, "/run/steppe", true)["15-alone.hcl"];
  EXPECT_TRUE(alone.contains("bind_addr = \"127.0.0.1\"") && alone.contains("server {")) << alone;
}

TEST(Configure, AFaultCostsItsSourceAndSaysWhere) {
  RawSources sources;
  sources.command_line = "steppe.hostname=node-1";
  sources.fw_cfg = "version = 1\nidentity {\n  hostnam = \"x\"\n}\n";
  Configuration found = configure(sources);
  ASSERT_FALSE(found.problems.empty());
  EXPECT_TRUE(found.problems[0].starts_with("opt/steppe/config:3")) << found.problems[0];
  EXPECT_EQ(found.config.identity.hostname, "node-1") << "the other source holds";
  sources.command_line = "steppe.hostname=-bad- steppe.nonsense=1";
  found = configure(sources);
  EXPECT_EQ(found.config.identity.hostname, "");
  const std::string all = join(found.problems, "\n");
  EXPECT_NE(all.find("hostname"), std::string::npos) << all;
  EXPECT_NE(all.find("nonsense"), std::string::npos) << all;
  sources.oem_strings = {std::string("\x0b\x05\x00", 3)};
  EXPECT_GT(configure(sources).problems.size(), found.problems.size()) << "a table that is cut";
}

Document document(machine::Origin origin, std::string text) { return {origin, machine::trust_of(origin), "/x/steppe.hcl", std::move(text)}; }

TEST(Configure, SaysWhetherTheMachineKnowsEnough) {
  using machine::Origin;
  const std::string identity = "version = 1\nidentity {\n  hostname = \"a\"\n}\n", joins = "version = 1\njoin {\n  servers = [\"h\"]\n}\n",
                    network = "version = 1\nnetwork {\n  dns = [\"9.9.9.9\"]\n}\n", broken = "version = 1\nidentity {\n  hostname = 7 +\n}\n",
                    agent = "version = 1\nagent {\n  region = \"x\"\n}\n";
  struct Row {
    const char* why;
    std::string command_line;
    std::vector<Document> documents;
    bool complete;
  };
  const Row rows[] = {
      {"nothing", "", {}, false},
      {"an argument that says where it belongs", "steppe.retry_join=h", {}, true},
      {"the file of the ESP", "", {document(Origin::kEspFile, identity)}, true},
      {"a network is no identity", "", {document(Origin::kEspFile, network)}, false},
      {"a broken one", "", {document(Origin::kEspFile, broken)}, false},
      {"a host name beside a broken one", "steppe.hostname=b", {document(Origin::kEspFile, broken)}, false},
      {"where it belongs beside a broken one", "steppe.retry_join=h", {document(Origin::kEspFile, broken)}, true},
      {"an agent beside a broken one", "", {document(Origin::kEspFile, broken), document(Origin::kConfigPartition, agent)}, true},
      {"what was applied beside a broken one", "", {document(Origin::kEspFile, broken), document(Origin::kApplied, identity)}, true},
      {"a network that was applied beside a broken one", "steppe.hostname=b", {document(Origin::kEspFile, broken), document(Origin::kApplied, network)}, false},
      {"what a stranger may say", "", {document(Origin::kCloudMetadata, joins)}, true},
      {"what a stranger may not", "", {document(Origin::kCloudMetadata, agent)}, false},
      {"a broken one where a node by itself was asked for", "steppe.standalone", {document(Origin::kEspFile, broken)}, true},
      {"an argument that is none of ours", "steppe.hostname=a steppe.nonsense=1", {}, false},
  };
  for (const Row& row : rows) EXPECT_EQ(configure({row.command_line, {}, std::nullopt, row.documents, {}}).complete, row.complete) << row.why;
  const RawSources refused{"steppe.hostname=b", {}, std::nullopt, {document(Origin::kEspFile, agent)}, {}};
  EXPECT_TRUE(configure(refused).complete);
  const RawSources unreached{"steppe.hostname=b", {}, std::nullopt, {}, {"https://h/x: connect: refused"}};
  EXPECT_FALSE(configure(unreached).complete) << "what was not reached may be where it belongs";
  EXPECT_EQ(configure(unreached).problems, unreached.faults);
  EXPECT_FALSE(configure(refused, false).complete) << "an agent block that the agent refuses is a fault";
  const RawSources applied{"", {}, std::nullopt, {document(Origin::kApplied, identity + "agent {\n  region = \"x\"\n}\n")}, {}};
  EXPECT_TRUE(configure(applied).complete);
  EXPECT_FALSE(configure(applied, false).complete) << "a node by itself, that nobody reaches, is not what was applied";
  const RawSources first{"", {}, std::nullopt, {document(Origin::kEspFile, identity), document(Origin::kApplied, "version = 1\nidentity {\n  hostname = \"applied\"\n}\n")}, {}};
  EXPECT_EQ(configure(first).config.identity.hostname, "applied") << "before all others";
}

TEST(Configure, TheImagesArgumentsHoldWhoeverLoadsIt) {
  RawSources sources;
  sources.image_arguments = "quiet lockdown=integrity steppe.hostname=a steppe.retry_join=h steppe.ntp=t\n";
  sources.command_line = "quiet steppe.hostname=b steppe.ntp=u steppe.ntp=v\n";
  const Configuration found = configure(sources);
  EXPECT_EQ(found.problems, std::vector<std::string>());
  EXPECT_EQ(found.config.identity.hostname, "b");
  EXPECT_EQ(found.config.join.servers, std::vector<std::string>{"h"});
  EXPECT_EQ(found.config.time.servers, (std::vector<std::string>{"u", "v"}));
  ASSERT_EQ(found.notes.size(), 1U);
  EXPECT_NE(found.notes[0].find(" lockdown=integrity:"), std::string::npos) << found.notes[0];
  sources.image_arguments = "steppe.config=https://a/x steppe.config_sha256=" + std::string(64, '0');
  sources.command_line = "steppe.config=https://b/y";
  EXPECT_EQ(configure(sources).settings.size(), 1U) << "the digest is of the other link";
  sources.command_line = sources.image_arguments;
  EXPECT_TRUE(configure(sources).notes.empty());
}

TEST(Configure, ASignedDocumentMaySayEverything) {
  const sign::PrivateKey key = *sign::PrivateKey::generate(2048), other = *sign::PrivateKey::generate(2048);
  const sign::Certificate certificate = *sign::Certificate::self_signed(key, "ours"), stranger = *sign::Certificate::self_signed(other, "stranger");
  const std::string text = "version = 1\nsecurity {\n  version = 4\n}";  // without a newline at its end
  auto signed_by = [&](const sign::PrivateKey& by, const sign::Certificate& with) {
    const std::string bytes = machine::signed_text(machine::text_to_sign(text));
    return machine::with_signature(text, base64(as_bytes(*sign::sign_digest(sign::sha256(as_bytes(bytes)), by, with))));
  };
  auto version = [&](std::string document, std::string& problems) {
    RawSources sources;
    sources.fw_cfg = std::move(document);
    sources.keys.trusted = {certificate.der()};
    const Configuration found = configure(sources);
    problems = join(found.problems, "\n");
    return found.config.security.version;
  };
  std::string problems;
  EXPECT_EQ(version(text, problems), 0U);
  EXPECT_NE(problems.find("not taken from an unsigned source"), std::string::npos) << problems;
  const std::string good = signed_by(key, certificate);
  EXPECT_EQ(version(good, problems), 4U) << problems;
  EXPECT_EQ(machine::with_signature(good, machine::split_signature(good)->signature), good) << "signed again";
  EXPECT_EQ(version(signed_by(other, stranger), problems), 0U);
  EXPECT_NE(problems.find("Signature refused"), std::string::npos) << problems;
  std::string changed = good;
  changed[changed.find('4')] = '3';
  EXPECT_EQ(version(changed, problems), 0U);
  EXPECT_NE(problems.find("Signature refused"), std::string::npos) << problems;
  EXPECT_EQ(version(good.substr(0, good.size() - 9) + "\n", problems), 0U) << "cut";
  EXPECT_EQ(version(good + "security {\n  version = 5\n}\n", problems), 0U) << "what follows makes it another document, which nobody signed";
}

// State is in use when an applied document is read from it: a choice of its disk comes too late there, and in no other place.
TEST(Configure, AnAppliedDocumentDoesNotChooseItsOwnDisk) {
  for (const machine::Origin origin : {machine::Origin::kApplied, machine::Origin::kEspFile}) {
    RawSources sources;
    sources.documents.push_back({origin, machine::trust_of(origin), "a document", "version = 1\ndisks {\n  system {\n    serial = \"A1\"\n  }\n}\n"});
    const Configuration found = configure(sources);
    EXPECT_EQ(found.problems, std::vector<std::string>());
    EXPECT_EQ(join(found.notes, "\n").contains("disks.system of a document has no effect"), origin == machine::Origin::kApplied);
  }
}

TEST(Configure, TextsStayTexts) {
  EXPECT_EQ(hcl_text("plain"), "\"plain\"");
  EXPECT_EQ(hcl_text("a\"b\\c\n\t${x} %{y} $z"), "\"a\\\"b\\\\c\\n\\t$${x} %%{y} $z\"");
  machine::MachineConfig config;
  config.identity.meta = {{"k\"} evil {", "v\nenabled = false"}};
  EXPECT_EQ(agent_files(config, "/run/steppe", true)["20-machine.hcl"], "client {\n  meta {\n    \"k\\\"} evil {\" = \"v\\nenabled = false\"\n  }\n}\n");
}

TEST(Configure, SourcesAreReadWhereTheKernelHasThem) {
  char name[] = "/tmp/steppe-node-XXXXXX";
  const std::string root = std::string(::mkdtemp(name)) + "/";
  std::vector<std::string> problems;
  EXPECT_EQ(read_sources(root, problems).command_line, "");
  EXPECT_TRUE(problems.empty()) << "what is not there is no fault";
  fs::create_directories(root + "proc");
  fs::create_directories(root + "sys/firmware/dmi/entries/11-0");
  fs::create_directories(root + "sys/firmware/dmi/entries/12-0");
  fs::create_directories(root + "sys/firmware/qemu_fw_cfg/by_name/opt/steppe/config");
  std::ofstream(root + "proc/cmdline") << "steppe.hostname=a\n";
  std::ofstream(root + "sys/firmware/dmi/entries/11-0/raw") << "eleven";
  std::ofstream(root + "sys/firmware/dmi/entries/12-0/raw") << "twelve";
  std::ofstream(root + "sys/firmware/qemu_fw_cfg/by_name/opt/steppe/config/raw") << kDocument;
  const RawSources read = read_sources(root, problems);
  EXPECT_EQ(read.command_line, "steppe.hostname=a\n");
  EXPECT_EQ(read.oem_strings, std::vector<std::string>{"eleven"});
  EXPECT_EQ(read.fw_cfg, std::string(kDocument));
  EXPECT_TRUE(problems.empty());
  for (const char* directory : {"efi", "run/steppe/config", "run/steppe/applied", "state/config"}) {
    fs::create_directories(root + directory);
    std::ofstream(root + directory + "/steppe.hcl") << directory;
  }
  std::vector<std::string> texts;
  for (const Document& one : read_sources(root, problems).documents) texts.push_back(one.text + " " + one.name + " " + std::string(machine::origin_name(one.origin)));
  EXPECT_EQ(texts, (std::vector<std::string>{"run/steppe/applied /run/steppe/applied/steppe.hcl applied configuration", "efi /efi/steppe.hcl ESP",
                                             "run/steppe/config /run/steppe/config/steppe.hcl config partition"}));
  fs::create_directories(root + "run/steppe/metadata");
  std::ofstream(root + "run/steppe/metadata/user-data") << "a";
  const Document of_cloud = read_sources(root, problems).documents.back();
  EXPECT_EQ(of_cloud.name + " " + std::string(machine::origin_name(of_cloud.origin)), "/run/steppe/metadata/user-data cloud metadata");
  EXPECT_EQ(of_cloud.trust, machine::Trust::kRemote);
  fs::remove_all(root + "run/steppe/applied");
  EXPECT_EQ(read_sources(root, problems).documents[0].text, "state/config");
  EXPECT_TRUE(problems.empty());
  std::ofstream(root + "run/steppe/storage.missing") << "the disk has not come";
  (void)read_sources(root, problems);
  EXPECT_EQ(std::exchange(problems, {}), std::vector<std::string>{"the disk has not come"}) << "what stands there is not known";
  fs::remove(root + "run/steppe/storage.missing");
  std::ofstream(root + "proc/cmdline") << std::string(100'000, 'x');
  EXPECT_EQ(read_sources(root, problems).command_line, "");
  EXPECT_EQ(problems.size(), 1U) << "one that is too long is";
  fs::remove_all(root);
}

TEST(Configure, AFaultDoesNotShowAPassphrase) {
  for (const char* line : {"passphrase = \"sesame\"", "password = \"open sesame\"", "passphrase = \"open sesame"}) {
    RawSources sources;
    sources.fw_cfg = std::string("version = 1\nnetwork {\n  wifi \"lab\" {\n") + line + "\n  }\n}\n";
    const std::string all = join(configure(sources).problems, "\n");
    EXPECT_TRUE(all.contains("opt/steppe/config:4") && !all.contains("sesame")) << all;
  }
}

TEST(Configure, UserDataForCloudInitIsNoFault) {
  RawSources sources;
  sources.documents.push_back({machine::Origin::kCloudMetadata, machine::Trust::kRemote, "user-data", "#cloud-config\nhostname: a\n"});
  Configuration found = configure(sources);
  EXPECT_TRUE(found.problems.empty());
  EXPECT_EQ(found.notes, std::vector<std::string>{"user-data is passed over: it is for cloud-init"});
  sources.documents[0].text = "# ours\nversion = 1\nidentity {\n  hostnam = \"a\"\n}\n";
  EXPECT_FALSE(configure(sources).problems.empty());
  sources.documents[0] = {machine::Origin::kEspFile, machine::Trust::kLocal, "steppe.hcl", "#cloud-config\nhostname: a\n"};
  EXPECT_FALSE(configure(sources).problems.empty()) << "there it is a mistake";
}

TEST(Configure, AMachineKnowsItsAddressesAndWhoMadeIt) {
  char name[] = "/tmp/steppe-node-XXXXXX";
  const std::string root = std::string(::mkdtemp(name)) + "/";
  EXPECT_TRUE(read_facts(root).macs.empty());
  auto device = [&](const std::string& link, const char* type, const char* address) {
    fs::create_directories(root + "sys/class/net/" + link);
    std::ofstream(root + "sys/class/net/" + link + "/type") << type << "\n";
    std::ofstream(root + "sys/class/net/" + link + "/address") << address << "\n";
  };
  device("lo", "772", "00:00:00:00:00:00");
  device("eth1", "1", "02:00:5E:10:00:02");
  device("eth0", "1", "02:00:5e:10:00:01");
  device("bond0", "1", "02:00:5e:10:00:01");
  device("ib0", "32", "80:00:02:08:fe:80:00:00:00:00:00:00:00:02:c9:03:00:31:78:f2");
  fs::create_directories(root + "sys/class/dmi/id");
  std::ofstream(root + "sys/class/dmi/id/product_uuid") << "12345678-ABCD-0000-0000-0123456789AB\n";
  std::ofstream(root + "sys/class/dmi/id/sys_vendor") << "Amazon EC2\n";
  machine::MachineFacts facts = read_facts(root);
  EXPECT_EQ(facts.macs, (std::vector<std::string>{"02:00:5e:10:00:01", "02:00:5e:10:00:02"}));
  EXPECT_EQ(facts.uuid, "12345678-abcd-0000-0000-0123456789ab");
  EXPECT_EQ(facts.vendor, "Amazon EC2");
  EXPECT_EQ(own_name(facts), "") << "none of them is a card";
  for (const char* card : {"eth1", "ib0"}) {
    fs::create_directories(root + "sys/class/net/" + card + "/device");
    std::ofstream(root + "sys/class/net/" + card + "/device/uevent") << "DRIVER=x\n";
  }
  EXPECT_EQ(own_name(read_facts(root)), "steppe-02005e100002") << "one of its own, whatever links there are beside it";
  std::ofstream(root + "sys/class/dmi/id/product_uuid") << "../../etc/passwd\n";
  EXPECT_EQ(read_facts(root).uuid, "") << "it becomes part of a URL";
  fs::remove_all(root);
}

TEST(Configure, ADocumentUnderAnotherNameIsNoticed) {
  char name[] = "/tmp/steppe-node-XXXXXX";
  const std::string root = std::string(::mkdtemp(name)) + "/";
  EXPECT_EQ(misnamed_document(root), "");
  fs::create_directories(root + "efi/EFI");
  std::ofstream(root + "efi/autoexec.txt") << "x";
  std::ofstream(root + "efi/._steppe.hcl") << "x";
  EXPECT_EQ(misnamed_document(root), "");
  for (const char* found : {"steppe.hcl.rtf", "steppe (1).hcl", "STEPPE.TXT", "steppe", "rig-7.hcl"}) {
    std::ofstream(root + "efi/" + found) << "x";
    EXPECT_EQ(misnamed_document(root), "/efi/" + std::string(found));
    fs::remove(root + "efi/" + found);
  }
  std::ofstream(root + "efi/steppe.hcl.txt") << "x";
  std::ofstream(root + "efi/steppe.hcl") << "x";
  EXPECT_EQ(misnamed_document(root), "") << "that one counts";
  fs::remove_all(root);
}

TEST(Configure, OfGooglesMachinesOnlyThoseOfItsCloudAreAsked) {
  char name[] = "/tmp/steppe-node-XXXXXX";
  const std::string root = std::string(::mkdtemp(name)) + "/", dmi = root + "sys/class/dmi/id/";
  fs::create_directories(dmi);
  std::ofstream(dmi + "sys_vendor") << "Google\n";
  std::ofstream(dmi + "product_name") << "Eve\n";
  EXPECT_TRUE(machine::remote_sources({}, read_facts(root))->empty()) << "a laptop";
  std::ofstream(dmi + "product_name") << "Google Compute Engine\n";
  EXPECT_EQ(machine::remote_sources({}, read_facts(root))->size(), 1U);
  fs::remove_all(root);
}

TEST(Configure, TrustProxiesAndTimeServers) {
  machine::MachineConfig config;
  EXPECT_EQ(agent_environment(config, "/run/steppe"), std::vector<std::string>{"SSL_CERT_FILE=/run/steppe/trust/ca-certificates.crt"});
  config.proxy = {"http://proxy:3128", "", {"10.0.0.0", ".lan"}};
  EXPECT_EQ(agent_environment(config, "/r"), (std::vector<std::string>{"SSL_CERT_FILE=/r/trust/ca-certificates.crt", "HTTP_PROXY=http://proxy:3128",
                                                                      "NO_PROXY=localhost,127.0.0.1,::1,10.0.0.0,.lan"}));
  EXPECT_EQ(trust_bundle("A\nB", {{"\n  C  \n", "D"}}), "A\nB\nC\nD\n");
  EXPECT_EQ(trust_bundle("", {}), "");
  const auto ip = [](const char* text) { return *kernel::IpAddress::parse(text); };
  const std::vector<network::Lease> leases{{"eth0", "dhcp", {}, {}, {ip("10.0.0.1"), ip("10.0.0.2")}}, {"eth1", "dhcp", {}, {}, {ip("10.0.0.1")}}};
  EXPECT_EQ(time_servers({}, {}), "server 2.pool.ntp.org\n") << "the others have no IPv6 addresses";
  network::Lease by_name;
  by_name.ntp_names = {"time.example"};
  EXPECT_EQ(time_servers({}, {by_name}), "server time.example\n");
  EXPECT_EQ(time_servers({}, leases), "server 10.0.0.1\nserver 10.0.0.2\n");
  EXPECT_EQ(time_servers({{"ntp.lan"}}, leases), "server ntp.lan\n");
}

}  // namespace
}  // namespace steppe::node

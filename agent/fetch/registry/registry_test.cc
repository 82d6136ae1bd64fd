// Names, documents, layers and the store. tests/integration/containers/container_images.sh pulls from registries.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <format>

#include "agent/fetch/registry/credentials.h"
#include "agent/fetch/registry/endpoints.h"
#include "agent/fetch/registry/image_store.h"
#include "agent/fetch/registry/layer_unpack.h"
#include "agent/fetch/registry/reference.h"
#include "init/base/or_default.h"
#include "init/base/rng.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::registry {
namespace {

using testing::HasSubstr;

const std::string kSomeDigest = digest_of("some");
const Platform kArm{"arm64", "v8"};

template <class T>
std::string refusal(const Result<T>& result) {
  return result.ok() ? "taken" : result.error().message();
}

std::string random_text(Rng& rng, const std::vector<std::string>& pieces, uint64_t most) {
  std::string out;
  for (uint64_t n = 1 + rng.below(most); n > 0; --n) out += pieces[rng.below(pieces.size())];
  return out;
}

TEST(Reference, DockerHubsRules) {
  const std::map<std::string, std::string> names = {
      {"redis", "docker.io/library/redis:latest"},
      {"grafana/loki:3.0", "docker.io/grafana/loki:3.0"},
      {"index.docker.io/redis:7", "docker.io/library/redis:7"},
      {"localhost/app", "localhost/app:latest"},
      {"docker://Registry.example.org:5000/a/b:V1", "registry.example.org:5000/a/b:V1"},
      {"redis:7@" + kSomeDigest, "docker.io/library/redis@" + kSomeDigest}};
  for (const auto& [written, whole] : names) EXPECT_EQ(or_default(Reference::parse(written)).text(), whole);
  for (const char* wrong : {"", "Redis", "a/../b", "redis:", "redis:a b", "a//b", "redis@sha256:12", "a?b"}) {
    EXPECT_FALSE(Reference::parse(wrong).ok()) << wrong;
  }
  EXPECT_THAT(refusal(Reference::parse("ada:secret@example.org/a")), testing::Not(HasSubstr("secret")));
}

TEST(Reference, WhatIsTakenIsSafeInAUrlAndReadsBack) {
  SeededRng rng(27);
  int taken = 0;
  for (int round = 0; round < 20'000; ++round) {
    const std::string text = random_text(rng, {"a", "b1", "/", ":", ".", "-", "_", "?", " ", "\n", "localhost"}, 8);
    const auto name = Reference::parse(text);
    if (!name.ok()) continue;
    ++taken;
    ASSERT_EQ(or_default(Reference::parse(name->text())), *name) << text;
    ASSERT_EQ(name->text().find_first_of("? \n"), std::string::npos) << text;
    ASSERT_FALSE(name->repository.contains("/.")) << text;
  }
  EXPECT_GT(taken, 1000);
}

TEST(Manifest, AnIndexIsReadByArchitectureAndVariant) {
  const auto entry = [](const char* architecture, const char* variant) {
    return std::format(R"({{"digest":"{}","platform":{{"os":"linux","architecture":"{}","variant":"{}"}}}})",
                       digest_of(variant), architecture, variant);
  };
  const std::string index =
      std::format(R"({{"manifests":[{},{},{}]}})", entry("arm", "v7"), entry("arm64", "v9"), entry("arm64", "v8"));
  EXPECT_EQ(or_default(parse_manifest(index, kArm)).next, digest_of("v8"));
  EXPECT_THAT(refusal(parse_manifest(index, {"amd64", "v1"})), HasSubstr("linux/arm/v7"));

  const std::string narrow =
      std::format(R"({{"manifests":[{},{},{}]}})", entry("arm", "v6"), entry("arm", "v7"), entry("386", ""));
  EXPECT_EQ(or_default(parse_manifest(narrow, kArm)).next, digest_of("v7"));
  EXPECT_EQ(or_default(parse_manifest(narrow, {"amd64", "v1"})).next, digest_of(""));
}

TEST(Manifest, LimitsAndWhatIsNoManifest) {
  std::string layers;
  for (size_t i = 0; i <= kMaxLayers; ++i) layers += std::format(R"({{"digest":"{}","size":1}},)", kSomeDigest);
  layers.pop_back();
  const std::string many = std::format(R"({{"config":{{"digest":"{}"}},"layers":[{}]}})", kSomeDigest, layers);
  EXPECT_THAT(refusal(parse_manifest(many, kArm)), HasSubstr("more than 256 layers"));
  EXPECT_THAT(refusal(parse_manifest(std::string(5 << 20, ' '), kArm)), HasSubstr("larger than 4 MiB"));
  EXPECT_THAT(refusal(parse_manifest("<html></html>", kArm)), HasSubstr("is this a registry"));
  EXPECT_THAT(refusal(parse_manifest(R"({"schemaVersion":1})", kArm)), HasSubstr("schema 1"));
  EXPECT_THAT(refusal(parse_manifest(R"({"config":{"digest":"sha256:../.."}})", kArm)), HasSubstr("no SHA-256 digest"));
}

TEST(Manifest, DamageNeverYieldsANameThatIsNoDigest) {
  const std::string whole = std::format(
      R"({{"config":{{"digest":"{0}"}},"layers":[{{"digest":"{0}","size":9}}],"rootfs":{{"diff_ids":["{0}"]}}}})",
      kSomeDigest);
  SeededRng rng(27);
  for (int round = 0; round < 5000; ++round) {
    std::string text = whole;
    text.replace(rng.below(text.size()), rng.below(3), random_text(rng, {"/", "\"", "0", "[", "}", ",", ""}, 2));
    const auto manifest = parse_manifest(text, kArm);
    if (!manifest.ok()) continue;
    for (const Layer& layer : or_default(parse_configuration(text, manifest->layers, kArm)).layers) {
      ASSERT_TRUE(is_digest(layer.digest) && is_digest(layer.diff_id)) << text;
    }
  }
}

TEST(Manifest, ANullEntrypointIsNone) {
  const auto image = parse_configuration(R"({"config":{"Entrypoint":null,"Cmd":["","a"],"User":null}})", {}, kArm);
  ASSERT_TRUE(image.ok()) << image.error().message();
  EXPECT_EQ(image->process, (drivers::ImageProcess{.command = {"", "a"}}));
}

TEST(Challenge, QuotedAndBare) {
  const Challenge found = parse_challenge(R"(Bearer scope="a:pull,push", Realm="https://example.org/t",service=reg)");
  EXPECT_EQ(found.scheme + " " + found.realm + " " + found.service, "bearer https://example.org/t reg");
}

TEST(Challenge, TheBearerIsFoundAmongOthers) {
  SeededRng rng(40);
  const std::vector<std::string> others = {R"(Basic realm="a, Bearer b", )", "Negotiate, ", "Other dG9rZW4=, ", ""};
  for (int round = 0; round < 500; ++round) {
    const std::string header =
        random_text(rng, others, 3) + R"(Bearer realm="r",scope="s:pull,push", )" + random_text(rng, others, 3);
    const Challenge found = parse_challenge(header);
    ASSERT_EQ(found.scheme + " " + found.realm + " " + found.scope, "bearer r s:pull,push") << header;
  }
}

TEST(Refusal, TheReasonIsOneLine) {
  EXPECT_EQ(refusal_reason(R"({"errors":[{"code":"A","message":"a\nb","detail":[{}]},{"code":"DENIED"}]})"),
            "a b; DENIED");
  EXPECT_EQ(refusal_reason("<html>"), "");
}

TEST(Manifest, LowerCaseKeysAndForeignLabelsAreTaken) {
  const Image image = parse_configuration(R"({"architecture":"amd64","config":{"user":"app"}})", {}, kArm).value();
  EXPECT_EQ(image.process, (drivers::ImageProcess{.user = "app", .foreign_architecture = "amd64"}));
  EXPECT_EQ(Stored::decode(Stored{.image = image}.encode())->image, image);
  EXPECT_EQ(parse_configuration(R"({"architecture":"aarch64"})", {}, kArm)->process.foreign_architecture, "");
}

TEST(Endpoints, AMirrorsPathIsTriedOnBothSidesOfV2) {
  std::vector<std::string> urls;
  const drivers::RegistryOptions options{
      .mirrors = {"https://a", "https://b/hub", "https://c/v2/hub", "https://v2/v2"}};
  for (const Endpoint& one : list_endpoints(options, Reference::parse("x/y").value()))
    urls.push_back(one.url + "/v2/" + one.repository);

  EXPECT_THAT(urls,
              testing::ElementsAre("https://a/v2/x/y", "https://b/hub/v2/x/y", "https://b/v2/hub/x/y",
                                   "https://c/v2/hub/x/y", "https://v2/v2/x/y", "https://registry-1.docker.io/v2/x/y"));
}

TEST(Endpoints, ServerAddressesAsPeopleWriteThem) {
  EXPECT_TRUE(names_registry("https://index.docker.io/v1/", "docker.io"));
  EXPECT_TRUE(names_registry("hub.docker.com", "docker.io"));
  EXPECT_TRUE(names_registry("example.org/team", "example.org:5000"));
  EXPECT_FALSE(names_registry("example.org", "docker.io"));
  EXPECT_FALSE(names_registry("example.org", "example.org.test"));
}

TEST(DockerConfig, CredentialsAndHelpersByHost) {
  const std::string text =
      "\xEF\xBB\xBF"
      R"({"auths": {"https://index.docker.io/v1/": {"auth": "YWRhOmE6Yg=="}, "b.example.org": {}},)"
      "\r\n"
      R"("credHelpers": {"a.example.org": "own"}, "credsStore": "store"})";
  EXPECT_EQ(find_in_docker_config(text, "docker.io")->credentials.password.reveal(), "a:b");
  EXPECT_EQ(find_in_docker_config(text, "a.example.org")->helper, "own");
  EXPECT_EQ(find_in_docker_config(text, "b.example.org")->helper, "store");
}

class OnDisk : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(::mkdtemp(path_.data()), nullptr);
    if (::geteuid() != 0) GTEST_SKIP() << "setting owners needs root";
  }
  void TearDown() override { std::filesystem::remove_all(path_); }

  static void add_image(ImageStore& store, const Stored& stored, const std::string& alloc) {
    for (const Layer& layer : store.use(stored, alloc, "t").value()) {
      ASSERT_TRUE(store.commit(store.stage().value(), layer.diff_id, stored.scope, {}).ok());
    }
    ASSERT_TRUE(store.keep(stored).ok());
  }
  static Stored image_of(const std::string& name, const std::string& scope, const std::vector<std::string>& layers) {
    Stored out{.name = name, .scope = scope, .image = {.id = digest_of(name)}};
    for (const std::string& layer : layers) out.image.layers.push_back({digest_of(layer)});
    return out;
  }

  std::string path_ = std::filesystem::temp_directory_path() / "steppe-images-XXXXXX";
};

std::string tar_entry(const std::string& name, char type, const std::string& link) {
  std::string block(512, '\0');
  block.replace(0, name.size(), name).replace(100, 7, "0000777").replace(157, link.size(), link);
  block.replace(148, 8, 8, ' ')[156] = type;
  unsigned sum = 0;
  for (const char c : block) sum += static_cast<unsigned char>(c);
  return block.replace(148, 7, std::format("{:06o}", sum) + '\0');
}

TEST_F(OnDisk, NoLayerTouchesAnythingOutsideItsRoot) {
  const kernel::Beneath top = kernel::Beneath::at(path_).value();
  ASSERT_TRUE(top.write("a", as_bytes(std::string_view("kept")), 0600).ok());
  SeededRng rng(27);
  int unpacked = 0;
  for (int round = 0; round < 1500; ++round) {
    std::string tar;
    for (uint64_t n = 1 + rng.below(5); n > 0; --n) {
      const std::string name = random_text(rng, {"a/", "b/", "a/", "b/", ".wh.", "./"}, 2) + "a";
      const std::string link = rng.chance(1, 4) ? path_ : random_text(rng, {"../", "a/", "b/", "/"}, 3) + "a";
      tar += tar_entry(name.substr(rng.below(2) * 2), "0125"[rng.below(4)], link);
    }
    tar.append(1024, '\0');
    ASSERT_TRUE(top.make_directories("root", 0755).ok());
    archive::MemorySource source(tar);
    const auto done = unpack_layer(source, top.open("root", O_RDONLY | O_DIRECTORY).value());
    if (done.ok()) {
      ++unpacked;
      ASSERT_EQ(done->diff_id, digest_of(tar));
    }
    const kernel::FileInfo outside = top.stat("a").value();
    ASSERT_TRUE(outside.mode == 0600 && outside.links == 1 && outside.size.count == 4) << "round " << round;
    ASSERT_TRUE(top.remove_tree("root").ok());
    ASSERT_EQ(top.list("").value().size(), 1U) << "round " << round;
  }
  EXPECT_GT(unpacked, 200);
}

TEST_F(OnDisk, ANamespaceCannotClaimAnothersLayerByItsDigest) {
  ImageStore store(path_);
  add_image(store, image_of("private", "shop", {"secret"}), "1");
  EXPECT_TRUE(store.find("private", "shop"));
  EXPECT_FALSE(store.find("private", "other"));
  EXPECT_EQ(store.use(image_of("forged", "other", {"secret"}), "2", "t")->size(), 1U);
  EXPECT_EQ(store.use(image_of("forged", "", {"secret"}), "2", "t")->size(), 1U);
}

TEST_F(OnDisk, OnlyUnusedImagesAreCollectedAndOnlyWhenTheDiskIsShort) {
  ImageStore store(path_);
  add_image(store, image_of("used", "", {"base", "one"}), "1");
  add_image(store, image_of("unused", "", {"base", "two"}), "2");
  ASSERT_TRUE(store.release([](std::string_view alloc) { return alloc == "2"; }).ok());
  const WallTime later{INT64_MAX};
  EXPECT_TRUE(store.collect(100, later)->empty());
  EXPECT_TRUE(store.collect(-1, WallTime{0})->empty());
  EXPECT_EQ(store.collect(-1, later).value(), std::vector<std::string>{"unused"});
  EXPECT_TRUE(store.find("used", "default"));
  EXPECT_FALSE(store.has_layer(digest_of("two"), ""));
}

TEST_F(OnDisk, TheImageThatLastWorkedStaysUntilAnotherHas) {
  ImageStore store(path_);
  const WallTime later{INT64_MAX};
  add_image(store, image_of("good", "", {"one"}), "1");
  add_image(store, image_of("next", "", {"two"}), "2");
  ASSERT_TRUE(store.release([](std::string_view alloc) { return alloc == "1"; }).ok());
  ASSERT_TRUE(store.keep_ways_back({{"web", "1"}}, {}).ok());

  ASSERT_TRUE(store.forget_ended([](std::string_view) { return false; }).ok());
  ASSERT_TRUE(store.keep_ways_back({{"web", ""}}, {}).ok());
  ASSERT_TRUE(store.keep_ways_back({}, {}).ok());
  EXPECT_TRUE(store.collect(-1, later)->empty());
  ASSERT_TRUE(store.keep_ways_back({{"web", "2"}}, {}).ok());
  EXPECT_EQ(store.collect(-1, later).value(), std::vector<std::string>{"good"});

  ASSERT_TRUE(store.release([](std::string_view) { return true; }).ok());
  ASSERT_TRUE(store.keep_ways_back({}, {}).ok());
  EXPECT_EQ(store.collect(-1, later).value(), std::vector<std::string>{"next"});
}

TEST_F(OnDisk, APinnedImageIsFoundByItsTagAndATagByItsDigest) {
  ImageStore store(path_);
  Stored pinned = image_of("h:1/a@" + kSomeDigest, "shop", {"one"}), tagged = image_of("h:1/b:1", "", {"two"});
  pinned.tag = "h:1/a:1";
  pinned.image.digest = tagged.image.digest = kSomeDigest;
  add_image(store, pinned, "1");
  add_image(store, tagged, "2");
  EXPECT_TRUE(store.find("h:1/b@" + kSomeDigest, "other"));
  EXPECT_FALSE(store.find("h:1/c@" + kSomeDigest, "other"));
  EXPECT_TRUE(store.find("h:1/a:1", "shop"));
  EXPECT_FALSE(store.find("h:1/a:1", "other"));

  store.forget("h:1/a:1", "shop");
  EXPECT_FALSE(store.find("h:1/a:1", "shop"));
  EXPECT_TRUE(store.find(pinned.name, "shop"));
}

TEST(Stored, APinnedImageKeepsItsTag) {
  const std::string text = kernel::read_host_file("tests/data/containers-1/image-pinned.json").value();
  EXPECT_EQ(Stored::decode(text)->shown_name(), "docker.io/odd/user:1");
  EXPECT_EQ(Stored::decode(text)->encode(), text);
}

TEST(Stored, TheDigestAndAForeignLabelAreKept) {
  const std::string text = kernel::read_host_file("tests/data/containers-1/image-with-digest.json").value();
  const Stored stored = Stored::decode(text).value();
  EXPECT_EQ(stored.image.digest, kSomeDigest);
  EXPECT_EQ(stored.image.process.foreign_architecture, "s390x");
  EXPECT_EQ(stored.encode(), text);
}

TEST(Stored, Version1Opens) {
  const std::string text = kernel::read_host_file("tests/data/containers-1/image.json").value();
  const Stored stored = Stored::decode(text).value();
  EXPECT_EQ(stored.name, "docker.io/odd/user:1");
  EXPECT_EQ(stored.image.layers.size(), 2U);
  EXPECT_EQ(stored.image.process.user, "app");
  EXPECT_EQ(stored.image.process.volumes, std::vector<std::string>{"/volume"});
  EXPECT_EQ(stored.encode(), text);
}

}  // namespace
}  // namespace steppe::registry

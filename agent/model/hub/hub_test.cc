#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <map>

#include "agent/lib/url/percent_encoding.h"
#include "agent/model/hub/model_files.h"
#include "agent/model/hub/model_source.h"
#include "init/base/rng.h"

namespace steppe::hub {
namespace {

using testing::HasSubstr;
using Options = std::map<std::string, std::string>;

schema::TaskArtifact artifact_of(const std::string& source, const Options& options = {}) {
  schema::TaskArtifact artifact;
  artifact.set_getter_source(source);
  artifact.set_relative_dest("local/model");
  artifact.mutable_getter_options()->insert(options.begin(), options.end());
  return artifact;
}

void pin_file(schema::TaskArtifact& artifact, const std::string& path, uint64_t size) {
  artifact.mutable_model_pin()->set_commit(std::string(40, 'c'));
  schema::ModelFile& file = *artifact.mutable_model_pin()->add_files();
  file.set_path(path);
  file.set_digest("sha256:" + std::string(64, 'd'));
  file.set_size(size);
}

template <class T>
std::string error_of(const Result<T>& result) {
  return result.ok() ? "no error" : result.error().message();
}

TEST(ModelSource, ReadsTheRepositoryRevisionAndPath) {
  const std::pair<const char*, const char*> rows[] = {
      {"hf://acme/tiny", "acme/tiny main "},
      {"hf://models/acme/tiny-1.5B/", "acme/tiny-1.5B main "},
      {"hf://acme/tiny@v1.0", "acme/tiny v1.0 "},
      {"hf://acme/tiny/q4/a@b.gguf", "acme/tiny main q4/a@b.gguf"},
      {"hf://acme/tiny@refs/pr/10/onnx/", "acme/tiny refs/pr/10 onnx"},
      {"hf://acme/tiny@feature%2Fx/a.bin", "acme/tiny feature/x a.bin"},
  };
  for (const auto& [text, wanted] : rows) {
    const Result<ModelSource> source = ModelSource::parse(artifact_of(text));
    ASSERT_TRUE(source.ok()) << text;
    EXPECT_EQ(source->selection.repository + " " + source->revision + " " + source->selection.path, wanted);
  }
}

TEST(ModelSource, ARefusalSaysWhatToWrite) {
  const std::pair<schema::TaskArtifact, const char*> rows[] = {
      {artifact_of("hf://gpt2"), "hf://OWNER/MODEL"},
      {artifact_of("hf://../api"), "hf://OWNER/MODEL"},
      {artifact_of("hf://acme/tiny?revision=1"), "hf://OWNER/MODEL"},
      {artifact_of("hf://datasets/acme/words"), "not datasets"},
      {artifact_of("hf://acme/tiny@"), "after the @"},
      {artifact_of("hf://acme/tiny@%2E%2E"), "after the @"},
      {artifact_of("hf://acme/tiny/../other"), "the path of a file"},
      {artifact_of("hf://acme/tiny/*.gguf"), "option include"},
      {artifact_of("hf://acme/${NOMAD_META_model}"), "HCL variable"},
      {artifact_of("hf://acme/tiny", {{"include", "${attr.cpu.arch}/*"}}), "no value yet"},
      {artifact_of("hf://acme/tiny", {{"revision", "v1"}}), "MODEL@REVISION"},
      {artifact_of("hf://acme/tiny", {{"checksum", "md5:1"}}), "only the options"},
      {artifact_of("hf://acme/tiny", {{"token", "hf_sesame"}}), "keep it in a variable"},
      {artifact_of("hf://acme/tiny", {{"token", "${secret.hub.token}hf_sesame"}}), "keep it in a variable"},
  };
  for (const auto& [artifact, wanted] : rows) {
    const std::string error = error_of(ModelSource::parse(artifact));
    EXPECT_THAT(error, HasSubstr(wanted)) << artifact.getter_source();
    EXPECT_THAT(error, testing::Not(HasSubstr("sesame")));
  }
}

TEST(ModelSource, TheTokenNeedsASecretBlockOfAVariable) {
  const schema::TaskArtifact artifact = artifact_of("hf://acme/tiny", {{"token", "${secret.hub.token}"}});
  schema::Task task;
  EXPECT_THAT(error_of(check_model(task, artifact)), HasSubstr(R"(block secret "hub")"));

  schema::Secret& block = *task.add_secrets();
  block.set_name("hub");
  block.set_provider("vault");
  EXPECT_THAT(error_of(check_model(task, artifact)), HasSubstr(R"(provider "nomad")"));
  block.set_provider("nomad");
  EXPECT_TRUE(check_model(task, artifact).ok());
}

TEST(Selection, ExcludeWinsAndAStarCrossesFolders) {
  const Options filter{{"include", "*.json, onnx/"}, {"exclude", "*_fp16*"}};
  const Selection some = ModelSource::parse(artifact_of("hf://acme/tiny", filter))->selection;
  for (const char* file : {"config.json", "a/b.json", "onnx/model.onnx"}) EXPECT_TRUE(some.selects(file)) << file;
  for (const char* file : {"model.bin", "onnx/model_fp16.onnx"}) EXPECT_FALSE(some.selects(file)) << file;

  const Selection folder = ModelSource::parse(artifact_of("hf://acme/tiny/q4"))->selection;
  EXPECT_TRUE(folder.selects("q4/a.gguf"));
  EXPECT_FALSE(folder.selects("q4_k/a.gguf"));
}

TEST(Downloads, AModelBecomesOneCheckedArtifactForEachFile) {
  schema::Task task;
  *task.add_artifacts() = artifact_of("https://example.org/tool");
  schema::TaskArtifact& model = *task.add_artifacts() =
      artifact_of("hf://acme/tiny@v1", {{"token", "${secret.hub.token}"}});
  pin_file(model, "a b?.tar.gz", 10);
  pin_file(model, "onnx/model.onnx", 90);

  const std::vector<Download> downloads = downloads_of(task, "http://mirror").value();
  ASSERT_EQ(downloads.size(), 3U);
  EXPECT_EQ(downloads[0].artifact.getter_source(), "https://example.org/tool");
  EXPECT_EQ(downloads[0].model_bytes, 0U);

  const schema::TaskArtifact& first = downloads[1].artifact;
  EXPECT_EQ(first.getter_source(), "http://mirror/acme/tiny/resolve/" + std::string(40, 'c') + "/a%20b%3F.tar.gz");
  EXPECT_EQ(first.relative_dest(), "local/model/a b?.tar.gz");
  EXPECT_EQ(first.getter_options().at("archive"), "false");
  EXPECT_EQ(first.getter_options().at("checksum"), model.model_pin().files(0).digest());
  EXPECT_EQ(first.getter_headers().at("Authorization"), "Bearer ${secret.hub.token}");
  EXPECT_EQ(downloads[2].bytes_before, 10U);
  EXPECT_EQ(downloads[2].model_bytes, 100U);
}

TEST(Downloads, AModelWithoutASoundPinIsRefused) {
  schema::Task task;
  schema::TaskArtifact& model = *task.add_artifacts() = artifact_of("hf://acme/tiny");
  EXPECT_THAT(error_of(downloads_of(task, "http://hub")), HasSubstr("have not pinned it"));

  pin_file(model, "a", 1);
  model.mutable_model_pin()->mutable_files(0)->set_digest("md5:1");
  EXPECT_THAT(error_of(downloads_of(task, "http://hub")), HasSubstr("no valid digest"));

  model.clear_model_pin();
  for (int i = 0; i < 2; ++i) pin_file(model, "a", 1);
  EXPECT_THAT(error_of(downloads_of(task, "http://hub")), HasSubstr("repeated"));
}

TEST(Downloads, NoPathOfAPinLeavesItsFolderOrItsUrl) {
  const std::vector<std::string> pieces{"a", "b.bin", "/", "/", "..", ".", "${", "}", "%2F", "?", "#", " ", "\n", "é"};
  const std::string base = "http://hub/acme/tiny/resolve/" + std::string(40, 'c') + "/";
  SeededRng rng(584);
  int accepted = 0;

  for (int round = 0; round < 5000; ++round) {
    std::string path;
    for (uint64_t left = 1 + rng.below(5); left > 0; --left) path += pieces[rng.below(pieces.size())];
    schema::Task task;
    pin_file(*task.add_artifacts() = artifact_of("hf://acme/tiny"), path, 1);
    const auto downloads = downloads_of(task, "http://hub");
    if (!downloads.ok()) continue;

    ++accepted;
    const schema::TaskArtifact& file = downloads->front().artifact;
    EXPECT_EQ(std::filesystem::path(file.relative_dest()).lexically_normal().string(), "local/model/" + path);
    EXPECT_FALSE(file.relative_dest().contains("${")) << path;
    EXPECT_EQ(file.getter_source().find_first_of("?# \n$"), std::string::npos) << path;
    EXPECT_EQ(percent_decode_leniently(file.getter_source()), base + path);
  }
  EXPECT_GT(accepted, 1000);
}

TEST(Endpoint, IsTheHubUnlessTheAgentNamesAMirror) {
  EXPECT_EQ(endpoint_in<Options>(nullptr), "https://huggingface.co");
  const Options environment{{"HF_ENDPOINT", "http://mirror/hf/"}};
  EXPECT_EQ(endpoint_in(&environment), "http://mirror/hf");
}

}  // namespace
}  // namespace steppe::hub

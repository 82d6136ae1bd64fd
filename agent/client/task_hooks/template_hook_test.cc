#include "agent/client/task_hooks/template_hook.h"

#include "agent/client/context/template_rules.h"
#include "agent/client/task_sources/sources_test_world.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client::test {
namespace {

class TemplateHookTest : public SourcesWorld {
 protected:
  static constexpr const char* kVariable = R"({{ with nomadVar "app" }}PORT={{ .value }}{{ end }})";

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_template_hook(context, input(), new_sources(context), rules_);
  }

  void add(const std::string& destination, const std::string& text, const std::string& options = "") {
    schema::Template& entry = *task().add_templates();
    entry.set_dest_path(destination);
    entry.set_embedded_tmpl(text);
    merge(entry, options);
  }

  TemplateRules rules_;
};

TEST_F(TemplateHookTest, PrepareWaitsForAVariableAndLaterTemplatesSeeEarlierOnes) {
  add("local/env", kVariable, "envvars: true");
  add("local/conf", R"(listen {{ env "PORT" }})");
  const auto pending = begin_prepare();
  loop_.run_for(1min);
  EXPECT_EQ(events_with("Missing: nomad.var.block(app@default.global)"), 1u);

  servers_.put("app", "80");
  ASSERT_TRUE(finish(pending).ok());
  EXPECT_EQ(env_.variables["PORT"], "80");
  EXPECT_EQ(read("local/conf"), "listen 80");
}

TEST_F(TemplateHookTest, EachChangeOfTheTextHasItsEffectOnce) {
  add("local/a", kVariable, R"(change_mode: "signal" change_signal: "SIGHUP")");
  add("local/b", R"({{ key "port" }})");
  servers_.put("app", "80");
  catalog_.put("1");
  start();

  servers_.put("app", "80");
  loop_.run_for(1min);
  EXPECT_TRUE(signals_.empty());
  servers_.put("app", "81");
  loop_.run_for(1min);
  EXPECT_THAT(signals_, testing::ElementsAre("SIGHUP"));
  EXPECT_TRUE(restarts_.empty());

  catalog_.put("2");
  loop_.run_for(1min);
  EXPECT_EQ(read("local/b"), "2");
  EXPECT_EQ(restarts_.size(), 1u);
}

TEST_F(TemplateHookTest, ASyntaxErrorFailsTheTaskAtOnce) {
  add("local/conf", "{{ if }}");
  const Result<HookOutput> output = prepare();
  ASSERT_FALSE(output.ok());
  EXPECT_FALSE(worth_retrying(output.error()));
  EXPECT_THAT(output.error().message(), testing::StartsWith("template local/conf: "));
}

TEST_F(TemplateHookTest, AFailureWhileTheTaskRunsKeepsTheFile) {
  add("local/conf", kVariable);
  servers_.put("app", "80");
  start();

  servers_.deny("app");
  loop_.run_for(1min);
  EXPECT_EQ(read("local/conf"), "PORT=80");
  EXPECT_EQ(events_with("local/conf stays as it was"), 1u);
  EXPECT_TRUE(restarts_.empty());
}

TEST_F(TemplateHookTest, AScriptThatCannotRunFailsTheTaskIfTheJobSaysSo) {
  add("local/conf", kVariable, R"(change_mode: "script" change_script { command: "reload" fail_on_error: true })");
  servers_.put("app", "80");
  start();

  servers_.put("app", "81");
  loop_.run_for(1min);
  EXPECT_THAT(failures_, testing::ElementsAre(testing::HasSubstr("reload is not in the task")));
}

TEST_F(TemplateHookTest, AKillAloneRestartsNothing) {
  add("local/env", kVariable, "envvars: true");
  servers_.put("app", "80");
  start();

  EXPECT_EQ(recover().variables["PORT"], "80");
  loop_.run_for(10min);
  EXPECT_TRUE(restarts_.empty());
}

TEST_F(TemplateHookTest, AChangeDuringAKillIsRenderedOnceTheEnvironmentIsWhole) {
  add("local/conf", kVariable);
  servers_.put("app", "80");
  start();
  kill_agent();

  servers_.put("app", "81");
  others_complete_ = false;
  recover();
  loop_.run_for(1min);
  EXPECT_EQ(read("local/conf"), "PORT=80");

  others_complete_ = true;
  others_changed_.pulse();
  loop_.run_for(1min);
  EXPECT_EQ(read("local/conf"), "PORT=81");
  EXPECT_EQ(restarts_.size(), 1u);
}

TEST_F(TemplateHookTest, AKeptValueThatIsOlderThanTheFileChangesNothing) {
  add("local/a", kVariable);
  servers_.put("app", "80");
  start();
  const std::string older = read(KeptValues::kFile);
  if (older.empty()) GTEST_SKIP() << "secrets/ is not in memory here";
  servers_.put("app", "81");
  loop_.run_for(1min);
  restarts_.clear();

  write(KeptValues::kFile, older);
  servers_.answer = away_;
  recover();
  loop_.run_for(5min);
  EXPECT_EQ(read("local/a"), "PORT=81");
  EXPECT_TRUE(restarts_.empty());

  servers_.answer = {};
  servers_.put("app", "82");
  loop_.run_for(5min);
  EXPECT_EQ(read("local/a"), "PORT=82");
}

TEST_F(TemplateHookTest, AfterAKillATaskRestartsWithoutServersOnItsKeptValues) {
  catalog_.acls = true;  // so keys need the servers too
  add("local/a", std::string(kVariable) + R"( {{ key "port" }})");
  servers_.put("app", "80");
  catalog_.put("1");
  start();
  if (read(KeptValues::kFile).empty()) GTEST_SKIP() << "secrets/ is not in memory here";

  servers_.answer = away_;
  recover();
  loop_.run_for(1min);
  write("local/a", "");
  ASSERT_TRUE(prepare().ok());
  EXPECT_EQ(read("local/a"), "PORT=80 1");
}

TEST_F(TemplateHookTest, AnEdgeNodeStartsWithoutServersOnItsLastValues) {
  (*node_.mutable_attributes())["steppe.edge"] = "true";
  alloc_.mutable_job()->set_type("system");
  catalog_.acls = true;
  add("local/once", R"({{ key "port" }})", "once: true");
  add("local/a", kVariable);
  servers_.put("app", "80");
  catalog_.put("1");
  start();
  servers_.put("app", "81");
  loop_.run_for(1min);

  const auto written = std::filesystem::last_write_time(path_of(KeptValues::kStoredFile));
  servers_.put("other", "1");
  loop_.run_for(20min);
  EXPECT_TRUE(std::filesystem::last_write_time(path_of(KeptValues::kStoredFile)) == written);
  EXPECT_EQ(read(KeptValues::kFile), "");

  // An allocation that has ended may run again, also after a reboot.
  servers_.answer = away_;
  for (const bool reboots : {false, true}) {
    release();
    if (reboots) kill_agent();
    write("local/a", "");
    write("local/once", "");
    start();
    EXPECT_EQ(read("local/a") + " " + read("local/once"), "PORT=81 1");
  }

  servers_.answer = {};
  servers_.deny("app");
  loop_.run_for(5min);
  EXPECT_FALSE(decode_values(read(KeptValues::kStoredFile))->contains(VariableRead{"default", "app"}));
}

TEST_F(TemplateHookTest, ItFollowsTheMetaThatItReads) {
  add("local/a", R"({{ envOrDefault "meta.rate" "1" }})");
  start();
  (*node_.mutable_meta())["other"] = "x";
  loop_.run_for(1min);
  EXPECT_TRUE(restarts_.empty());

  recover();
  loop_.run_for(1min);
  (*node_.mutable_meta())["rate"] = "5";
  loop_.run_for(1min);
  EXPECT_EQ(read("local/a"), "5");
  EXPECT_EQ(restarts_.size(), 1u);
}

TEST_F(TemplateHookTest, TheFirstStoredFilesOfAnEdgeNodeOpen) {
  (*node_.mutable_attributes())["steppe.edge"] = "true";
  alloc_.mutable_job()->set_type("service");
  for (const std::string name : {"values", "identities"})
    write("private/" + name, kernel::read_host_file("tests/data/edge-values-1/" + name).value());
  servers_.answer = away_;

  add("local/a", R"({{ with nomadVar "nomad/nodes/c1/app" }}{{ .wallet }}{{ end }} {{ len (nomadService "none") }})");
  start();
  EXPECT_EQ(read("local/a"), "w2 0");

  TaskIdentities identities(context(), &servers_);
  EXPECT_THAT(finish(begin(identities.own({}))).value().reveal(), testing::StartsWith("ey"));
}

TEST(KeptValues, EachKindOfReadComesBack) {
  const Dependency reads[] = {VaultRequest{"a"}, VaultRequest{"a", "{}"}, CatalogQuery{.name = "a", .tag = "b"},
                              NomadServiceQuery{"default"},
                              NomadServiceQuery{"default", "a", NomadServiceQuery::Choice{2, "k"}}};
  for (const Dependency& one : reads)
    EXPECT_TRUE(decode_values(encode_values({{one, {.encoded = Secret("[]")}}})).value().contains(one))
        << describe(one);
}

TEST(KeptValues, VersionOneOpensAndADamagedFileGivesNothing) {
  const std::string first = kernel::read_host_file("tests/data/template-values-1").value();
  const ValuesByKey values = decode_values(first).value();
  EXPECT_TRUE(values.at(KeyRead{"word"}).recalled);
  EXPECT_THAT(values.at(VariableRead{"default", "nomad/jobs/app"}).encoded.reveal(), testing::HasSubstr("sesame"));
  EXPECT_EQ(encode_values(values), first);

  SeededRng rng(1);
  for (int i = 0; i < 300; ++i) {
    std::string changed = first;
    changed[rng.below(changed.size())] ^= static_cast<char>(1 + rng.below(255));
    EXPECT_FALSE(decode_values(changed).ok());
  }
}

TEST_F(TemplateHookTest, ReleaseEndsItsQueries) {
  add("local/conf", R"({{ key "port" }})");
  catalog_.put("1");
  start();
  EXPECT_EQ(catalog_.readers, 1);

  release();
  EXPECT_EQ(catalog_.readers, 0);
  EXPECT_EQ(scope_->running(), 0u);
}

}  // namespace
}  // namespace steppe::client::test

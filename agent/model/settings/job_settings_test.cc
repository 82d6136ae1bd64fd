#include "agent/model/settings/job_settings.h"

#include <gmock/gmock.h>
#include <re2/re2.h>

#include <filesystem>
#include <format>
#include <fstream>
#include <sstream>

#include "agent/model/group_data.h"
#include "agent/model/settings/admission.h"
#include "agent/model/settings/retired_keys.h"
#include "agent/model/update_kind.h"
#include "agent/schema/job.pb.h"
#include "init/base/rng.h"
#include "init/base/text.h"

namespace steppe::job_settings {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

schema::Job job_having(Places place, const std::string& key, const std::string& value) {
  schema::Job job;
  job.set_type("service");
  schema::TaskGroup& group = *job.add_task_groups();
  group.set_name("g");
  schema::Task& task = *group.add_tasks();
  task.set_name("t");

  auto* meta = place == kGroup ? group.mutable_meta() : task.mutable_meta();
  (*(place == kJob ? job.mutable_meta() : meta))[key] = value;
  return job;
}

// The strings of a source file that begin like a setting and are none.
std::vector<std::string> undeclared_settings(const std::string& source) {
  static const RE2 kKey(R"re("(steppe_\w*))re");
  std::vector<std::string> keys;
  std::string key;
  for (re2::StringPiece rest(source); RE2::FindAndConsume(&rest, kKey, &key);) {
    const bool is_no_meta = key == "steppe_version";  // a tag of a server
    if (find(key) == nullptr && key != kRetiredEditionKey && !is_no_meta) keys.push_back(key);
  }
  return keys;
}

TEST(JobSettings, ARetiredKeyGetsNoWarning) {
  EXPECT_EQ(find(kRetiredEditionKey), nullptr);
  EXPECT_THAT(warnings_of(job_having(kJob, kRetiredEditionKey, "2")), IsEmpty());
}

TEST(JobSettings, ProductCodeReadsOnlyWhatTheTableHas) {
  EXPECT_THAT(undeclared_settings(R"(at("steppe_backup"), at("steppe_planted"), at("steppe_" + name))"),
              ElementsAre("steppe_planted", "steppe_"));

  const RE2 is_source(R"(.*\.(cc|h|inc|ts|tsx))"), is_left_out(R"(.*(_test\.cc|/node_modules/.*))");
  size_t files = 0;
  for (const char* root : {"agent", "drivers"}) {
    for (const auto& entry : std::filesystem::recursive_directory_iterator(root)) {
      const std::string path = entry.path().string();
      if (!RE2::FullMatch(path, is_source) || RE2::FullMatch(path, is_left_out)) continue;

      ++files;
      EXPECT_THAT(undeclared_settings((std::ostringstream() << std::ifstream(path).rdbuf()).str()), IsEmpty()) << path;
    }
  }
  EXPECT_GT(files, 1000U);
}

TEST(JobSettings, EachIsDeclaredOnceWithAValidDefault) {
  for (const Setting* setting : kAll) {
    EXPECT_EQ(find(setting->key), setting);
    EXPECT_TRUE(setting->fallback.empty() || setting->parse(setting->fallback).ok()) << setting->key;
  }
}

TEST(JobSettings, EachIsRefusedOutsideItsPlaces) {
  for (const Setting* setting : kAll) {
    for (const Places place : {kJob, kGroup, kTask}) {
      const std::string errors = join(errors_of(job_having(place, setting->key, "x")), "\n");
      const bool is_misplaced = (setting->places & place) == 0 && setting->author != Author::kSteppe;
      EXPECT_EQ(errors.contains("to the meta of"), is_misplaced) << setting->key << errors;
    }
  }
  EXPECT_THAT(errors_of(job_having(kTask, kFailover.key, "auto")),
              ElementsAre(R"(group "g": task "t": move steppe_failover to the meta of the job or a group)"));
}

TEST(JobSettings, AWrongValueIsToldWhatItMayBe) {
  EXPECT_THAT(errors_of(job_having(kGroup, kStandby.key, "1s")),
              ElementsAre(R"(group "g": meta steppe_standby = "1s" must be "on", "off" or a duration from 5s to 24h)"));

  const std::pair<const Setting*, std::vector<const char*>> wrong[] = {
      {&kStandby, {"hourly", "25h", ""}},
      {&kStandbyPause, {"250"}},
      {&kFailover, {"1s", "on"}},
      {&kBackup, {"nightly"}},
      {&kVerdict, {"node"}},
      {&kMaxFailures, {"", "%", "-1", "101%", "2.5", "some"}},
      {&kInstances, {"0", "5%"}},
      {&kAllDevices, {""}},
      {&kBackupDump, {" "}}};
  for (const auto& [setting, values] : wrong) {
    for (const char* value : values) EXPECT_FALSE(setting->parse(value).ok()) << setting->key << "=" << value;
  }
  EXPECT_TRUE(kBackup.of(job_having(kJob, kBackup.key, "nightly")).is_on());
  EXPECT_EQ(kInstances.parse("").value().number, 1U);
}

TEST(JobSettings, AllSwitchesTakeTheSameWords) {
  for (const Setting* setting : kAll) {
    if (!setting->type.is_switch) continue;
    for (const char* word : {"on", "true", " True "}) EXPECT_EQ(setting->parse(word).value().on, true);
    for (const char* word : {"OFF", "false"}) EXPECT_EQ(setting->parse(word).value().on, false);
  }
}

TEST(JobSettings, AValueIsStoredSoThatThePreviousReleaseReadsIt) {
  const auto stored = [](const Setting& setting, const char* value) {
    schema::Job job = job_having(kJob, setting.key, value);
    respell(job);
    return job.meta().at(setting.key);
  };
  EXPECT_EQ(stored(kTogether, "On"), "true");
  EXPECT_EQ(stored(kCheck, "Image"), "image");
  EXPECT_EQ(stored(kTogether, " true"), " true");
  EXPECT_EQ(stored(kTogether, ""), "");
  EXPECT_EQ(stored(kBackup, "Off"), "Off");
}

TEST(JobSettings, ASlipInAnyKeyIsFoundWithWhatWasMeant) {
  for (uint64_t seed = 1; seed <= 500; ++seed) {
    SeededRng rng(seed);
    const Setting& setting = *kAll[rng.below(std::size(kAll))];
    std::string key = setting.key;
    const size_t at = key.size() - 1 - rng.below(setting.name().size());
    if (rng.below(2) == 0) key.erase(at, 1);
    else key.insert(at, 1, "_xs"[rng.below(3)]);

    const schema::Job job = job_having(static_cast<Places>(1U << rng.below(3)), key, "1");
    ASSERT_THAT(errors_of(job), IsEmpty()) << key;
    ASSERT_THAT(warnings_of(job), ElementsAre(HasSubstr(std::format("Did you mean {}?", setting.key)))) << key;
  }

  for (const char* key : {"steppe.standby", "STEPPE_STANDBY", "stepe_standby", "steppe_standby_refresh_interval"})
    EXPECT_THAT(warnings_of(job_having(kJob, key, "1")), ElementsAre(HasSubstr("mean steppe_standby?"))) << key;
  for (const char* key : {"steppe", "owner", "step_count", "step_cache", "steppe_standby"})
    EXPECT_THAT(warnings_of(job_having(kJob, key, "1")), IsEmpty()) << key;
}

TEST(JobSettings, TheTableSaysWhetherAChangeReplacesTasks) {
  const auto replaces = [](const char* key, const char* variable) {
    schema::Job before = job_having(kGroup, key, "5m"), after = job_having(kGroup, key, "1m");
    for (schema::Job* job : {&before, &after})
      (*job->mutable_task_groups(0)->mutable_tasks(0)->mutable_env())["EVERY"] = variable;
    return model::update_kind(before, after, "g") == model::UpdateKind::kDestructive;
  };

  for (const Setting* setting : kAll)
    EXPECT_EQ(replaces(setting->key, ""), setting->change == Change::kReplacesTasks) << setting->key;
  EXPECT_FALSE(replaces(kStandby.key, ""));
  EXPECT_TRUE(replaces(kStandby.key, "${NOMAD_META_STEPPE_STANDBY}"));
  EXPECT_TRUE(replaces(kFailover.key, ""));
  EXPECT_TRUE(replaces("owner", ""));
}

TEST(JobSettings, ACacheThatMatchesNothingIsAWarning) {
  schema::Job job = job_having(kJob, kCache.key, "spo*, /data, thumbs");
  schema::TaskGroup& group = *job.mutable_task_groups(0);
  (*group.mutable_volumes())["v"].set_source("spool");
  schema::VolumeMount& mount = *group.mutable_tasks(0)->add_volume_mounts();
  mount.set_volume("v");
  mount.set_destination("/data");
  EXPECT_THAT(model::data_warnings(job), ElementsAre(HasSubstr("\"thumbs\" matches no volume")));
}

}  // namespace
}  // namespace steppe::job_settings

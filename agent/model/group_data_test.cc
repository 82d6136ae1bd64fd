#include "agent/model/group_data.h"

#include <gmock/gmock.h>

#include "agent/model/groups/image_volumes.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

schema::Job container_job(const std::string& config, const std::string& in_task = "") {
  schema::Job job;
  const std::string text = R"({"Type": "service", "TaskGroups": [{"Name": "g", "Count": 1, "Tasks": [{"Name": "t", )" +
                           in_task + R"("Driver": "docker", "Config": {)" + config + "}}]}]}";
  EXPECT_TRUE(schema::read_json(text, &job).ok()) << text;
  return job;
}

std::string written_and_lasting(const schema::Job& job) {
  std::string names;
  for (const GroupData& data : group_data(job.task_groups(0))) {
    if (data.writable && is_lasting(job, job.task_groups(0), data)) names += data.kind + " " + data.name + ";";
  }
  return names;
}

TEST(GroupData, OnlyLastingPlacesThatAreWrittenCount) {
  const std::vector<std::pair<std::string, std::string>> rows{
      {R"("mount": [{"source": "pg", "target": "/data"}])", "named volume pg;"},
      {R"("mount": {"type": "bind", "source": "/srv/pg", "target": "/data"})", "host path /srv/pg;"},
      {R"("volumes": ["pg:/data"], "volume_driver": "local")", "named volume pg;"},
      {R"("volumes": ["/etc/pihole:/etc/pihole:z"])", "host path /etc/pihole;"},
      {R"("volumes": ["/srv/kafka:/tmp/kafka-logs"])", "host path /srv/kafka;"},
      {R"("volumes": ["/var/logs:/data"])", "host path /var/logs;"},
      {R"("volumes": ["pg:/data", "local/conf:/conf", "${NOMAD_ALLOC_DIR}/x:/x", "/anonymous"])", ""},
      {R"("volumes": ["/srv/pg:/data:z,ro", "/var/run/docker.sock:/s", "/etc/localtime:/t", "/:/host"])", ""},
      {R"("volumes": ["/var/log/app:/logs", "/dev/shm:/shm"])", ""},
      {R"("volumes": ["/srv/bind:/var/cache/bind"])", "host path /srv/bind;"},
      {R"("mount": [{"source": "zones", "target": "/var/cache/bind"}])", "named volume zones;"},
      {R"("mount": [{"source": "pg", "target": "/d", "readonly": true}, {"type": "tmpfs", "target": "/t"}])", ""},
  };
  for (const auto& [config, wanted] : rows) EXPECT_EQ(written_and_lasting(container_job(config)), wanted) << config;
}

TEST(GroupData, AMountTakesThePlaceOfAnImagesVolume) {
  for (const std::string path : {"/data", "/root/.cache", "/my data", "/données", "/a_2e"}) {
    schema::Job job = container_job(R"("mount": [{"source": "pg", "target": ")" + path + R"("}])");
    job.set_id("shop");
    (*job.mutable_meta())["steppe_compose"] = "true";

    EXPECT_FALSE(image_volume_data(job, job.task_groups(0), image_volume_name({"shop", "t"}, 0, path))) << path;
    EXPECT_TRUE(image_volume_data(job, job.task_groups(0), image_volume_name({"shop", "t"}, 0, path + "2"))) << path;
  }
}

TEST(GroupData, MetaMarksCachesBySourceOrTarget) {
  schema::Job job = container_job(R"("volumes": ["/srv/a:/a", "/srv/b:/b", "/srv/c:/c"])");
  (*job.mutable_task_groups(0)->mutable_meta())["steppe_cache"] = " /srv/a, /c ,";
  EXPECT_EQ(written_and_lasting(job), "host path /srv/b;");

  (*job.mutable_meta())["steppe_cache"] = "*";
  EXPECT_EQ(written_and_lasting(job), "");
}

TEST(GroupData, ABareNameIsWarnedOfUnlessTheTaskMakesIt) {
  EXPECT_THAT(data_warnings(container_job(R"("volumes": ["pgdata:/data"])")),
              testing::ElementsAre(testing::HasSubstr("\"pgdata:/data\" is a directory of the allocation")));

  const schema::Job own = container_job(R"("volumes": ["local:/l", "secrets:/s", "conf:/c", "./x:/x"])",
                                        R"("Templates": [{"DestPath": "conf/app.ini"}], )");
  EXPECT_THAT(data_warnings(own), testing::IsEmpty());
}

TEST(GroupData, CanariesThatWriteDataGetAWarning) {
  schema::Job writer = container_job(R"("volumes": ["/srv/pg:/data"])");
  schema::Job reader = container_job(R"("volumes": ["/srv/pg:/data:ro"])");

  for (schema::Job* job : {&writer, &reader}) job->mutable_task_groups(0)->mutable_update()->set_canary(1);
  EXPECT_THAT(data_warnings(reader), testing::IsEmpty());
  EXPECT_THAT(data_warnings(writer), testing::ElementsAre(testing::HasSubstr("both can write to host path /srv/pg")));
}

}  // namespace
}  // namespace steppe::model

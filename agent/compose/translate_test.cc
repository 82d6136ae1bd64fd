#include "agent/compose/translate.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <format>
#include <random>

#include "agent/compose/pasted_file.h"
#include "agent/compose/recorded_options.h"
#include "agent/compose/variable_plan.h"
#include "agent/jobspec/parse.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/project_job.h"
#include "agent/model/settings/admission.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

// By paths that count from /shop.
using Texts = std::map<std::string, std::string>;

class FakeFiles final : public Files {
 public:
  explicit FakeFiles(Texts texts) : texts_(std::move(texts)) {}

  Result<std::string> read(const std::string& path) override {
    if (!is_file(path)) return {Code::kNotFound, path + " is missing"};
    return texts_.at(path.substr(6));
  }
  Kind kind(const std::string& path) override {
    if (!path.starts_with("/shop/")) return Kind::kMissing;
    if (texts_.contains(path.substr(6))) return Kind::kFile;
    const auto next = texts_.lower_bound(path.substr(6) + "/");
    return next != texts_.end() && next->first.starts_with(path.substr(6) + "/") ? Kind::kFolder : Kind::kMissing;
  }

 private:
  const Texts texts_;
};

Result<Translation> translated(Texts texts, const LoadOptions& more = {}, const TranslateOptions& options = {}) {
  FakeFiles files(std::move(texts));
  LoadOptions load = more;
  load.working_directory = "/shop";
  STEPPE_TRY(const Project project, load_project(load, files));
  return translate(project, options, files);
}

// The job's text with single spaces, and then the notes; or the refusals.
std::string all_of(const Result<Translation>& done) {
  if (!done.ok()) return done.error().message();
  const Result<schema::Job> job = jobspec::parse("job", done->job_text, {});
  EXPECT_TRUE(job.ok()) << job.error().message() << done->job_text;

  std::string out;
  for (const char c : done->job_text + join(done->notes, "\n")) {
    if ((c != ' ' && c != '\n') || !out.ends_with(' ')) out += c == '\n' ? ' ' : c;
  }
  return out;
}

// `keys` are on line 4.
std::string of_service(const std::string& keys, Texts more = {}) {
  more["compose.yaml"] = "services:\n  a:\n    image: a\n    " + keys + "\n";
  return all_of(translated(std::move(more)));
}

std::string expanded(std::string_view text) {
  const Variables variables{{"A", "1"}, {"EMPTY", ""}};
  const Result<Interpolated> done = interpolate(text, lookup_in(variables));
  return done.ok() ? done->text : done.error().message();
}

std::string env_values(std::string_view text) {
  const Variables outer{{"OUTER", "o"}};
  const Result<EnvFile> file = parse_env_file(".env", text, lookup_in(outer), EnvFormat::kInterpolated);
  if (!file.ok()) return file.error().message();

  std::string out;
  for (const EnvEntry& entry : file->entries) out += entry.name + "=<" + entry.value + ">";
  return out;
}

TEST(Interpolation, HasEachForm) {
  EXPECT_EQ(expanded("$A ${A}x $$A $ $1 $NONE."), "1 1x $A $ $1 .");
  EXPECT_EQ(expanded("${EMPTY-a}|${EMPTY:-a}|${NONE-a}|${EMPTY+b}|${EMPTY:+b}|${A:+b}"), "|a|a|b||b");
  EXPECT_EQ(expanded("${NONE:-${ALSO:-$A}}} ${NONE:-{\"a\":1}}"), "1} {\"a\":1}");
  EXPECT_EQ(expanded("${A:-${NONE:?unused}}"), "1");
  EXPECT_EQ(expanded("${EMPTY:?say so}"), "set the variable EMPTY in .env: say so");
  for (const char* text : {"${", "${}", "${A", "${A:1}", "${A/x/y}"})
    EXPECT_THAT(expanded(text), HasSubstr("write $$"));
}

TEST(EnvFile, IsReadAsEditorsSaveIt) {
  EXPECT_EQ(env_values("# a\r\nexport A = 1 # b\r\n\r\nB: x#y\r\nOUTER\r\nNONE\r\nC="), "A=<1>B=<x#y>OUTER=<o>C=<>");
  EXPECT_EQ(env_values("A='$OUTER\\n\\''\nB=\"$OUTER\\n\\$A\\\"\" # c\nC=${A:+z}\nD=\"x\ny\""),
            "A=<$OUTER\\n'>B=<o\n$A\">C=<z>D=<x\ny>");
  EXPECT_EQ(env_values("A=1\nB='sesame"), ".env:2: the value's quote is never closed");
  EXPECT_THAT(env_values("A=1\nmy password"), testing::StartsWith(".env:2: a line must be NAME=value"));
  EXPECT_THAT(env_values(std::string("\xFF\xFE"
                                     "A\0=\0",
                                     6)),
              HasSubstr("UTF-8"));
  EXPECT_THAT(env_values("A=1\rB=2\r"), HasSubstr("carriage return"));
}

TEST(Command, IsSplitWithoutAShell) {
  EXPECT_THAT(split_words("a 'b c' \"d\\\"\" e\\ f '' $G").value_or(Words()).words,
              ElementsAre("a", "b c", "d\"", "e f", "", "$G"));
  EXPECT_THAT(split_words("$(a b) `c d` e\\nf").value_or(Words()).words, ElementsAre("$(a b)", "`c d`", "e\nf"));
  EXPECT_THAT(of_service("command: a && b"), testing::AllOf(HasSubstr(R"(args = ["a"])"), HasSubstr("write sh -c")));
}

Result<Translation> of_fleet(const std::string& keys, Texts more = {}) {
  more["compose.yaml"] = "x-steppe: {every_node: true}\nservices:\n  a:\n    image: a\n    " + keys + "\n";
  return translated(std::move(more));
}

TEST(DeviceValues, LeaveTheFleetsSecretsOutOfTheJob) {
  const Texts env{{".env", "PASSWORD=sesame\nPAIR=A=sesame"}};
  for (const char* keys :
       {"environment: ['URL=x:${PASSWORD}@${HOST:-h}']", "environment: ['${PAIR}-${HOST:-h}']",
        "environment: {A: '${PASSWORD:+$PASSWORD} ${HOST:-$PASSWORD}'}", "command: run -p$PASSWORD"}) {
    const Result<Translation> done = of_fleet(keys, env);
    EXPECT_THAT(all_of(done), testing::AllOf(HasSubstr("secrets/device.env"), Not(HasSubstr("sesame")))) << keys;
    for (const auto& [item, value] : done->variables.at("nomad/jobs/shop/a/a"))
      EXPECT_TRUE(items_read_by(done->job_text).contains(item)) << keys;
  }
}

TEST(DeviceValues, AreOnlyForProjectsOnEveryNode) {
  EXPECT_THAT(of_service("environment: {A: 1}"), Not(testing::AnyOf(HasSubstr("template"), HasSubstr("NODE_NAME"))));
  EXPECT_THAT(all_of(of_fleet("init: true")), testing::AllOf(Not(HasSubstr("template")), HasSubstr("NODE_NAME")));
}

TEST(DeviceValues, AWordThatTheFleetsValueSplitsIsNamed) {
  EXPECT_THAT(all_of(of_fleet("command: run $FLAGS", {{".env", "FLAGS=-a -b"}})),
              HasSubstr("write the command as a list"));
  EXPECT_THAT(all_of(of_fleet("command: run '$FLAGS'", {{".env", "FLAGS=-a -b"}})),
              HasSubstr(R"(["run", "${STEPPE_WORD_1}"])"));
}

TEST(Balena, LabelsBecomeWhatTheNodeAllowsOrAreNamed) {
  const Texts files{{"compose.yaml",
                     "services: {a: {image: a, labels: {io.resin.features.dbus: '1', "
                     "io.balena.features.supervisor-api: 'true', io.balena.features.sysfs: '0'}}}"}};
  EXPECT_THAT(
      all_of(translated(files)),
      testing::AllOf(HasSubstr("does not get /run/dbus"), HasSubstr("there is no supervisor"), Not(HasSubstr("/sys")),
                     HasSubstr("BALENA_DEVICE_UUID"), Not(HasSubstr("steppe_completes"))));
  EXPECT_THAT(all_of(translated(files, {}, {.storage = {.host_paths = HostPaths::kNode}})),
              HasSubstr(R"(volumes = ["/run/dbus:/host/run/dbus"])"));
}

TEST(Balena, ATemplateIsBuiltForThePoolOrForItsPlatform) {
  Texts files{{"compose.yaml", "services: {a: {build: ./a}}"},
              {"a/Dockerfile.template", "FROM lib/%%BALENA_MACHINE_NAME%%\nARG A=%%RESIN_ARCH%%"}};
  Build build = translated(files)->builds.at(0);
  ASSERT_TRUE(build.is_for_pool);
  ASSERT_TRUE(choose_platform("linux/arm64", build).ok());
  EXPECT_EQ(build.dockerfile, "FROM lib/generic-aarch64\nARG A=aarch64");
  EXPECT_THAT(build.arguments, testing::IsSupersetOf({"--platform=linux/arm64", "--file=-"}));

  files["compose.yaml"] = "services: {a: {build: ./a, platform: linux/amd64}}";
  EXPECT_EQ(translated(files)->builds.at(0).dockerfile, "FROM lib/generic-amd64\nARG A=amd64");

  files["a/Dockerfile"] = "FROM docker";
  EXPECT_EQ(translated(files)->builds.at(0).dockerfile, "") << "nothing else says that it is for balena";
}

TEST(Yaml, ScalarsAreWhatDockerMakesOfThem) {
  EXPECT_THAT(of_service("environment: {A: no, B: 1.10, C: 010, D: True, E: '1.10', F: 22:22, G: 1.2.3}"),
              HasSubstr(R"(A = "no" B = "1.1" C = "8" D = "true" E = "1.10" F = "22:22" G = "1.2.3")"));
  EXPECT_THAT(of_service("ports: [22:22]"), HasSubstr("static = 22 to = 22"));
}

TEST(Yaml, AliasesCannotMultiplyWithoutEnd) {
  std::string text = "x-0: &a0 [x, x]\n";
  for (int i = 1; i < 35; ++i) text += std::format("x-{0}: &a{0} [*a{1}, *a{1}]\n", i, i - 1);
  EXPECT_THAT(all_of(translated({{"compose.yaml", text}})), HasSubstr("too large"));
}

TEST(Project, ALargeValueCannotBeRepeatedWithoutEnd) {
  const std::string large(900'000, 'x');
  for (const char* use : {"{extends: large}", "{image: a, environment: [LARGE]}", "{image: a, env_file: .env}",
                          "{image: a, configs: [large]}", "{image: a, ports: [1-1024]}"}) {
    std::string text = "configs: {large: {environment: LARGE}}\nservices:\n  large: {image: a, user: $LARGE}\n";
    for (int i = 0; i < 100; ++i) text += std::format("  s{}: {}\n", i, use);
    EXPECT_THAT(all_of(translate_pasted({text, "LARGE=" + large})), HasSubstr("the project is too large")) << use;
  }
}

TEST(Project, AnOverrideMergesAsInDocker) {
  const std::string job =
      all_of(translated({{"compose.yaml",
                          "services:\n  a: {image: a, command: [x, y], environment: [A=1, B=1], ports: ['80:80'],"
                          " volumes: [/a:/v, /b:/w], dns_search: [a], user: u}"},
                         {"compose.override.yaml",
                          "services:\n  a: {command: z, environment: {B: 2}, ports: ['80:80', '81:81'],"
                          " volumes: [/c:/v], dns_search: !override [b], user: !reset null}"}},
                        {}, {.storage = {HostPaths::kNode}}));
  for (const char* part :
       {R"(args = ["z"])", R"(A = "1" B = "2")", "port_80", "port_81", R"(["/c:/v", "/b:/w"])", R"(domains = ["b"])"})
    EXPECT_THAT(job, HasSubstr(part));
  EXPECT_THAT(job, Not(HasSubstr("user")));
}

TEST(Project, ExtendsAndIncludeKeepTheirOwnFoldersAndVariables) {
  const std::string job = all_of(
      translated({{"compose.yaml",
                   "include: [db/compose.yaml]\nservices:\n  a: {extends: {file: base/b.yaml, service: b}, user: u}"},
                  {"base/b.yaml", "services:\n  b: {extends: c, volumes: [./data:/data]}\n  c: {image: base}"},
                  {"db/compose.yaml", "services:\n  db: {image: 'db:${TAG}'}"},
                  {"db/.env", "TAG=7"}}));
  for (const char* part : {R"("db:7")", R"("base")", "files/base/data", R"(user = "u")"})
    EXPECT_THAT(job, HasSubstr(part));

  EXPECT_THAT(of_service("extends: a"), HasSubstr("in a circle"));
  EXPECT_THAT(all_of(translated({{"compose.yaml", "include: [compose.yaml]"}})), HasSubstr("in a circle"));
}

TEST(Project, ProfilesAndNamesAreChosen) {
  const Texts texts{{"compose.yaml", "name: Own\nservices:\n  a: {image: a}\n  b: {image: b, profiles: [debug]}"}};
  EXPECT_THAT(all_of(translated(texts)), testing::AllOf(HasSubstr(R"(job "own")"), Not(HasSubstr(R"(group "b")"))));
  EXPECT_THAT(all_of(translated(texts, {.profiles = {"debug"}, .name = "given"})),
              testing::AllOf(HasSubstr(R"(job "given")"), HasSubstr(R"(group "b")")));
}

TEST(Translation, KeepsPrivateValuesOutOfTheJob) {
  const Result<Translation> done =
      translated({{"compose.yaml",
                   "services:\n  a:\n    image: a:${TAG}\n    command: run --password ${PW}\n    env_file: a.env\n"
                   "    environment: [URL=db://$PW@db, PW, 'OPEN=${NONE:-1}']\n    healthcheck: {test: ping $PW}\n"
                   "    secrets: [s]\nsecrets: {s: {file: s.txt}}"},
                  {".env", "PW=sesame1\nTAG=7"},
                  {"a.env", "KEY=sesame2\nOPEN=2"},
                  {"s.txt", "sesame3"}});
  const std::string job = all_of(done);
  EXPECT_THAT(job, Not(HasSubstr("sesame")));
  for (const char* part : {R"("a:7")", R"(["run", "--password", "${secret.compose.command}"])", R"(OPEN = "1")"})
    EXPECT_THAT(job, HasSubstr(part));

  ASSERT_TRUE(done.ok());
  EXPECT_EQ(done->variables.at("nomad/jobs/shop/a/a"), (Texts{{"KEY", "sesame2"},
                                                              {"PW", "sesame1"},
                                                              {"URL", "db://sesame1@db"},
                                                              {"command", "sesame1"},
                                                              {"file_s", "sesame3"},
                                                              {"healthcheck", "ping sesame1"}}));
}

std::string of_binds(const std::string& keys, Texts more, const TranslateOptions& options = {}) {
  more["compose.yaml"] = "services:\n  a:\n    image: a\n    " + keys + "\n";
  return all_of(translated(std::move(more), {.environment = {{"HOME", "/home/me"}}}, options));
}

TEST(Binds, NoLocalFileMovesAWrittenOne) {
  for (const Texts& files : {Texts(), Texts{{"conf", ""}}, Texts{{"conf/a", ""}}}) {
    EXPECT_THAT(of_binds("volumes: [./conf:/etc/x]", files),
                HasSubstr(R"(source = "shop.files" target = "/etc/x" volume_options { subpath = "files/conf")"));
  }
  EXPECT_THAT(of_binds("volumes: [../data:/x]", {}), HasSubstr("above-1/data"));
}

TEST(Binds, AReaderGetsAnUploadUnlessItMeetsAWriter) {
  const Texts files{{"site/css/a", ""}};
  EXPECT_THAT(of_binds("volumes: [./site/css:/x:ro]", files), HasSubstr("artifact"));
  EXPECT_THAT(of_binds("volumes: [./site/css:/x:ro, ./site:/y]", files), Not(HasSubstr("artifact")));
  EXPECT_THAT(of_binds("volumes: [./site/css:/x, ./site:/y:ro]", files), Not(HasSubstr("artifact")));
  EXPECT_THAT(of_binds("volumes: [./none:/x:ro]", files), HasSubstr("./none is read-only and gets no files"));
  EXPECT_THAT(of_binds("volumes: [/opt/none:/x:ro]", files), HasSubstr("/opt/none is read-only and gets no files"));
}

TEST(Binds, OnlySystemPathsNeedTheNodesPermission) {
  for (const char* path : {"/opt/app", "~/app", "/etc/app", "/var/log/app", "/etc/localtime", "/var/run/docker.sock"})
    EXPECT_THAT(of_binds(std::format("volumes: ['{}:/x']", path), {}), Not(HasSubstr("volumes.enabled"))) << path;
  for (const char* path : {"/", "/etc", "/opt/../proc", "/var/lib/docker/volumes", "/var/log", "/run/dbus"})
    EXPECT_THAT(of_binds(std::format("volumes: ['{}:/x']", path), {}), HasSubstr("volumes.enabled")) << path;

  EXPECT_THAT(of_binds("volumes: [/opt/app:/x]", {}, {.storage = {HostPaths::kNode}}), HasSubstr("volumes.enabled"));
  EXPECT_THAT(of_binds("volumes: [~/my_app:/x]", {}), HasSubstr("folder.home.my_5fapp"));
}

TranslateOptions recorded_by(const std::string& mounts, const TranslateOptions& options) {
  const auto done = translated({{"compose.yaml", "services: {a: {image: a, volumes: " + mounts + "}}"}}, {}, options);
  const Result<schema::Job> job = jobspec::parse("job", done->job_text, {});
  TranslateOptions recorded;
  take_recorded_options("shop", &*job, {}, recorded);
  return recorded;
}

TEST(Binds, AFolderKeepsItsVolumeWhenOthersAreBoundAroundIt) {
  const TranslateOptions recorded = recorded_by("[]", recorded_by("[/opt/my_app/data:/x]", {}));
  EXPECT_EQ(recorded.storage.host_paths, HostPaths::kNamespace);
  EXPECT_THAT(of_binds("volumes: [/opt/my_app:/x]", {}, recorded),
              HasSubstr(R"("folder.at.opt.my_5fapp.data" target = "/x/data")"));
  EXPECT_THAT(of_binds("volumes: [/opt/my_app/data/db:/x]", {}, recorded),
              HasSubstr(R"("folder.at.opt.my_5fapp.data" target = "/x" volume_options { subpath = "files/db")"));
}

// As release 0.2.0 has translated "volumes: [./data:/x, /opt/app:/y, ./conf:/etc/app, ./site:/site:ro]".
constexpr const char* kStoredJob = R"(
job "shop" {
  meta { steppe_compose = "true" }
  group "a" {
    task "a" {
      driver = "docker"
      config {
        image   = "a"
        volumes = ["/opt/app:/y", "local/binds/etc.app:/etc/app", "local/binds/site:/site:ro"]
        mount {
          type   = "volume"
          source = "shop_dir_data"
          target = "/x"
        }
      }
    }
  }
}
)";

TranslateOptions recorded_by_stored_job() {
  schema::Job job = jobspec::parse("job", kStoredJob, {}).value();
  for (const char* destination : {"local/binds/etc.app", "local/binds/site"}) {
    schema::TaskArtifact& artifact = *job.mutable_task_groups(0)->mutable_tasks(0)->add_artifacts();
    artifact.set_getter_source(content::ArtifactName{"sha256:" + std::string(64, '0'), "folder.tar"}.text());
    artifact.set_relative_dest(destination);
  }

  EXPECT_FALSE(model::is_docker_project(job));
  TranslateOptions recorded;
  take_recorded_options("shop", &job, {}, recorded);
  return recorded;
}

TEST(StoredJob, KeepsItsDataWhereItIs) {
  const std::string job = of_binds("volumes: [./data:/x, /opt/app:/y]", {{"data/stale", ""}}, recorded_by_stored_job());
  EXPECT_THAT(job, HasSubstr(R"(source = "shop_dir_data" target = "/x" })"));
  EXPECT_THAT(job, HasSubstr(R"("/opt/app:/y")"));
}

TEST(StoredJob, TellsWhichBindGetsAWritableUpload) {
  const TranslateOptions recorded = recorded_by_stored_job();
  const UploadPlace written{"a", "local/binds/etc.app"};
  EXPECT_TRUE(recorded.storage.uploads.at(written).is_writable);
  EXPECT_FALSE(recorded.storage.uploads.at({"a", "local/binds/site"}).is_writable);

  const std::string file = "services: {a: {image: a, volumes: [./conf:/etc/app]}}";
  EXPECT_THAT(translated({{"compose.yaml", file}}, {}, recorded)->binds.at(0).uploads, ElementsAre(written));
  EXPECT_THAT(all_of(translate_pasted({file}, recorded)), HasSubstr("would be lost: run `steppe compose up`"));
}

TEST(StoredJob, IsKnownAsAProjectWithAndWithoutTheRetiredKey) {
  const auto done = translated({{"compose.yaml", "services: {a: {image: a}}"}});
  schema::Job job = jobspec::parse("job", done->job_text, {}).value(), edited = job;
  EXPECT_THAT(job_settings::warnings_of(job), ElementsAre());

  job.mutable_meta()->erase("steppe_edition");
  edited.mutable_meta()->erase("steppe_life_cycle");
  EXPECT_TRUE(model::is_docker_project(job));
  EXPECT_TRUE(model::is_docker_project(edited));
}

TEST(PurgedProject, IsTranslatedAsANewOne) {
  schema::HomeListReply homes;
  schema::HomeData& data = *homes.add_homes()->add_copies()->add_data();
  data.set_kind(model::kNamedVolume);
  data.set_name("shop_rows");
  TranslateOptions recorded;
  take_recorded_options("shop", nullptr, homes, recorded);

  const std::string keys = "restart: 'no'\n    networks: [n]\nnetworks: {n: {internal: true}}";
  EXPECT_EQ(of_binds(keys, {}, recorded), of_binds(keys, {}));
}

// Returns the .env that the cluster would get for the web UI. `keys` are those of a service.
std::string stored_env(const std::string& keys, const std::string& env, const Variables& shell = {}) {
  FakeFiles files({{"compose.yaml", "services:\n  a:\n    image: a\n    " + keys + "\n"}, {".env", env}});
  const Project project = load_project({.working_directory = "/shop", .environment = shell}, files).value();
  const auto pasted = as_pasted_file(project, {}, translate(project, {}, files).value(), files);
  return pasted ? pasted->env : "nothing";
}

TEST(StoredEnv, HasOnlyWhatTheProjectUses) {
  const std::string uses_url = "environment: {U: $URL}", wanted = "URL=http://db/shop\n";
  for (const std::string env : {"URL=http://db/shop", "DB=db\nURL=http://${DB}/shop", "\xEF\xBB\xBFURL=http://db/shop",
                                "URL: http://db/shop\r", "URL=former\nexport URL='http://db/shop' # comment"})
    EXPECT_EQ(stored_env(uses_url, env + "\nKEY=unused\nUR=part\nimage=a\n"), wanted) << env;

  EXPECT_EQ(stored_env("environment: [PEM]", "KEY='x\nPEM=y'\nPEM='a\nb'"), "PEM=\"a\\nb\"\n");
  EXPECT_EQ(stored_env("secrets: [s]\nsecrets: {s: {environment: S}, t: {environment: T}}", "S=one\nT=unused"),
            "S=one\n");
  EXPECT_EQ(stored_env("user: u\n  b: {image: b, profiles: [ops], user: $KEY}", "KEY=unused"), "");
  EXPECT_EQ(stored_env("env_file: .env", "B=1\n# note\nA=2"), "B=1\nA=2\n");
  EXPECT_EQ(stored_env(uses_url, "URL=shadowed\nKEY=unused", {{"URL", "of-the-shell"}}), "nothing");
}

TEST(StoredEnv, KeepsAnyValue) {
  for (const std::string value : {"", " a ", "a #b", "$A ${B} $$", "'\"", "\\n\\", "\\$A", "a\r\nb\t", "é"})
    EXPECT_EQ(env_values(env_line("V", value)), "V=<" + value + ">");
}

TEST(Translation, AddsNoLimitAndNoPort) {
  EXPECT_THAT(of_service("expose: [5432]"), testing::AllOf(HasSubstr("memory_max = -1"), Not(HasSubstr("5432"))));
  EXPECT_THAT(of_service("mem_limit: 1.5g"), HasSubstr("memory_max = 1536"));
  EXPECT_THAT(of_service("ports: ['127.0.0.1:5432:5432']"),
              testing::AllOf(HasSubstr("static"), HasSubstr("\"127.0.0.1:port_5432:5432/tcp\"")));
}

TEST(Translation, NamesEachKeyThatItDoesNotHonour) {
  EXPECT_THAT(of_service("cpu_shares: 2"), HasSubstr("compose.yaml:4: services.a.cpu_shares: no effect"));
  EXPECT_EQ(of_service("enviroment: {}"),
            "compose.yaml:4: services.a.enviroment: Compose has no such key here: did you mean environment?");
  EXPECT_THAT(of_service("healthcheck: {intervall: 1s}"), HasSubstr("did you mean interval?"));
  EXPECT_THAT(of_service("pid: service:b"),
              HasSubstr("compose.yaml:4: services.a.pid: services share only their network"));
  EXPECT_THAT(of_service("volumes: [data:/data]"), HasSubstr("declare the volume"));
  EXPECT_THAT(of_service("extra_hosts: ['db:x.x.x.x']"),
              HasSubstr("compose.yaml:4: services.a.extra_hosts: write NAME:ADDRESS"));
  EXPECT_THAT(of_service("image: b"), HasSubstr("is also on line 3"));
}

TEST(Translation, OrdersGroupsAndTasks) {
  const std::string job = all_of(translated(
      {{"compose.yaml",
        "services:\n  vpn: {image: a}\n  init: {image: a}\n  app:\n    image: a\n    network_mode: service:vpn\n"
        "    depends_on: {vpn: {condition: service_healthy}, init: {condition: service_completed_successfully}}"}}));
  for (const char* part : {R"(steppe_after = "init:completed" steppe_aliases = "app")", R"(steppe_once = "true")",
                           R"(steppe_awaited = "healthy")", R"(hook = "prestart" sidecar = true)"})
    EXPECT_THAT(job, HasSubstr(part));
  EXPECT_THAT(job, Not(HasSubstr(R"(group "app")")));

  EXPECT_THAT(of_service("depends_on: [b]\n  b: {image: b, depends_on: [a]}"), HasSubstr("in a circle"));
  EXPECT_THAT(of_service("depends_on: [b]"), HasSubstr("there is no service \"b\""));
}

TEST(Translation, GivesRoutesToTheIngress) {
  EXPECT_THAT(of_service("labels: [steppe.https=a.org:8000/x]"),
              HasSubstr(R"(port = "to_8000" tags = ["steppe.https=a.org/x"])"));
  EXPECT_THAT(of_service("labels: [steppe.http=a.org:80]"), HasSubstr("no such label"));
  EXPECT_THAT(of_service("expose: [80, 81]\n    labels: [steppe.https=a.org]"), HasSubstr("with the container's port"));
  EXPECT_THAT(of_service("labels: [steppe.https=a.org]"), HasSubstr(R"(steppe_image_port = "to_image_a")"));
  EXPECT_THAT(of_service("labels: [traefik.enable=true, 'traefik.http.routers.a.rule=Host(`a.org`)']"),
              HasSubstr("to_image_a:optional"));
  EXPECT_THAT(of_service("ports: ['81:80']\n    x-steppe: {private_ports: [80]}"),
              HasSubstr(R"(steppe_private_ports = "port_81")"));
  EXPECT_THAT(of_service("ports: ['81:80']\n    x-steppe: {private_ports: ['80:open']}"), HasSubstr("port_81:open"));
  EXPECT_THAT(of_service("labels: ['steppe.https=a.lan:80 public']"), HasSubstr("steppe.https=a.lan public"));
  EXPECT_THAT(of_service("dns: [192.0.2.53]\n  b: {image: b}"), HasSubstr(R"(["127.0.0.11", "192.0.2.53"])"));
  EXPECT_THAT(of_service("x-steppe: {private_ports: 80}"), HasSubstr("is no port of the container"));

  const std::string labels =
      "expose: [80]\n    labels: [traefik.enable=true, 'traefik.http.routers.a.rule=Host(`a.org`)'";
  EXPECT_THAT(of_service(labels + "]"), HasSubstr(R"(port = "to_80")"));
  EXPECT_THAT(of_service(labels + ", traefik.http.routers.a.middlewares=sso]"),
              testing::AllOf(Not(HasSubstr("to_80")), HasSubstr("is not served")));
  EXPECT_THAT(of_service(labels + "]\n  proxy: {image: traefik:v3}"), Not(HasSubstr("to_80")));
}

TEST(Translation, ABuiltImageServesAllThatNameIt) {
  const Result<Translation> done = translated(
      {{"compose.yaml",
        "services:\n  a: {image: own, build: {context: web, args: [V=1], target: t}}\n  b: {image: 'own:latest'}"}},
      {}, {.image_digests = {{"shop-a:latest", "sha256:1"}}});
  EXPECT_THAT(all_of(done), testing::ContainsRegex("(steppe.internal/shop-a:latest@sha256:1.*){2}"));
  ASSERT_TRUE(done.ok());
  EXPECT_THAT(done->builds.at(0).arguments,
              ElementsAre("--tag=shop-a:latest", "--target=t", "--build-arg=V=1", "--", "/shop/web"));
}

TEST(PastedFile, ReadsNoFileAndBuildsNothing) {
  for (const char* keys :
       {"env_file: /etc/passwd", "extends: {file: /etc/passwd, service: a}", "build: .", "volumes: [./a.conf:/a]"})
    EXPECT_THAT(all_of(translate_pasted({std::string("services:\n  a:\n    image: a\n    ") + keys})),
                HasSubstr("steppe compose up"));
}

TEST(Translation, AnyTextSurvivesAsAnEnvironmentValue) {
  constexpr std::string_view kPieces[] = {"$", "%", "{", "}", "\"", "\\", "\n", "\t", "a", " ", "é", "#"};
  std::mt19937 random(73);  // NOLINT(cert-msc51-cpp)
  for (int round = 0; round < 300; ++round) {
    std::string value, written;
    for (size_t left = random() % 8; left > 0; --left) {
      const std::string_view piece = kPieces[random() % std::size(kPieces)];
      value += piece;
      written += piece == "$"                     ? "$$"
                 : piece == "\n"                  ? "\\n"
                 : piece == "\"" || piece == "\\" ? "\\" + std::string(piece)
                                                  : std::string(piece);
    }

    const Result<Translation> done =
        translate_pasted({"services: {a: {image: a, environment: {V: \"" + written + "\"}}}"});
    ASSERT_TRUE(done.ok()) << done.error().message();
    const Result<schema::Job> job = jobspec::parse("job", done->job_text, {});
    ASSERT_TRUE(job.ok()) << done->job_text;
    EXPECT_EQ(
        done->variables.empty() ? job->task_groups(0).tasks(0).env().at("V") : done->variables.begin()->second.at("V"),
        value);
  }
}

TEST(OwnSettings, ComeFromTheTableOfJobSettings) {
  EXPECT_THAT(of_service("x-steppe: {backup_dump: pg_dump, backup_load: psql}"),
              HasSubstr(R"(steppe_backup_dump = "pg_dump" steppe_backup_load = "psql" } config)"));
  EXPECT_THAT(of_service("x-steppe: {backup: no}"), HasSubstr(R"(group "a" { meta { steppe_backup = "off" })"));
  EXPECT_THAT(of_service("volumes: [tmp:/a, ./b:/b]\nvolumes: {tmp: }\nx-steppe: {cache: [tmp, ./b/, /c]}"),
              HasSubstr(R"(steppe_cache = "/c, shop_dir_b, shop_tmp")"));

  EXPECT_THAT(of_service("x-steppe: {cache: tmp}"), HasSubstr("no volume \"tmp\" is mounted"));
  for (const char* slip : {"x-stepe: {backup: off}", "\nx-Steppe: {backup: off}"})
    EXPECT_THAT(of_service(slip), HasSubstr("did you mean x-steppe?"));
  EXPECT_THAT(of_service("x-steppe: {dump: a}"), HasSubstr("did you mean backup_dump?"));
  EXPECT_THAT(of_service("\nx-steppe: {stanby: 1m}"), HasSubstr("did you mean standby?"));
  EXPECT_THAT(of_service("\nx-steppe: {standby: often}"), HasSubstr("compose.yaml:5: x-steppe.standby: write"));
  EXPECT_THAT(of_service("x-steppe: {standby: 1m}"), HasSubstr("at the top of the file"));
  EXPECT_THAT(of_service("\nx-steppe: {backup_dump: a}"), HasSubstr("x-steppe of a service"));
}

TEST(Merging, TakesManyDocuments) {
  std::string text = "services: {a: {image: a, labels: {gone: a, back: a}}}\n";
  for (int i = 0; i < 12'000; ++i) text += std::format("--- {{services: {{a: {{dns_opt: [o{}, same]}}}}}}\n", i);
  text += "--- {services: {a: {labels: {gone: !reset null, back: !reset null}}}}\n";
  text += "--- {services: {a: {labels: {back: b}}}}\n";

  const std::string job = all_of(translate_pasted({.compose = text}));
  EXPECT_THAT(job, HasSubstr(R"("o0", "same", "o1", "o2")"));
  EXPECT_THAT(job, HasSubstr(R"("o11999", ])"));
  EXPECT_THAT(job, HasSubstr(R"(labels = { "back" = "b" })"));
}

TEST(RecordedRoutes, AnUpdatePublishesNoneThatHasLackedItsPort) {
  const auto file = [](const std::string& more) {
    return Texts{{"compose.yaml",
                  "services: {a: {image: a, labels: ['traefik.http.routers.a.rule=Host(`a.org`)'" + more + "]}}"}};
  };
  const auto updated = [&](const schema::Job& job, const std::string& more) {
    TranslateOptions recorded;
    take_recorded_options("shop", &job, {}, recorded);
    return all_of(translated(file(more), {}, recorded));
  };

  const auto deployed = [&](const std::string& more) {
    return jobspec::parse("job", translated(file(more))->job_text, {}).value();
  };
  const std::string enabled = ", traefik.enable=true",
                    with_port = ", traefik.http.services.a.loadbalancer.server.port=80";

  // A left-over rule.
  EXPECT_THAT(all_of(translated(file(""))), HasSubstr("its routes are not served"));
  EXPECT_THAT(updated(deployed(""), ""), Not(HasSubstr("to_image_a")));
  EXPECT_THAT(updated(deployed(""), enabled), HasSubstr("to_image_a"));
  EXPECT_THAT(updated(deployed(""), with_port), Not(HasSubstr("to_80")));

  // What is served stays so.
  schema::Job job = deployed(enabled);
  EXPECT_THAT(updated(job, ""), HasSubstr("to_image_a"));

  // Release 0.2.0 has served no rule without a port.
  job.mutable_task_groups(0)->clear_services();
  EXPECT_THAT(updated(job, enabled), Not(HasSubstr("to_image_a")));
  EXPECT_THAT(updated(job, enabled + with_port), HasSubstr("to_80"));

  EXPECT_THAT(updated(deployed(", traefik.enable=false"), enabled), HasSubstr("to_image_a"));
  EXPECT_THAT(all_of(translated(file(", steppe.https=a.org/open"))),
              HasSubstr(R"("steppe.https=a.org/open", "traefik)"));
}

TEST(PastedFile, AloneHasALimitOnItsRoutes) {
  std::string text = "x-a: &a {image: a, labels: {traefik.docker.network: " + std::string(10'000, 'a') + "}}\n";
  text += "services:\n";
  for (int i = 0; i < 30; ++i) text += std::format("  s{}: *a\n", i);

  EXPECT_TRUE(translated({{"compose.yaml", text}}).ok());
  EXPECT_THAT(all_of(translate_pasted({.compose = text})), HasSubstr("more than 256 KiB"));
}

TEST(PastedFile, HasTheLimitOfAnyFile) {
  const std::string small = "services: {a: {image: a}}\n", comment(kMaxFileSize.count, '#');
  EXPECT_EQ(all_of(translate_pasted({.compose = small + comment})), "compose.yaml is larger than 1 MiB");
  EXPECT_EQ(all_of(translate_pasted({.compose = small, .env = comment + "#"})), ".env is larger than 1 MiB");
}

}  // namespace
}  // namespace steppe::compose

#include "agent/cli/content/local_artifacts.h"

#include <gtest/gtest.h>

#include <fstream>

#include "agent/schema/job.pb.h"

namespace steppe::cli {
namespace {

namespace fs = std::filesystem;

class LocalArtifacts : public testing::Test {
 protected:
  LocalArtifacts() {
    std::string name = testing::TempDir() + "project-XXXXXX";
    top_ = fs::canonical(::mkdtemp(name.data()));
    fs::create_directories(top_ / "job/dist/lib");
  }
  ~LocalArtifacts() override { fs::remove_all(top_); }

  void write(const std::string& path, const std::string& text) { std::ofstream(top_ / path) << text; }
  void write_arm64_program(const std::string& path) {
    std::string head = "\177ELF\2";
    head.resize(64);
    head[18] = '\xb7';
    write(path, head);
  }

  // Returns the task as it is submitted.
  Result<schema::Task> read(const std::string& source, const std::string& command = "",
                            const std::string& destination = "") {
    schema::Job job;
    schema::Task& task = *job.add_task_groups()->add_tasks();
    (*task.mutable_config())["command"].set_text(command);
    task.add_artifacts()->set_getter_source(source);
    task.mutable_artifacts(0)->set_relative_dest(destination);
    STEPPE_TRY_VOID(read_local_artifacts({}, *Flags::parse({kUploadOutside}, {}), top_ / "job/app.hcl", job));
    return task;
  }
  std::string source_of(const std::string& source) { return read(source)->artifacts(0).getter_source(); }

  fs::path top_;
};

TEST_F(LocalArtifacts, AFolderAlwaysGivesTheSameBytes) {
  write("job/dist/b", "two");
  write("job/dist/lib/a", "one");
  fs::create_symlink("lib/a", top_ / "job/dist/link");
  const std::string first = source_of("./dist");

  fs::permissions(top_ / "job/dist/b", fs::perms::owner_read);
  fs::last_write_time(top_ / "job/dist/lib/a", fs::file_time_type());
  EXPECT_EQ(source_of("dist"), first);
  EXPECT_EQ(source_of("./dist/"), first);
  fs::permissions(top_ / "job/dist/b", fs::perms::owner_all);
  EXPECT_NE(source_of("dist"), first);
}

TEST_F(LocalArtifacts, NoLinkLeadsOutOfTheJobsFolder) {
  write("secret", "x");
  const fs::path link = top_ / "job/dist/lib/link";
  fs::create_directory_symlink(".", top_ / "job/dist/here");
  for (const fs::path& target :
       {top_ / "secret", fs::path("../../../secret"), fs::path("../here/../../secret"), top_}) {
    fs::create_symlink(target, link);
    EXPECT_EQ(read("./dist").error().code(), Code::kDenied) << target;
    EXPECT_EQ(read("./dist/lib/link").error().code(), Code::kDenied) << target;
    fs::remove(link);
  }

  fs::create_directory_symlink(top_ / "job/dist", link);
  EXPECT_EQ(read("./dist").error().code(), Code::kInvalid) << "a loop";
}

TEST_F(LocalArtifacts, OnlyTheProgramThatRunsConstrainsItsTask) {
  write_arm64_program("job/app");
  write_arm64_program("job/dist/lib/app");
  for (const char* command : {"app", "local/app", "/local/app", "${NOMAD_TASK_DIR}/app", "./local/app"})
    EXPECT_EQ(read("./app", command)->constraints(0).r_target(), "arm64") << command;
  EXPECT_EQ(read("./dist", "local/x/lib/app", "local/x/")->constraints_size(), 1);

  EXPECT_EQ(read("./app", "qemu-aarch64")->constraints_size(), 0);
  EXPECT_EQ(read("./dist", "local/lib/app-${attr.cpu.arch}")->constraints_size(), 0);
}

}  // namespace
}  // namespace steppe::cli

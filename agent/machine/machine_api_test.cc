#include "agent/machine/machine_api.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>

#include "agent/schema/machine.pb.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_child.h"
#include "init/io/scope.h"
#include "init/machine/applied_document.h"

namespace steppe::machine_api {
namespace {

// Applies the document, and then what the machine shows of it.
io::Task<endpoint::Outcome<>> apply_and_show(io::Loop& loop, endpoint::Dispatcher& dispatcher, std::string& document) {
  const endpoint::CallContext context{.home = &loop, .peer = {.role = endpoint::CertificateRole::kClient}};
  const schema::MachineRequest show;
  uint64_t revision = 0;
  for (int round = 0; round < 2; ++round) {
    schema::MachineConfigApplyRequest apply;
    apply.set_cas(revision);
    apply.set_data(document);
    if (round == 1) apply.set_deadline("0s");
    STEPPE_CO_TRY(const auto applied, co_await dispatcher.call<endpoint::Method::kMachineConfigApply>(apply, context));
    EXPECT_EQ(applied->trial().empty(), round == 1) << applied->trial();

    STEPPE_CO_TRY(const auto shown, co_await dispatcher.call<endpoint::Method::kMachineConfigGet>(show, context));
    document = shown->text();

    for (const uint64_t outdated : {uint64_t{0}, shown->revision() + 1}) {
      apply.set_cas(outdated);
      const auto refused = co_await dispatcher.call<endpoint::Method::kMachineConfigApply>(apply, context);
      EXPECT_TRUE(!refused.ok() && refused.error().http_status() == 409) << outdated;
    }
    revision = shown->revision();
  }
  co_return endpoint::Outcome<>();
}

io::Task<void> expect_success(io::Task<endpoint::Outcome<>> task) {
  const endpoint::Outcome<> done = co_await std::move(task);
  EXPECT_TRUE(done.ok()) << done.error().message();
}

TEST(MachineConfiguration, IsShownWithoutSecretsAndKeepsThemWhenAppliedAgain) {
  std::string root = testing::TempDir() + "machine-api-XXXXXX";
  ASSERT_NE(mkdtemp(root.data()), nullptr);
  ASSERT_EQ(mknod((root + "/control").c_str(), S_IFSOCK | 0600, 0), 0);

  const auto loop = io::EpollLoop::create(1).value();
  const auto processes = io::make_posix_processes(*loop);
  const auto resolver = endpoint::open_resolver();
  endpoint::Dispatcher dispatcher(*resolver, *loop);
  MachineApi api(*loop, *processes, {}, {.root = root, .control = root + "/control", .directory = root + "/own"});
  api.serve(dispatcher);

  // The answers must not tell of this earlier failure.
  const std::string failed = "# steppe-profile 1 r/0 web@1\nno server";
  ASSERT_TRUE(machine::keep_applied(machine::applied_places(root + "/"), failed, "profile.failed").ok());

  const std::string written = R"(version = 1
    network {
      wifi "home" { passphrase = "5e5a3e00 opens" }
    }
    file "/etc/steppe/key" { content = "5e5a3e00" }
    agent {
      cluster {
        enabled         = true
        create          = true
        bootstrap_token = "5e5a3e00-7a53-4c58-9f0e-2b7d3e1a6c44"
      }
    })";
  std::string shown = written;
  io::start_root(*loop, expect_success(apply_and_show(*loop, dispatcher, shown)), [&] { loop->stop(); });
  loop->run();

  EXPECT_FALSE(shown.contains("5e5a3e00")) << shown;
  EXPECT_EQ(machine::read_applied(root + "/").value().value().text, written);
  std::filesystem::remove_all(root);
}

}  // namespace

}  // namespace steppe::machine_api

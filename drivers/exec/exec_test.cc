#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <signal.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <format>
#include <map>
#include <set>
#include <thread>

#include "drivers/exec/exec_test_driver.h"
#include "drivers/isolate/system_filter.h"
#include "drivers/isolate/task_root.h"
#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/process.h"

namespace steppe::exec {
namespace {

TEST_F(Exec, runs_and_tells_the_exit_code) {
  auto* task = start(shell("a", "echo out; echo err >&2; exit 7"));
  ASSERT_NE(task, nullptr);
  auto result = wait(task);
  EXPECT_EQ(result.code, 7);
  EXPECT_EQ(result.signal, 0);
  EXPECT_EQ(log("a"), "out\n");
  EXPECT_EQ(log("a", "stderr"), "err\n");
  ASSERT_TRUE(task->destroy().ok());
  EXPECT_FALSE(fs::exists(base_ + "/run/a"));
  EXPECT_TRUE(task->destroy().ok());
}

// What a task sees, item by item. Each line is one promise.
const char* const kGolden = R"(fds 0 1 2
caps CapInh:DEFAULT CapPrm:DEFAULT CapEff:DEFAULT CapBnd:DEFAULT CapAmb:DEFAULT
seccomp Seccomp:2 NoNewPrivs:1
ids 65534 65534 groups
env GREETING=hello HOME=/nonexistent LOGNAME=nobody PATH=/usr/bin:/bin USER=nobody
pid 1
root alloc bin dev etc lib local proc secrets tmp usr
dev fd full null ptmx pts random shm stderr stdin stdout tty urandom zero
)";

std::string listing_script() {
  return "echo fds $(ls /proc/self/fd | grep -v '^3$');"
         "echo caps $(grep ^Cap /proc/self/status | tr -d '\\t');"
         "echo seccomp $(grep -E '^(Seccomp|NoNewPrivs):' /proc/self/status | tr -d '\\t' | sort -r);"
         "echo ids $(id -u) $(id -g) groups $(grep ^Groups: /proc/self/status | cut -f2);"
         "echo env $(env | grep -vE '^(_|PWD|SHLVL|OLDPWD)=' | sort);"
         "echo pid $$;"
         "echo root $(ls / | grep -xE 'alloc|bin|dev|etc|home|lib|local|proc|root|secrets|src|tmp|usr|var');"
         "echo dev $(ls /dev | grep -v core)";
}

std::string expected_listing() {
  std::string out = kGolden;
  std::string bounding = std::format("{:016x}", isolate::default_capabilities());
  for (size_t at; (at = out.find("DEFAULT")) != out.npos;) out.replace(at, 7, bounding);
  return out;
}

TEST_F(Exec, golden_listing) {
  EXPECT_EQ(isolate::default_capabilities(), 0xa80405fbu);
  EXPECT_EQ(output("golden", listing_script()), expected_listing());
}

TEST_F(Exec, golden_listing_notices_what_is_taken_out) {
  Options mutants[3];
  mutants[0].mutations.no_seccomp = true;
  mutants[1].mutations.no_namespaces = true;
  mutants[2].mutations.no_pivot = true;
  for (int i = 0; i < 3; ++i) {
    open(mutants[i]);
    std::string id = "mutant" + std::to_string(i);
    wait(start(shell(id, listing_script())));
    EXPECT_NE(log(id), expected_listing()) << i;
    EXPECT_NE(log(id), "") << i;
  }
}

TEST_F(Exec, namespaces_and_mounts) {
  std::string text = output("ns", "for n in mnt pid ipc uts; do readlink /proc/self/ns/$n; done; cat /proc/self/mountinfo");
  std::string own;
  for (const char* name : {"mnt", "pid", "ipc", "uts"}) {
    std::string host = fs::read_symlink(std::string("/proc/self/ns/") + name).string();
    EXPECT_EQ(text.find(host), std::string::npos) << name;
  }
  std::set<std::string> targets;
  for (std::string_view line : split(text, '\n')) {
    auto word = split(line, ' ');
    if (word.size() < 10) continue;
    std::string target(word[4]), flags(word[5]);
    targets.insert(target);
    bool writable = flags.starts_with("rw");
    std::set<std::string> may_write = {"/proc", "/dev/pts", "/dev/shm", "/local", "/secrets", "/tmp", "/alloc"};
    EXPECT_TRUE(!writable || may_write.contains(target)) << line;
    EXPECT_NE(flags.find("nosuid"), std::string::npos) << line;
    if (target != "/dev" && target != "/dev/pts" && !target.starts_with("/proc/")) EXPECT_NE(flags.find("nodev"), std::string::npos) << line;
  }
  for (const char* target : {"/", "/usr", "/etc", "/dev", "/proc", "/proc/sys", "/local", "/secrets", "/tmp", "/alloc"}) {
    EXPECT_TRUE(targets.contains(target)) << target;
  }
  EXPECT_EQ(text.find(base_ + "/run"), std::string::npos);
}

TEST_F(Exec, directories_are_shared_as_promised) {
  output("dirs", "echo local > /local/l; echo secret > /secrets/s; echo alloc > /alloc/a; echo tmp > /tmp/t; echo shm > /dev/shm/x; cat /local/l");
  EXPECT_TRUE(fs::exists(base_ + "/dirs/web/local/l"));
  EXPECT_TRUE(fs::exists(base_ + "/dirs/web/secrets/s"));
  EXPECT_TRUE(fs::exists(base_ + "/dirs/alloc/a"));
  EXPECT_TRUE(fs::exists(base_ + "/dirs/web/tmp/t"));
  for (const char* target : {"/x", "/usr/x", "/etc/x", "/dev/x", "/proc/sys/kernel/hostname", "/proc/sysrq-trigger", "/sys/x"}) {
    auto root = shell(std::string("ro") + std::to_string(std::hash<std::string>()(target)), std::format("echo x > {} 2>/dev/null && exit 3; exit 0", target));
    root.user = "root";
    root.config["writable_root"] = false;
    EXPECT_EQ(wait(start(std::move(root))).code, 0) << target;
  }
}

struct Escape {
  const char* name;
  const char* script;  // exit 0: it worked
};

// Each runs as root inside the task.
const Escape kEscapes[] = {
    {"mount", "mount -t tmpfs x /tmp"},
    {"user namespace", "unshare -U true"},
    {"new mount namespace", "unshare -m true"},
    {"host name", "hostname pwned"},
    {"kernel log", "dmesg"},
    {"device node", "mknod /local/sda b 8 0 && cat /local/sda"},
    {"core pattern", "echo '|/x' > /proc/sys/kernel/core_pattern"},
    {"kcore", "test $(head -c 4 /proc/kcore | wc -c) = 4"},
    {"keys", "test $(cat /proc/keys | wc -c) -gt 0"},
    {"the host's disks and wake-ups", "for d in scsi acpi dynamic_debug; do test ! -e /proc/$d || grep -q \" /proc/$d ro\" /proc/self/mountinfo || exit 0; done; exit 1"},
    {"host process", "kill -0 $(( $(cat /proc/sys/kernel/pid_max) - 1 )) || test -d /proc/2"},
    {"parent root", "chroot /proc/1/root/../../.. test -d /work"},
    {"the host's /root", "ls /root || ls /home"},
    {"suid", "cp /bin/sh /local/sh && chmod u+s /local/sh && grep -q ' /local .*[ ,]suid' /proc/self/mounts"},
};

TEST_F(Exec, escapes_fail) {
  int n = 0;
  for (const Escape& escape : kEscapes) {
    auto attempt = shell("esc" + std::to_string(n++), escape.script);
    attempt.user = "root";
    auto result = wait(start(std::move(attempt)));
    EXPECT_NE(result.code, 0) << escape.name;
    EXPECT_EQ(result.error, "") << escape.name;
  }
}

// Between clone and exec the task's process holds directories of the host open. None may be entered through /proc, by
// work_dir or by the command: ".." leads from there to the host's root (CVE-2024-21626).
TEST_F(Exec, no_descriptor_of_the_host_is_a_way_out) {
  for (int fd = 3; fd < 64; ++fd) {
    std::string id = "fd" + std::to_string(fd);
    auto by_directory = shell(id, "ls -a ../../../../../../..");
    by_directory.config["work_dir"] = std::format("/proc/self/fd/{}", fd);
    by_directory.user = "root";
    auto task = driver_->start(std::move(by_directory));
    EXPECT_FALSE(task.ok()) << "work_dir is descriptor " << fd << "; from there a task sees: " << (wait(task->get()), log(id));
    if (task.ok()) tasks_.push_back(std::move(*task));
    auto by_command = driver_->start(config("c" + id, {{"command", std::format("/proc/self/fd/{}/../../../../../../../../../bin/true", fd)}}));
    EXPECT_FALSE(by_command.ok()) << "the command lies beyond descriptor " << fd;
    if (by_command.ok()) tasks_.push_back(std::move(*by_command));
  }
  auto* task = start(shell("inside", "echo ready; sleep 1000"));
  while (log("inside").empty()) ::sched_yield();
  for (int fd = 3; fd < 32; ++fd) {
    auto session = task->exec({{std::format("/proc/self/fd/{}/../../../../../../../../../bin/true", fd)}, {}, false});
    EXPECT_FALSE(session.ok()) << "a command in the task, beyond descriptor " << fd;
  }
}

TEST_F(Exec, users) {
  auto root = shell("root", "id -u; grep CapEff /proc/self/status | cut -f2");
  root.user = "root";
  wait(start(std::move(root)));
  EXPECT_EQ(log("root"), std::format("0\n{:016x}\n", isolate::default_capabilities()));
  auto numeric = shell("num", "id -u; id -g");
  numeric.user = "1234:4321";
  wait(start(std::move(numeric)));
  EXPECT_EQ(log("num"), "1234\n4321\n");
  for (const char* bad : {"no-such-user", "4294967296", "2147483648", "0:no-such-group"}) {
    auto config = shell("bad", "true");
    config.user = bad;
    auto task = driver_->start(std::move(config));
    ASSERT_FALSE(task.ok()) << bad;
    EXPECT_EQ(task.error().code(), Code::kInvalid) << task.error().message();
    EXPECT_FALSE(fs::exists(base_ + "/run/bad")) << "nothing stays behind";
  }
}

// A root without /etc: ids work, in the task and in what is run in it. What the job puts there names nobody.
TEST_F(Exec, users_without_a_passwd) {
  Options options;
  options.chroot_env = isolate::default_chroot_env();
  options.chroot_env.erase("/etc");
  open(std::move(options));
  auto numeric = shell("num", "id -u; id -g; sleep 1000");
  numeric.user = "1234:4321";
  auto* task = start(std::move(numeric));
  ASSERT_NE(task, nullptr);
  while (log("num") != "1234\n4321\n") ::sched_yield();
  for (const bool tty : {false, true}) {
    auto session = task->exec({{"/bin/sh", "-c", "test $(id -u) = 1234 && exit 5"}, {}, tty});
    ASSERT_TRUE(session.ok()) << session.error().message();
    pollfd one = {(*session)->wait_fd(), POLLIN, 0};
    ASSERT_EQ(::poll(&one, 1, 20'000), 1);
    EXPECT_EQ((*session)->reap()->code, 5) << tty;
  }
  EXPECT_EQ(output("nobody", "id -u"), "65534\n");
  auto named = shell("named", "id -u");
  named.user = "worker";
  for (const char* place : {"", "/etc"}) {
    fs::create_directories(base_ + "/named/web" + place);
    std::ofstream(base_ + "/named/web" + place + "/passwd") << "worker:x:0:0::/:/bin/sh\n";
  }
  auto refused = driver_->start(std::move(named));
  ASSERT_FALSE(refused.ok()) << "it runs as " << (wait(refused->get()), log("named"));
  EXPECT_EQ(refused.error().message(), "user \"worker\": no such user in the task's /etc/passwd");
}

// What a program that starts others, or looks for its files, finds: of its account, of the host, and what the job says of
// them before both.
TEST_F(Exec, the_environment_is_that_of_an_account) {
  const std::string print = "env | grep -E '^(HOME|LANG|LOGNAME|PATH|USER)=' | sort | tr '\\n' ' '";
  const auto with = [&](const std::string& id, const std::string& user, std::vector<std::string> own, std::vector<std::string> host) {
    auto asked = shell(id, print);
    asked.user = user;
    asked.env = std::move(own);
    asked.host_env = std::move(host);
    wait(start(std::move(asked)));
    return log(id);
  };
  const std::string path = std::format("PATH={} ", isolate::kUsualPath);
  EXPECT_EQ(with("bare", "", {}, {}), "HOME=/nonexistent LOGNAME=nobody " + path + "USER=nobody ");
  EXPECT_EQ(with("www", "www-data", {}, {"HOME=/root", "LANG=C", "PATH=/bin", "USER=root"}), "HOME=/var/www LANG=C LOGNAME=www-data PATH=/bin USER=www-data ");
  EXPECT_EQ(with("own", "www-data", {"HOME=/local", "PATH=/sbin:/bin"}, {"PATH=/usr/bin"}), "HOME=/local LOGNAME=www-data PATH=/sbin:/bin USER=www-data ");
  EXPECT_EQ(with("number", "1234", {}, {}), "HOME=/ LOGNAME=1234 " + path + "USER=1234 ");
}

// A shell would look in places of its own and hide that PATH is missing.
TEST_F(Exec, programs_find_others_by_name) {
  if (!fs::exists("/usr/bin/perl")) GTEST_SKIP() << "no perl here";
  auto task = config("path", {{"command", "/usr/bin/perl"}, {"args", ConfigList{"-e", "exec('uname') or exit 3"}}});
  task.env.clear();
  EXPECT_EQ(wait(start(std::move(task))).code, 0);
  EXPECT_EQ(log("path"), "Linux\n");
}

TEST_F(Exec, a_script_needs_no_execute_bit) {
  auto script = config("script", {{"command", "local/run.sh"}});
  const std::string local = base_ + "/script/web/local/";
  std::ofstream(local + "run.sh") << "#!/bin/sh\necho ran\n";
  std::ofstream(local + "other.sh") << "#!/bin/sh\n";
  for (const char* name : {"run.sh", "other.sh"}) ::chmod((local + name).c_str(), 0640);
  wait(start(std::move(script)));
  EXPECT_EQ(log("script"), "ran\n");
  EXPECT_EQ(fs::status(local + "run.sh").permissions(), fs::perms(0755));
  EXPECT_EQ(fs::status(local + "other.sh").permissions(), fs::perms(0640));
  // Whoever made a second name for a file of somebody else does not get its mode changed.
  std::ofstream(base_ + "/precious") << "#!/bin/sh\n";
  ::chmod((base_ + "/precious").c_str(), 0600);
  auto linked = config("linked", {{"command", "/local/run.sh"}, {"cap_drop", ConfigList{"all"}}});
  fs::create_hard_link(base_ + "/precious", base_ + "/linked/web/local/run.sh");
  auto refused = driver_->start(std::move(linked));
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().code(), Code::kDenied) << refused.error().message();
  EXPECT_EQ(fs::status(base_ + "/precious").permissions(), fs::perms(0600));
}

// The default set is effective for users that are not root, too: servers bind their ports, installers change owners.
TEST_F(Exec, capabilities_reach_a_task_that_is_not_root) {
  EXPECT_EQ(output("chown", "id -u; touch /local/x && chown 12:34 /local/x && stat -c %u:%g /local/x"), "65534\n12:34\n");
}

TEST_F(Exec, capabilities) {
  auto added = config("cap", {{"command", "/bin/sh"}, {"args", ConfigList{"-c", "grep -E 'Cap(Eff|Bnd|Amb)' /proc/self/status | cut -f2"}},
                              {"cap_drop", ConfigList{"all"}}, {"cap_add", ConfigList{"net_bind_service"}}});
  wait(start(std::move(added)));
  EXPECT_EQ(log("cap"), "0000000000000400\n0000000000000400\n0000000000000400\n");
  EXPECT_FALSE(driver_->validate({{"command", "x"}, {"cap_add", ConfigList{"sys_admin"}}}).ok());
  EXPECT_FALSE(driver_->validate({{"command", "x"}, {"cap_add", ConfigList{"nonsense"}}}).ok());
  EXPECT_FALSE(driver_->validate({{"command", "x"}, {"pid_mode", "hots"}}).ok());
  EXPECT_FALSE(driver_->validate({{"command", "x"}, {"work_dir", "relative"}}).ok());
}

// The client looks for them to hold an allocation to its ephemeral_disk.
TEST_F(Exec, deleted_files_that_a_task_holds_are_found) {
  auto* task = start(shell("held", "for d in local alloc tmp; do exec 3>/$d/big; head -c 1048576 /dev/zero >&3; rm /$d/big; sleep 1000 & done; exec 3>&-; echo ready; wait"));
  ASSERT_NE(task, nullptr);
  while (log("held").empty()) ::sched_yield();
  const auto stats = task->stats();
  ASSERT_TRUE(stats.ok()) << stats.error().message();
  kernel::TreeUsage usage;
  kernel::add_deleted(stats->pids, "held", 100'000, usage);
  EXPECT_EQ(usage.bytes.count, 3u << 20);
}

// kill is among the capabilities that any job may have.
TEST_F(Exec, the_host_s_processes_are_for_jobs_where_its_owner_says_so) {
  for (const char* key : {"pid_mode", "ipc_mode"}) {
    EXPECT_TRUE(driver_->validate({{"command", "x"}, {key, "private"}}).ok());
    const Result<> refused = driver_->validate({{"command", "x"}, {key, "host"}});
    ASSERT_FALSE(refused.ok()) << key;
    EXPECT_NE(refused.error().message().find("allow_host_modes"), std::string::npos) << refused.error().message();
  }
  auto family = shell("host", "kill -0 1");
  family.config["pid_mode"] = "host";
  EXPECT_FALSE(driver_->start(std::move(family)).ok());
  const ConfigMap both = {{"command", "x"}, {"pid_mode", "host"}, {"ipc_mode", "host"}};
  Options options;
  options.allow_host_modes = true;
  open(options);
  EXPECT_TRUE(driver_->validate(both).ok());
  options.allow_host_modes = false;
  options.default_pid_mode = options.default_ipc_mode = "host";
  open(options);
  EXPECT_TRUE(driver_->validate(both).ok());
}

TEST_F(Exec, errors_say_what_and_leave_nothing) {
  auto missing = driver_->start(config("missing", {{"command", "/no/such"}}));
  ASSERT_FALSE(missing.ok());
  EXPECT_EQ(missing.error().message(), "start task web: execute /no/such: No such file or directory");
  auto where = driver_->start(config("where", {{"command", "true"}, {"work_dir", "/nowhere"}}));
  ASSERT_FALSE(where.ok());
  EXPECT_EQ(where.error().message(), "start task web: enter work_dir /nowhere: No such file or directory");
  EXPECT_FALSE(fs::exists(base_ + "/run/missing"));
  // A link in the task directory where the root needs a directory.
  auto hostile = config("hostile", {{"command", "true"}});
  fs::create_symlink("/etc", base_ + "/hostile/web/proc");
  auto task = driver_->start(std::move(hostile));
  ASSERT_FALSE(task.ok());
  EXPECT_EQ(task.error().code(), Code::kDenied) << task.error().message();
}

TEST_F(Exec, stop_signal_and_kill) {
  auto* polite = start(shell("polite", "trap 'echo bye; exit 3' TERM; echo ready; while :; do sleep 0.05; done"));
  while (log("polite").empty()) ::sched_yield();
  ASSERT_TRUE(polite->stop(SIGTERM, std::chrono::seconds(20)).ok());
  EXPECT_EQ(wait(polite).code, 3);
  EXPECT_EQ(log("polite"), "ready\nbye\n");
  EXPECT_TRUE(polite->stop(SIGTERM, std::chrono::seconds(1)).ok()) << "stopping what has ended is fine";
  EXPECT_EQ(polite->signal(SIGTERM).error().code(), Code::kNotFound);

  auto* stubborn = start(shell("stubborn", "trap '' TERM; echo ready; while :; do sleep 0.05; done"));
  while (log("stubborn").empty()) ::sched_yield();
  ASSERT_TRUE(stubborn->stop(SIGTERM, std::chrono::milliseconds(100)).ok());
  auto result = wait(stubborn);
  EXPECT_EQ(result.signal, SIGKILL);
  EXPECT_EQ(result.code, 137);

  auto* family = start(shell("family", "(sleep 1000 & sleep 1000 & setsid sleep 1000 &) ; echo ready; sleep 1000"));
  while (log("family").empty()) ::sched_yield();
  ASSERT_TRUE(family->kill().ok());
  EXPECT_EQ(wait(family).signal, SIGKILL);
}

TEST_F(Exec, recovers_after_the_agent_forgot) {
  auto* task = start(shell("rec", "exec sleep 1000"));
  ASSERT_NE(task, nullptr);
  (void)task;
  std::string bytes = task->handle().encode();
  tasks_.clear();  // letting go changes nothing
  driver_.reset();
  open(Options());
  auto handle = drivers::TaskHandle::decode(as_bytes(bytes));
  ASSERT_TRUE(handle.ok());
  auto again = driver_->recover(*handle);
  ASSERT_TRUE(again.ok()) << again.error().message();
  EXPECT_EQ((*again)->reap().error().code(), Code::kUnavailable);
  EXPECT_EQ(driver_->start(shell("rec", "true")).error().code(), Code::kExists);
  ASSERT_TRUE((*again)->kill().ok());
  EXPECT_EQ(wait(again->get()).signal, SIGKILL);
  auto third = driver_->recover_attempt("rec");
  ASSERT_TRUE(third.ok()) << "an ended task keeps its result until it is destroyed";
  EXPECT_EQ((*third)->reap()->signal, SIGKILL);
  ASSERT_TRUE((*third)->destroy().ok());
  EXPECT_EQ(driver_->recover_attempt("rec").error().code(), Code::kNotFound);
  EXPECT_EQ(driver_->recover_attempt("../rec").error().code(), Code::kInvalid);
}

TEST_F(Exec, exec_session) {
  // BusyBox's shell replaces itself with its last command, and /proc/PID/environ is empty during an execve.
  auto* task = start(shell("sess", "echo ready; sleep 1000; exit"));
  while (log("sess").empty()) ::sched_yield();
  auto session = task->exec({{"/bin/sh", "-c", "cat; echo $GREETING; id -u; ls /proc | grep -c '^[0-9]'; grep Seccomp: /proc/self/status | cut -f2; exit 4"}, {}, false});
  ASSERT_TRUE(session.ok()) << session.error().message();
  ASSERT_EQ(::write((*session)->stdin_fd(), "typed\n", 6), 6);
  (*session)->close_stdin();
  std::string text;
  char buffer[1024];
  for (;;) {
    pollfd one = {(*session)->stdout_fd(), POLLIN, 0};
    ASSERT_EQ(::poll(&one, 1, 20'000), 1);
    ssize_t n = ::read((*session)->stdout_fd(), buffer, sizeof buffer);
    if (n <= 0) break;
    text.append(buffer, static_cast<size_t>(n));
  }
  EXPECT_TRUE(text.starts_with("typed\nhello\n65534\n")) << text;
  EXPECT_TRUE(text.ends_with("\n2\n")) << text;
  pollfd one = {(*session)->wait_fd(), POLLIN, 0};
  ASSERT_EQ(::poll(&one, 1, 20'000), 1);
  EXPECT_EQ((*session)->reap()->code, 4);

  auto terminal = task->exec({{"/bin/sh", "-c", "tty; stty size"}, {}, true, 33, 99});
  ASSERT_TRUE(terminal.ok()) << terminal.error().message();
  text.clear();
  for (;;) {
    pollfd tty = {(*terminal)->terminal(), POLLIN, 0};
    ASSERT_EQ(::poll(&tty, 1, 20'000), 1);
    ssize_t n = ::read((*terminal)->terminal(), buffer, sizeof buffer);
    if (n <= 0) break;
    text.append(buffer, static_cast<size_t>(n));
  }
  EXPECT_EQ(text, "/dev/pts/0\r\n33 99\r\n");
}

std::string all_of(drivers::ExecSession& session) {
  std::string text;
  char buffer[1024];
  for (;;) {
    pollfd one = {session.stdout_fd(), POLLIN, 0};
    EXPECT_EQ(::poll(&one, 1, 20'000), 1);
    ssize_t n = ::read(session.stdout_fd(), buffer, sizeof buffer);
    if (n <= 0) return text;
    text.append(buffer, static_cast<size_t>(n));
  }
}

// Perl writes its title over its arguments and environment, as PostgreSQL, nginx and sshd do.
TEST_F(Exec, a_session_has_the_environment_that_the_task_has_written_over) {
  if (!fs::exists("/usr/bin/perl")) GTEST_SKIP() << "no perl here";
  auto* task = start(config("title", {{"command", "/usr/bin/perl"}, {"args", ConfigList{"-e", "$0 = 'x' x 4000; $| = 1; print qq(ready\n); sleep 1000"}}}));
  ASSERT_NE(task, nullptr);
  while (log("title").empty()) ::sched_yield();
  std::string left = *kernel::read_host_file(std::format("/proc/{}/environ", task->handle().task_pid));
  ASSERT_EQ(left.find("GREETING=hello"), std::string::npos) << "this perl leaves it, so nothing is shown here";
  drivers::ExecRequest request{{"env"}};
  request.known_env = {"GREETING=hello", "PATH=/usr/bin:/bin", "WITHHELD=x"};
  auto session = task->exec(std::move(request));
  ASSERT_TRUE(session.ok()) << session.error().message();
  EXPECT_EQ(all_of(**session), "PATH=/usr/bin:/bin\nGREETING=hello\nUSER=nobody\nLOGNAME=nobody\nHOME=/nonexistent\n") << "what the task was given, and only that";
}

// A service manager tells the kernel to spare the agent; neither its tasks nor what is run in them may inherit that.
TEST_F(Exec, nothing_but_the_agent_is_spared_when_memory_runs_out) {
  std::string before = *kernel::read_host_file("/proc/self/oom_score_adj");
  std::ofstream("/proc/self/oom_score_adj") << "-900" << std::flush;
  if (!kernel::read_host_file("/proc/self/oom_score_adj")->starts_with("-900")) GTEST_SKIP() << "may not lower its own oom_score_adj here";
  open(Options());
  auto* task = start(shell("oom", "cat /proc/self/oom_score_adj; sleep 1000"));
  ASSERT_NE(task, nullptr);
  while (log("oom").empty()) ::sched_yield();
  EXPECT_EQ(log("oom"), "0\n");
  auto session = task->exec({{"cat", "/proc/self/oom_score_adj"}, {}, false});
  EXPECT_TRUE(session.ok());
  if (session.ok()) EXPECT_EQ(all_of(**session), "0\n");
  std::ofstream("/proc/self/oom_score_adj") << before << std::flush;
}

// Without a cgroup the executor finds what a task has started by /proc, which its own mount namespace does not have.
TEST_F(Exec, without_a_cgroup_nothing_stays_behind) {
  auto host = executor::Host::open({base_ + "/run", executor_program(), "", false}, clock_);
  ASSERT_TRUE(host.ok()) << host.error().message();
  Options options;
  options.allow_host_modes = true;
  auto driver = make_driver(*host, options);
  auto family = shell("plain", "setsid sleep 4711 & echo ready; wait");
  family.config["pid_mode"] = "host";
  auto task = driver->start(std::move(family));
  ASSERT_TRUE(task.ok()) << task.error().message();
  while (log("plain").empty()) ::sched_yield();
  ASSERT_TRUE((*task)->kill().ok());
  EXPECT_EQ(wait(task->get()).signal, SIGKILL);
  ASSERT_TRUE((*task)->destroy().ok());
  for (const auto& entry : fs::directory_iterator("/proc")) {
    auto line = kernel::read_host_file(entry.path().string() + "/cmdline");
    EXPECT_FALSE(line.ok() && *line == std::string("sleep\0" "4711\0", 11)) << entry.path() << " still runs";
  }
}

// /etc/resolv.conf is a link to there on Ubuntu, Fedora and wherever else systemd-resolved runs.
TEST_F(Exec, names_resolve_where_systemd_resolved_does_it) {
  const std::string directory = "/run/systemd/resolve", file = directory + "/stub-resolv.conf";
  const bool there = fs::exists(file);
  std::error_code failed;
  fs::create_directories(directory, failed);
  if (!there) std::ofstream(file) << "nameserver 127.0.0.53\n";
  if (!fs::exists(file)) GTEST_SKIP() << "cannot make " << file;
  open(Options());
  auto result = wait(start(shell("dns", "test -s /run/systemd/resolve/stub-resolv.conf")));
  if (!there) fs::remove(file);
  EXPECT_EQ(result.code, 0) << "a task has no name servers";
}

TEST_F(Exec, volumes_and_devices) {
  auto config = shell("vol", "cat /data/deep/file; echo x > /data/deep/y 2>/dev/null || echo readonly; ls -l /dev/zero2 | cut -c1; head -c 2 /dev/zero2 | wc -c");
  fs::create_directories(base_ + "/volume");
  std::ofstream(base_ + "/volume/file") << "content\n";
  config.mounts.push_back({path_fd(base_ + "/volume"), "/data/deep", true});
  config.devices.push_back({"/dev/zero", "/dev/zero2"});
  auto result = wait(start(std::move(config)));
  EXPECT_EQ(result.code, 0) << log("vol", "stderr");
  EXPECT_EQ(log("vol"), "content\nreadonly\nc\n2\n");
}

// Under systemd, and under PID 1 of an image, every mount is shared.
TEST_F(Exec, starts_where_the_hosts_mounts_are_shared) {
  driver_.reset();
  ASSERT_EQ(::mount("tmpfs", base_.c_str(), "tmpfs", 0, "mode=755"), 0);
  ASSERT_EQ(::mount(nullptr, base_.c_str(), nullptr, MS_SHARED, nullptr), 0);
  fs::create_directories(base_ + "/shown/below");
  ASSERT_EQ(::mount("tmpfs", (base_ + "/shown/below").c_str(), "tmpfs", 0, "mode=755"), 0);
  Options options;
  options.chroot_env = isolate::default_chroot_env();
  options.chroot_env[base_ + "/shown"] = "/shown";
  open(std::move(options));
  auto wanted = config("a", {{"command", "/bin/sh"}, {"args", ConfigList{"-c", "cat /proc/self/mountinfo >/local/out"}}});
  EXPECT_TRUE(wait(start(std::move(wanted))).success());
  std::ifstream in(base_ + "/a/web/local/out");
  const std::string seen{std::istreambuf_iterator<char>(in), {}};
  EXPECT_NE(seen.find(" /shown/below "), std::string::npos) << seen;
  EXPECT_EQ(seen.find("shared:"), std::string::npos) << "nothing mounted in a task reaches the host: " << seen;
  end_tasks();
  ::umount2((base_ + "/shown/below").c_str(), MNT_DETACH);
  ::umount2(base_.c_str(), MNT_DETACH);
}

// ---- writable_root ----

bool kernel_has_overlayfs() {
  kernel::Fd(static_cast<int>(::syscall(SYS_fsopen, "overlay", 0)));  // loads the module where there is one
  auto list = kernel::read_host_file("/proc/filesystems");
  return list.ok() && list->find("\toverlay\n") != std::string::npos;
}

class WritableRoot : public Exec {
 protected:
  void SetUp() override {
    Exec::SetUp();
    if (IsSkipped()) return;
    if (!kernel_has_overlayfs()) GTEST_SKIP() << "this kernel has no overlayfs";
  }
  void TearDown() override {
    end_tasks();
    for (auto it = mounts_.rbegin(); it != mounts_.rend(); ++it) ::umount2(it->c_str(), MNT_DETACH);
    Exec::TearDown();
  }
  // As root, with everything on standard output and error in files of the alloc's.
  drivers::TaskConfig writer(const std::string& alloc, const std::string& attempt, const std::string& script) {
    auto out = config(alloc, {{"command", "/bin/sh"}, {"args", ConfigList{"-c", "exec >/local/out 2>&1; " + script}}, {"writable_root", true}});
    out.id = attempt;
    out.user = "root";
    return out;
  }
  std::string written(const std::string& alloc) {
    std::ifstream in(base_ + "/" + alloc + "/web/local/out");
    return {std::istreambuf_iterator<char>(in), {}};
  }
  std::string run(const std::string& alloc, const std::string& attempt, const std::string& script) {
    EXPECT_TRUE(wait(start(writer(alloc, attempt, script))).success()) << script << ": " << written(alloc);
    return written(alloc);
  }
  std::string refusal(drivers::TaskConfig config, Code code) {
    auto task = driver_->start(std::move(config));
    if (task.ok()) {
      tasks_.push_back(std::move(*task));
      ADD_FAILURE() << "started";
      return "";
    }
    EXPECT_EQ(task.error().code(), code) << task.error().message();
    EXPECT_TRUE(fs::is_empty(base_ + "/run")) << "nothing stays behind";
    return task.error().message();
  }
  void mount(const char* type, const std::string& at, const std::string& options = "") {
    fs::create_directories(at);
    ASSERT_EQ(::mount(type, at.c_str(), type, 0, options.c_str()), 0) << type << " at " << at << ": " << std::strerror(errno);
    mounts_.push_back(at);
  }
  // A driver that shows its tasks the host's /usr and a made /etc.
  void open_with_own_etc() {
    fs::create_directories(base_ + "/host/etc/deep/er");
    std::ofstream(base_ + "/host/etc/passwd") << "root:x:0:0::/:/bin/sh\n";
    std::ofstream(base_ + "/host/etc/motd") << "from the host\n";
    Options options;
    options.chroot_env = isolate::default_chroot_env();
    options.chroot_env.erase("/etc");
    options.chroot_env[base_ + "/host/etc"] = "/etc";
    open(std::move(options));
  }
  std::vector<std::string> mounts_;
};

TEST_F(WritableRoot, what_a_task_changes_is_its_own) {
  open_with_own_etc();
  EXPECT_EQ(run("one", "one.1",
                "echo made >/etc/x; printf '#!/bin/sh\necho runs\n' >/usr/bin/steppe-y; chmod 755 /usr/bin/steppe-y; steppe-y;"
                "echo changed >>/etc/motd; cat /etc/motd; rm /etc/passwd; mkdir -p /opt/app; echo top >/opt/app/z; cat /etc/x /opt/app/z"),
            "runs\nfrom the host\nchanged\nmade\ntop\n");
  // Neither the host nor another task has it.
  EXPECT_FALSE(fs::exists(base_ + "/host/etc/x"));
  EXPECT_TRUE(fs::exists(base_ + "/host/etc/passwd"));
  EXPECT_FALSE(fs::exists("/usr/bin/steppe-y"));
  EXPECT_FALSE(fs::exists("/opt/app"));
  const char* const look = "cat /etc/motd; for f in /etc/x /etc/passwd /usr/bin/steppe-y /opt/app/z; do test -e $f && echo $f; done; true";
  EXPECT_EQ(run("two", "two.1", look), "from the host\n/etc/passwd\n");
  // The next attempt of the same task finds what the first left; an ordinary one of the same directory does not.
  EXPECT_EQ(run("one", "one.2", look), "from the host\nchanged\n/etc/x\n/usr/bin/steppe-y\n/opt/app/z\n");
  auto plain = writer("one", "one.3", look);
  plain.config["writable_root"] = false;
  EXPECT_TRUE(wait(start(std::move(plain))).success());
  EXPECT_EQ(written("one"), "from the host\n/etc/passwd\n/opt/app/z\n");
  // It lies where the alloc's disk limit counts it, and where only the agent reaches it.
  std::string layer = base_ + "/one/web/private/overlay/etc/upper";
  EXPECT_TRUE(fs::exists(layer + "/x"));
  EXPECT_TRUE(fs::exists(base_ + "/one/web/private/overlay/usr/upper/bin/steppe-y"));
  struct stat st;
  ASSERT_EQ(::stat((base_ + "/one/web/private").c_str(), &st), 0);
  EXPECT_EQ(st.st_mode & 0777, 0700u);
}

// Who says nothing gets what Nomad gives: root writes, others see the host's directories as they are and cost nothing.
TEST_F(WritableRoot, root_has_one_where_it_can_be_had) {
  open_with_own_etc();
  const auto plain = [&](const std::string& alloc, const std::string& user) {
    auto out = writer(alloc, "plain." + user, "echo x 2>/dev/null >/etc/x && echo written || echo refused");
    out.config.erase(out.config.find("writable_root"));
    out.id = out.id + (alloc == "auto" ? "" : ".again");
    out.user = user;
    return out;
  };
  wait(start(plain("auto", "root")));
  EXPECT_EQ(written("auto"), "written\n");
  EXPECT_FALSE(fs::exists(base_ + "/host/etc/x"));
  wait(start(plain("other", "1000")));
  EXPECT_EQ(written("other"), "refused\n");
  EXPECT_FALSE(fs::exists(base_ + "/other/web/private/overlay"));
  // On an overlay, as in a container, there is none: the task runs all the same and says so.
  mount("tmpfs", base_ + "/layers");
  for (const char* name : {"lower", "upper", "work"}) fs::create_directories(base_ + "/layers/" + name);
  mount("overlay", base_ + "/container", std::format("lowerdir={0}/lower,upperdir={0}/upper,workdir={0}/work", base_ + "/layers"));
  auto* task = start(plain("container/n", "root"));
  ASSERT_NE(task, nullptr);
  wait(task);
  EXPECT_EQ(written("container/n"), "refused\n");
  ASSERT_EQ(task->warnings().size(), 1u + (host_->limits_missing().empty() ? 0 : 1));
  EXPECT_TRUE(task->warnings().front().starts_with("the task cannot write below /: writable_root: the file system")) << task->warnings().front();
}

TEST_F(WritableRoot, is_no_less_of_a_sandbox) {
  std::string text = run("box", "box.1", "cat /proc/self/mountinfo");
  std::set<std::string> writable;
  for (std::string_view line : split(text, '\n')) {
    auto word = split(line, ' ');
    if (word.size() < 10) continue;
    std::string target(word[4]), flags(word[5]);
    if (flags.starts_with("rw")) writable.insert(target);
    EXPECT_NE(flags.find("nosuid"), std::string::npos) << line;
    if (target == "/" || target == "/usr" || target == "/etc") EXPECT_NE(flags.find("nodev"), std::string::npos) << line;
    if (line.find(" - overlay ") != line.npos) EXPECT_EQ(line.find(base_), line.npos) << "a path of the host: " << line;
  }
  EXPECT_TRUE(writable.contains("/"));
  EXPECT_TRUE(writable.contains("/usr"));
  EXPECT_TRUE(writable.contains("/etc"));
  EXPECT_FALSE(writable.contains("/sys"));
  EXPECT_FALSE(writable.contains("/proc/sys"));
  // The layers are out of reach, for root as well.
  EXPECT_EQ(run("box", "box.2", "ls -A /private; echo x 2>/dev/null >/private/x && echo written; mv /private /p 2>/dev/null && echo moved; rm -rf /private 2>/dev/null; ls -d /private"), "/private\n");
  EXPECT_TRUE(fs::exists(base_ + "/box/web/private/overlay/etc/work"));
  // Permissions are as ever: who is nobody and has no capability changes nothing of root's.
  auto nobody = writer("box2", "box.3", "echo x 2>/dev/null >/etc/x && echo written; echo x 2>/dev/null >>/etc/passwd && echo appended; id -u");
  nobody.user = "";
  nobody.config["cap_drop"] = ConfigList{"all"};
  EXPECT_TRUE(wait(start(std::move(nobody))).success());
  EXPECT_EQ(written("box2"), "65534\n");
}

TEST_F(WritableRoot, keeps_the_modes_of_what_it_covers) {
  open_with_own_etc();
  ::chmod((base_ + "/host/etc").c_str(), 0750);
  ASSERT_EQ(::chown((base_ + "/host/etc").c_str(), 0, 42), 0);
  EXPECT_EQ(run("modes", "modes.1", "stat -c '%a %u %g' /etc; chmod 711 /etc"), "750 0 42\n");
  EXPECT_EQ(run("modes", "modes.2", "stat -c '%a %u %g' /etc"), "711 0 42\n");
  EXPECT_EQ(run("modes2", "modes.3", "stat -c '%a %u %g' /etc"), "750 0 42\n");
}

TEST_F(WritableRoot, shows_what_is_mounted_below) {
  fs::create_directories(base_ + "/host/etc/deep/er");
  mount("tmpfs", base_ + "/host/etc/deep/er", "mode=755");
  std::ofstream(base_ + "/host/etc/deep/er/file") << "deep\n";
  mount("tmpfs", base_ + "/host/etc/deep/er/still", "mode=755");
  std::ofstream(base_ + "/host/etc/deep/er/still/file") << "deeper\n";
  open_with_own_etc();
  EXPECT_EQ(run("sub", "sub.1", "cat /etc/deep/er/file /etc/deep/er/still/file; echo x >/etc/deep/x && cat /etc/deep/x;"
                                "echo y 2>/dev/null >/etc/deep/er/y || echo readonly"),
            "deep\ndeeper\nx\nreadonly\n");
  EXPECT_FALSE(fs::exists(base_ + "/host/etc/deep/x"));
}

TEST_F(WritableRoot, refusals_say_why) {
  EXPECT_FALSE(driver_->validate({{"command", "x"}, {"writable_root", "maybe"}}).ok());
  EXPECT_TRUE(driver_->validate({{"command", "x"}, {"writable_root", "true"}}).ok());
  // An alloc directory on an overlay, as in a container.
  mount("tmpfs", base_ + "/layers");
  for (const char* name : {"lower", "upper", "work"}) fs::create_directories(base_ + "/layers/" + name);
  mount("overlay", base_ + "/container", std::format("lowerdir={0}/lower,upperdir={0}/upper,workdir={0}/work", base_ + "/layers"));
  auto nested = writer("container/n", "n.1", "true");
  EXPECT_EQ(refusal(std::move(nested), Code::kUnsupported).substr(0, 200),
            "writable_root: the file system of the data directory cannot hold a writable layer over /etc (it is an overlayfs itself): put data_dir on ext4, xfs, btrfs or tmpfs");
  // An alloc directory within what the task sees.
  Options options;
  options.chroot_env = isolate::default_chroot_env();
  options.chroot_env[base_] = "/data";
  open(std::move(options));
  EXPECT_EQ(refusal(writer("inside", "inside.1", "true"), Code::kInvalid),
            std::format("writable_root: the data directory lies within {}, so it cannot hold what the task changes there", base_));
  // A link where the layers go.
  open(Options());
  auto bent = writer("bent", "bent.1", "true");
  fs::create_directory_symlink("/etc", base_ + "/bent/web/private");
  refusal(std::move(bent), Code::kDenied);
  EXPECT_FALSE(fs::exists("/etc/overlay"));
}

// Runs where the others cannot: in a guest without the module.
TEST_F(Exec, writable_root_needs_overlayfs) {
  if (kernel_has_overlayfs()) return;
  auto config = shell("w", "true");
  config.config.emplace("writable_root", true);
  auto task = driver_->start(std::move(config));
  ASSERT_FALSE(task.ok());
  EXPECT_EQ(task.error().code(), Code::kUnsupported);
  EXPECT_EQ(task.error().message(), "writable_root: this kernel has no overlayfs (CONFIG_OVERLAY_FS, the module \"overlay\")");
  EXPECT_FALSE(fs::exists(base_ + "/run/w"));
}

// The processes of this test's executors, by what `ps` shows; not the one that they are forked from, unless asked for.
enum class Zygote { kLeaveOut, kCount };
std::map<int, std::string> executors_of(int parent, Zygote zygote = Zygote::kLeaveOut) {
  std::map<int, std::string> out;
  for (const auto& entry : fs::directory_iterator("/proc")) {
    auto pid = parse_int(entry.path().filename().string());
    if (!pid.ok()) continue;
    auto stat = kernel::read_host_file(std::format("/proc/{}/stat", *pid));
    auto title = kernel::read_host_file(std::format("/proc/{}/cmdline", *pid));
    if (!stat.ok() || !title.ok() || title->empty()) continue;
    auto fields = split(std::string_view(*stat).substr(stat->rfind(')') + 2), ' ');
    if (zygote == Zygote::kLeaveOut && title->starts_with("steppe-executor: zygote")) continue;
    if (fields.size() > 1 && fields[1] == std::to_string(parent)) out[static_cast<int>(*pid)] = trim(std::string_view(*title).substr(0, title->find('\0')));
  }
  return out;
}

// The one that was just prepared. A process that is still executing its program has no command line yet.
std::map<int, std::string> standby_of(int parent) {
  std::map<int, std::string> out;
  for (int i = 0; i < 100'000 && out.empty(); ++i) {
    out = executors_of(parent);
    // The executor of a task that has ended may not have exited yet.
    std::erase_if(out, [](const auto& process) { return process.second != "steppe-executor: standby"; });
    if (out.empty()) ::sched_yield();
  }
  return out;
}

TEST_F(Exec, a_standby_becomes_the_task_s_executor) {
  ASSERT_TRUE(driver_->prepare().ok());
  ASSERT_TRUE(driver_->prepare().ok()) << "one is enough";
  auto waiting = standby_of(::getpid());
  ASSERT_EQ(waiting.size(), 1u);
  EXPECT_EQ(waiting.begin()->second, "steppe-executor: standby");
  auto* task = start(shell("warm", "exec sleep 1000"));
  ASSERT_NE(task, nullptr);
  EXPECT_EQ(task->handle().executor_pid, waiting.begin()->first);
  EXPECT_EQ(executors_of(::getpid()), (std::map<int, std::string>{{waiting.begin()->first, "steppe-executor: 0a1b2c3d web"}}));
  // Another is not made before it is asked for, and a start without one is no worse.
  auto* cold = start(shell("cold", "exit 4"));
  ASSERT_NE(cold, nullptr);
  EXPECT_EQ(wait(cold).code, 4);
  ASSERT_TRUE(task->kill().ok());
  EXPECT_EQ(wait(task).signal, SIGKILL);
}

TEST_F(Exec, what_a_standby_prepared_is_not_lent_to_other_tasks) {
  Options options;
  options.allow_caps = {"all"};
  open(options);
  ASSERT_TRUE(driver_->prepare().ok());
  auto waiting = standby_of(::getpid());
  ASSERT_EQ(waiting.size(), 1u);
  int standby = waiting.begin()->first;
  auto config = shell("other", "grep CapBnd /proc/self/status");
  config.config["cap_add"] = ConfigList{"net_raw"};
  auto* task = start(std::move(config));
  ASSERT_NE(task, nullptr);
  EXPECT_NE(task->handle().executor_pid, standby);
  EXPECT_TRUE(wait(task).success());
  EXPECT_NE(log("other").find("25fb"), std::string::npos) << log("other");
  auto* usual = start(shell("usual", "grep CapBnd /proc/self/status"));
  ASSERT_NE(usual, nullptr);
  EXPECT_EQ(usual->handle().executor_pid, standby);
  EXPECT_TRUE(wait(usual).success());
  EXPECT_NE(log("usual").find("05fb"), std::string::npos) << log("usual");
}

TEST_F(Exec, a_dead_standby_is_not_missed) {
  ASSERT_TRUE(driver_->prepare().ok());
  auto waiting = standby_of(::getpid());
  ASSERT_EQ(waiting.size(), 1u);
  int standby = waiting.begin()->first;
  ASSERT_EQ(::kill(standby, SIGKILL), 0);
  auto process = kernel::Process::open(standby);
  if (process.ok()) (void)process->wait(std::chrono::seconds(10));
  EXPECT_EQ(output("after", "echo fine"), "fine\n");
  EXPECT_FALSE(executors_of(::getpid()).contains(standby)) << "it was reaped";
  ASSERT_TRUE(driver_->prepare().ok());
  EXPECT_EQ(standby_of(::getpid()).size(), 1u);
  driver_.reset();
  EXPECT_TRUE(executors_of(::getpid(), Zygote::kCount).empty()) << "it ends with its driver, as does what it was forked from";
}

// Nothing is lost but what its forks would have saved.
TEST_F(Exec, a_dead_zygote_is_not_missed) {
  ASSERT_TRUE(driver_->prepare().ok());
  ASSERT_EQ(standby_of(::getpid()).size(), 1u);
  EXPECT_EQ(output("first", "echo waited for"), "waited for\n");
  auto all = executors_of(::getpid(), Zygote::kCount);
  auto zygote = std::ranges::find(all, "steppe-executor: zygote", [](const auto& entry) { return entry.second; });
  ASSERT_NE(zygote, all.end());
  auto process = kernel::Process::open(zygote->first);
  ASSERT_TRUE(process.ok());
  EXPECT_EQ(output("forked", "echo forked"), "forked\n");
  ASSERT_EQ(::kill(zygote->first, SIGKILL), 0);
  EXPECT_TRUE(*process->wait(std::chrono::seconds(20)));
  EXPECT_EQ(output("after", "echo fine; grep CapBnd /proc/self/status"), "fine\nCapBnd:\t00000000a80405fb\n");
  EXPECT_FALSE(executors_of(::getpid(), Zygote::kCount).contains(zygote->first)) << "it was reaped";
}

// An agent that is killed cannot end its standby; that notices by itself.
TEST_F(Exec, a_standby_ends_with_a_killed_agent) {
  int ends[2];
  ASSERT_EQ(::pipe(ends), 0);
  pid_t agent = ::fork();
  if (agent == 0) {
    bool ready = driver_->prepare().ok();
    auto mine = standby_of(::getpid());
    int pid = ready && mine.size() == 1 ? mine.begin()->first : -1;
    (void)!::write(ends[1], &pid, sizeof pid);
    ::pause();
  }
  int standby = -1;
  ASSERT_EQ(::read(ends[0], &standby, sizeof standby), static_cast<ssize_t>(sizeof standby));
  ASSERT_GT(standby, 0);
  auto process = kernel::Process::open(standby);
  ASSERT_TRUE(process.ok());
  ASSERT_EQ(::kill(agent, SIGKILL), 0);
  EXPECT_TRUE(*process->wait(std::chrono::seconds(20)));
  (void)::waitpid(agent, nullptr, 0);
  ::close(ends[0]);
  ::close(ends[1]);
}

}  // namespace
}  // namespace steppe::exec

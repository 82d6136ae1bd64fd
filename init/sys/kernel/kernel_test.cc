#include <fcntl.h>
#include <gtest/gtest.h>
#include <linux/mount.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <format>
#include <thread>

#include "init/base/test_needs.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/capabilities.h"
#include "init/sys/kernel/cgroup.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/mounts.h"
#include "init/sys/kernel/process.h"
#include "init/sys/kernel/unix_socket.h"

namespace steppe::kernel {
namespace {

class Tree : public ::testing::Test {
 protected:
  Tree() {
    char name[] = "/tmp/steppe-kernel-XXXXXX";
    path_ = ::mkdtemp(name);
    std::filesystem::create_directory(path_ + "/root");
    std::filesystem::create_directory(path_ + "/outside");
    write("outside/secret", "secret");
  }
  ~Tree() override { std::filesystem::remove_all(path_); }
  void write(const std::string& name, const std::string& text) {
    int fd = ::open((path_ + "/" + name).c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    ASSERT_GE(fd, 0);
    ASSERT_EQ(::write(fd, text.data(), text.size()), static_cast<ssize_t>(text.size()));
    ::close(fd);
  }
  Beneath root(Beneath::Links links = Beneath::Links::kFollow) { return *Beneath::at(path_ + "/root", links); }
  std::string path_;
};

TEST_F(Tree, hostile_paths) {
  std::filesystem::create_symlink("../outside/secret", path_ + "/root/up");
  std::filesystem::create_symlink("/etc/passwd", path_ + "/root/absolute");
  std::filesystem::create_symlink("../outside", path_ + "/root/updir");
  std::filesystem::create_symlink("/proc/self/root/etc/passwd", path_ + "/root/magic");
  std::filesystem::create_symlink("inner", path_ + "/root/fine");
  write("root/inner", "inside");
  ASSERT_EQ(::mkfifo((path_ + "/root/fifo").c_str(), 0666), 0);
  struct Case {
    const char* path;
    bool follow_ok;
  };
  const Case cases[] = {{"../outside/secret", false}, {"/etc/passwd", false}, {"up", false}, {"absolute", false},
                        {"updir/secret", false}, {"magic", false}, {"fine", true}, {"inner", true},
                        {"./../root/inner", false}, {"fifo", false}, {"", false}};
  for (const Case& c : cases) {
    auto followed = root().read(c.path, Bytes{100});
    EXPECT_EQ(followed.ok(), c.follow_ok) << c.path;
    auto refused = root(Beneath::Links::kRefuse).read(c.path, Bytes{100});
    EXPECT_EQ(refused.ok(), c.follow_ok && std::string_view(c.path) != "fine") << c.path;
  }
  EXPECT_FALSE(root().read(std::string_view("a\0b", 3), Bytes{10}).ok());
}

TEST_F(Tree, a_swapped_symlink_never_leads_out) {
  std::filesystem::create_directory(path_ + "/root/swap");
  write("root/swap/secret", "inside");
  std::filesystem::create_symlink("../outside", path_ + "/root/link");
  Beneath tree = root();
  std::atomic<bool> stop{false};
  std::thread swapper([&] {
    while (!stop) ::renameat2(AT_FDCWD, (path_ + "/root/swap").c_str(), AT_FDCWD, (path_ + "/root/link").c_str(), RENAME_EXCHANGE);
  });
  int inside = 0, escaped = 0, escaped_by_plain_open = 0;
  for (int i = 0; i < 20'000; ++i) {
    auto text = tree.read("swap/secret", Bytes{100});
    if (text.ok()) ++(*text == "inside" ? inside : escaped);
    // The planted bug: what a path-walking open does in the same race.
    Fd plain(::openat(tree.fd(), "swap/secret", O_RDONLY | O_CLOEXEC));
    if (plain) escaped_by_plain_open += *read_all(plain, "plain", Bytes{100}) == "secret";
  }
  stop = true;
  swapper.join();
  EXPECT_EQ(escaped, 0);
  EXPECT_GT(inside, 0);
  EXPECT_GT(escaped_by_plain_open, 0) << "the race was not there, so this test showed nothing";
}

TEST_F(Tree, write_list_remove) {
  Beneath tree = root();
  ASSERT_TRUE(tree.make_directories("a/b/c", 0711).ok());
  EXPECT_EQ(tree.stat("a/b")->mode, 0711u);
  ASSERT_TRUE(tree.write("a/b/file", as_bytes("one"), 0640, Beneath::Sync::kYes).ok());
  ASSERT_TRUE(tree.write("a/b/file", as_bytes("two"), 0600).ok());
  EXPECT_EQ(*tree.read("a/b/file", Bytes{3}), "two");
  EXPECT_EQ(tree.read("a/b/file", Bytes{2}).error().code(), Code::kExhausted);
  EXPECT_EQ(tree.stat("a/b/file")->mode, 0600u);
  ASSERT_TRUE(tree.symlink("/", "a/b/link").ok());
  EXPECT_EQ(tree.stat("a/b/link")->type, FileType::kSymlink);
  auto list = tree.list("a/b");
  ASSERT_TRUE(list.ok());
  ASSERT_EQ(list->size(), 3u) << "no temporary file stays";
  EXPECT_EQ((*list)[0].name, "c");
  EXPECT_FALSE(tree.list("a/b", 2).ok());
  auto usage = tree.usage("", 100);
  ASSERT_TRUE(usage.ok());
  EXPECT_EQ(usage->entries, 5u);
  EXPECT_TRUE(usage->complete);
  EXPECT_FALSE(tree.usage("", 4)->complete);
  EXPECT_TRUE(tree.change_owner("a/b/link", ::geteuid(), ::getegid()).ok()) << "the link's own, not its target's";
  ASSERT_TRUE(tree.make_directories("moved/empty", 0755).ok());
  ASSERT_TRUE(tree.make_directories("source/full", 0755).ok());
  EXPECT_FALSE(tree.move("source", tree, "../out").ok());
  EXPECT_FALSE(tree.move("absent", tree, "moved/x").ok());
  EXPECT_FALSE(tree.move("source", tree, "moved").ok()) << "it is not empty";
  ASSERT_TRUE(tree.move("source", tree, "moved/empty").ok());
  EXPECT_TRUE(tree.stat("moved/empty/full").ok());
  EXPECT_FALSE(tree.stat("source").ok());
  ASSERT_TRUE(tree.remove_tree("moved").ok());
  ASSERT_TRUE(tree.remove_tree("a").ok());
  EXPECT_FALSE(tree.stat("a").ok());
  EXPECT_TRUE(tree.remove_tree("a").ok());
  EXPECT_FALSE(tree.remove_tree("..").ok());
  EXPECT_TRUE(std::filesystem::exists("/etc"));
  EXPECT_EQ(tree.make_directories("x/../../y", 0755).error().code(), Code::kDenied);
}

// A program that a machine starts gets the same process number each time, and what it writes first the same temporary name.
TEST_F(Tree, what_a_killed_writer_left_is_in_nobody_s_way) {
  for (int i = 0; i < 50; ++i) write(std::format("root/.file.{}.{}", ::getpid(), i), "cut sho");
  std::filesystem::create_directory(path_ + std::format("/root/.file.{}.50", ::getpid()));
  for (int i = 0; i < 60; ++i) {
    auto written = root().write("file", as_bytes("whole"), 0644);
    ASSERT_TRUE(written.ok()) << written.error().message();
  }
  EXPECT_EQ(*root().read("file", Bytes{100}), "whole");
}

// A tree is as deep as whoever made it wanted.
TEST_F(Tree, removes_what_is_nested_deeper_than_there_are_descriptors) {
  constexpr int kDepth = 3000;
  std::filesystem::create_directory(path_ + "/root/deep");
  int at = ::open((path_ + "/root/deep").c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  for (int i = 0; i < kDepth; ++i) {
    ASSERT_EQ(::mkdirat(at, "d", 0755), 0);
    if (i % 400 == 0) ASSERT_EQ(::mkdirat(at, ".deep.0", 0755), 0) << "a name that the removal would use";
    int next = ::openat(at, "d", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ASSERT_GE(next, 0);
    ::close(at);
    at = next;
  }
  Fd file(::openat(at, "file", O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
  ASSERT_EQ(::write(file.get(), std::string(1 << 20, 'x').data(), 1 << 20), 1 << 20);
  ::close(at);
  auto usage = tree_usage(root(), "deep", 1'000'000);
  ASSERT_TRUE(usage.ok());
  EXPECT_TRUE(usage->too_deep) << "its size is not known, and that is said";
  write("root/file", std::string(1 << 20, 'y'));
  usage = tree_usage(root(), ".", 1'000'000);
  EXPECT_GE(usage->bytes.count, 1u << 20) << "what lies beside it is counted all the same";
  auto removed = root().remove_tree("deep");
  EXPECT_TRUE(removed.ok()) << removed.error().message();
  EXPECT_FALSE(std::filesystem::exists(path_ + "/root/deep"));
}

TEST_F(Tree, counts_deleted_files_that_are_held) {
  std::filesystem::create_directories(path_ + "/root/ours/local");
  std::filesystem::create_directories(path_ + "/view");
  if (::mount((path_ + "/root/ours/local").c_str(), (path_ + "/view").c_str(), nullptr, MS_BIND, nullptr) != 0) GTEST_SKIP() << "may not mount here";
  const auto hold = [&](const std::string& name) {
    Fd file(::open((path_ + "/" + name).c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644));
    EXPECT_EQ(::write(file.get(), std::string(1 << 20, 'x').data(), 1 << 20), 1 << 20);
    EXPECT_EQ(::unlink((path_ + "/" + name).c_str()), 0);
    return file;
  };
  const auto held = [](uint64_t limit = 100'000) {
    TreeUsage out;
    add_deleted(std::array{::getpid(), ::getpid()}, "ours", limit, out);
    return out;
  };
  const Fd elsewhere = hold("outside/file");
  EXPECT_EQ(held().bytes.count, 0u);
  Fd open = hold("view/open"), mapped = hold("view/mapped");
  const Fd again(::dup(open.get()));
  void* at = ::mmap(nullptr, 4096, PROT_READ, MAP_SHARED, mapped.get(), 0);
  mapped = Fd();
  const TreeUsage both = held(), cut = held(1);
  EXPECT_GE(both.bytes.count, 2u << 20);
  EXPECT_LT(both.bytes.count, 3u << 20) << "each once";
  EXPECT_TRUE(both.complete);
  EXPECT_FALSE(cut.complete);
  ::munmap(at, 4096);
  ::umount2((path_ + "/view").c_str(), MNT_DETACH);
}

TEST_F(Tree, a_lock_is_one_process_s_and_ends_with_it) {
  const std::string path = path_ + "/lock";
  int ends[2];
  ASSERT_EQ(::pipe(ends), 0);
  pid_t holder = ::fork();
  if (holder == 0) {
    auto lock = lock_file(path);
    pid_t child = ::fork();  // what a child inherits holds nothing
    if (child == 0) ::pause();
    char state = lock.ok() ? 'y' : 'n';
    (void)!::write(ends[1], &state, 1);
    (void)!::write(ends[1], &child, sizeof child);
    ::pause();
  }
  char state = 0;
  pid_t child = 0;
  ASSERT_EQ(::read(ends[0], &state, 1), 1);
  ASSERT_EQ(::read(ends[0], &child, sizeof child), static_cast<ssize_t>(sizeof child));
  EXPECT_EQ(state, 'y');
  auto refused = lock_file(path);
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().code(), Code::kUnavailable);
  EXPECT_EQ(refused.error().message(), path + " is locked by process " + std::to_string(holder));
  ::kill(holder, SIGKILL);
  ::waitpid(holder, nullptr, 0);
  EXPECT_TRUE(lock_file(path).ok());
  ::kill(child, SIGKILL);
  ::close(ends[0]);
  ::close(ends[1]);
  ASSERT_EQ(::symlink("/etc/passwd", (path_ + "/link").c_str()), 0);
  EXPECT_FALSE(lock_file(path_ + "/link").ok());
}

TEST(Mountinfo, parses_and_refuses) {
  auto mounts = parse_mountinfo("36 35 98:0 /mnt1 /with\\040space\\134 rw,noatime master:1 - ext3 /dev/root rw,errors=continue\n");
  ASSERT_TRUE(mounts.ok());
  ASSERT_EQ(mounts->size(), 1u);
  EXPECT_EQ((*mounts)[0].target, "/with space\\");
  EXPECT_EQ((*mounts)[0].type, "ext3");
  EXPECT_FALSE(parse_mountinfo("36 35 98:0 /\n").ok());
  EXPECT_FALSE(parse_mountinfo("x 35 98:0 / / rw - a b c\n").ok());
  auto own = read_mountinfo();
  ASSERT_TRUE(own.ok());
  EXPECT_FALSE(own->empty());
}

TEST(Capabilities, names) {
  EXPECT_EQ(*capability_from_name("CAP_NET_RAW"), capability_bit(13));
  EXPECT_EQ(*capability_from_name("net_raw"), capability_bit(13));
  EXPECT_EQ(capability_from_name("net_rw").error().message(), "\"net_rw\" is not a capability");
  EXPECT_EQ(capability_name(21), "CAP_SYS_ADMIN");
  EXPECT_EQ(capability_names(capability_bit(0) | capability_bit(5)), (std::vector<std::string>{"CAP_CHOWN", "CAP_KILL"}));
  EXPECT_GE(last_capability(), 40);
}

TEST(Process, spawn_and_reap) {
  if (!has_clone3()) GTEST_SKIP() << "needs clone3";
  auto shell = open_host("/bin/sh", O_RDONLY);
  ASSERT_TRUE(shell.ok());
  SpawnRequest request{shell->get(), {"sh", "-c", "exit $CODE"}, {"CODE=7"}, {}};
  auto child = spawn(request);
  ASSERT_TRUE(child.ok()) << child.error().message();
  ASSERT_TRUE(*child->wait(std::chrono::seconds(20)));
  auto status = child->reap();
  ASSERT_TRUE(status.ok());
  EXPECT_EQ(status->code, 7);
  EXPECT_EQ(child->signal(SIGTERM).error().code(), Code::kNotFound);
  EXPECT_EQ(child->reap().error().code(), Code::kNotFound);
}

// An agent needs more than the 1,024 files that service managers begin with; its tasks may rely on them.
TEST(Process, more_open_files_for_this_process_alone) {
  if (!has_clone3()) GTEST_SKIP() << "needs clone3";
  rlimit before = {};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &before), 0);
  rlimit low = {200, before.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &low), 0);
  ASSERT_TRUE(raise_open_files().ok());
  rlimit now = {};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &now), 0);
  EXPECT_EQ(now.rlim_cur, before.rlim_max);
  Fd shell(::open("/bin/sh", O_PATH | O_CLOEXEC));
  auto child = spawn({shell.get(), {"sh", "-c", "test $(ulimit -Sn) = 200"}, {"PATH=/usr/bin:/bin"}, {}});
  ASSERT_TRUE(child.ok()) << child.error().message();
  ASSERT_TRUE(*child->wait(std::chrono::seconds(20)));
  EXPECT_EQ(child->reap()->code, 0);
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &before), 0);
  ASSERT_TRUE(raise_open_files().ok()) << "as it was for the tests after this one";
}

TEST(Process, spawn_says_why) {
  if (!has_clone3()) GTEST_SKIP() << "needs clone3";
  auto directory = open_host("/etc/passwd", O_RDONLY);
  auto child = spawn({directory->get(), {"x"}, {}, {}});
  ASSERT_FALSE(child.ok());
  EXPECT_EQ(child.error().code(), Code::kDenied) << child.error().message();
}

TEST(Memfd, sealed) {
  auto fd = sealed_memfd("plan", as_bytes("content"), Executable::kNo);
  ASSERT_TRUE(fd.ok()) << fd.error().message();
  EXPECT_EQ(*read_all(*fd, "plan", Bytes{100}), "content");
  EXPECT_EQ(::pwrite(fd->get(), "x", 1, 0), -1);
  EXPECT_EQ(::ftruncate(fd->get(), 1), -1);
}

TEST(Socket, packets_with_descriptors_and_long_directories) {
  std::string deep = "/tmp/" + std::string(150, 'd') + std::to_string(::getpid());
  ASSERT_TRUE(std::filesystem::create_directory(deep));
  auto directory = Beneath::at(deep);
  ASSERT_TRUE(directory.ok());
  auto listener = listen_packets(directory->fd(), "control");
  ASSERT_TRUE(listener.ok()) << listener.error().message();
  auto client = connect_packets(directory->fd(), "control");
  ASSERT_TRUE(client.ok()) << client.error().message();
  Fd server(::accept4(listener->get(), nullptr, nullptr, SOCK_CLOEXEC));
  ASSERT_TRUE(send_packet(server, as_bytes("hello"), std::chrono::seconds(1)).ok());
  auto packet = receive_packet(*client, 100, std::chrono::seconds(1));
  ASSERT_TRUE(packet.ok());
  EXPECT_EQ(packet->data, "hello");
  EXPECT_EQ(receive_packet(*client, 100, std::chrono::milliseconds(1)).error().code(), Code::kTimeout);
  server.reset();
  EXPECT_TRUE(receive_packet(*client, 100, std::chrono::seconds(1))->closed);
  listener->reset();
  EXPECT_EQ(connect_packets(directory->fd(), "control").error().code(), Code::kUnavailable);
  EXPECT_EQ(connect_packets(directory->fd(), "none").error().code(), Code::kNotFound);
  std::filesystem::remove_all(deep);
}

TEST(Cgroup, flat_keyed) {
  auto keys = parse_flat_keyed("low 0\noom_kill 3\nbad\nworse x\n");
  EXPECT_EQ(keys.size(), 2u);
  EXPECT_EQ(keys["oom_kill"], 3u);
}

TEST(Cgroup, kill_where_a_hierarchy_is_mounted) {
  auto found = find_cgroup_root();
  if (!found.ok()) GTEST_SKIP() << "no cgroup v2 here: " << found.error().message();
  std::string name = "steppe-test-" + std::to_string(::getpid());
  auto cgroup = found->cgroup.make(name);
  if (!cgroup.ok()) GTEST_SKIP() << "cannot make cgroups here: " << cgroup.error().message();
  auto shell = open_host("/bin/sh", O_RDONLY);
  auto child = spawn({shell->get(), {"sh", "-c", "exec sleep 30"}, {"PATH=/bin:/usr/bin"}, {}});
  ASSERT_TRUE(child.ok());
  ASSERT_TRUE(cgroup->write("cgroup.procs", std::to_string(child->pid())).ok());
  EXPECT_TRUE(*cgroup->populated());
  EXPECT_EQ(found->cgroup.remove(name).error().code(), Code::kUnavailable);
  ASSERT_TRUE(cgroup->kill().ok());
  ASSERT_TRUE(*child->wait(std::chrono::seconds(20)));
  EXPECT_EQ(child->reap()->signal, SIGKILL);
  EXPECT_EQ(cgroup->write("cgroup.kill", "2").ok(), false);
  EXPECT_TRUE(found->cgroup.remove(name).ok());
  EXPECT_TRUE(found->cgroup.remove(name).ok());
}

}  // namespace
}  // namespace steppe::kernel

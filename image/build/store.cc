#include "image/build/store.h"

#include <algorithm>
#include <format>

#include "image/build/nvidia_packages.h"
#include "image/build/sources.h"
#include "image/fs/tar.h"
#include "image/sign/key.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::build {
namespace {

constexpr Bytes kMaxUnpacked = Bytes::gib(2);

// "libcap2_1%3a2.75-10_amd64.deb" -> name, version, architecture.
Result<spec::LockedPackage> parse_file_name(spec::Role role, std::string_view name) {
  const auto fail = [&] {
    return Error(Code::kCorrupt,
                 std::format("apt names a package file \"{}\": expected NAME_VERSION_ARCHITECTURE.deb", name));
  };
  if (!name.ends_with(".deb")) return fail();
  const auto parts = split(name.substr(0, name.size() - 4), '_');
  if (parts.size() != 3) return fail();
  spec::LockedPackage out{.role = role,
                          .name = std::string(parts[0]),
                          .version = std::string(parts[1]),
                          .architecture = std::string(parts[2]),
                          .digest = {}};
  for (size_t at; (at = out.version.find("%3a")) != std::string::npos;) out.version.replace(at, 3, ":");
  return out;
}

std::string file_name(const spec::LockedPackage& package) {
  std::string version = package.version;
  for (size_t at; (at = version.find(':')) != std::string::npos;) version.replace(at, 1, "%3a");
  return std::format("{}_{}_{}.deb", package.name, version, package.architecture);
}

}  // namespace

Store::Store(std::string directory, spec::Architecture architecture, spec::Archive archive, Workbench& workbench, const Report& report)
    : directory_(std::move(directory)), architecture_(architecture), archive_(std::move(archive)), workbench_(workbench), report_(report) {}

Store& Store::source_of(spec::Role role) {
  if (role != spec::Role::kNvidia || archive_.nvidia_repository.empty()) return *this;
  if (!nvidia_store_) {
    nvidia_store_ = std::make_unique<Store>(directory_, architecture_, archive_, workbench_, report_);
    nvidia_store_->is_nvidia_store_ = true;
  }
  return *nvidia_store_;
}

std::string Store::state_name() const { return is_nvidia_store_ ? "nvidia" : std::string(spec::architecture_name(architecture_)); }

std::vector<std::string> Store::apt_options() const {
  const std::string apt = directory_ + "/apt", name(spec::architecture_name(architecture_));
  std::vector<std::string> out;
  for (const std::string& option :
       {"Dir::State=" + apt + "/state-" + state_name(), "Dir::State::status=" + apt + "/status",
        "Dir::Cache=" + apt + "/cache-" + state_name(), std::string("APT::Sandbox::User=root"), "APT::Architecture=" + name,
        "APT::Architectures=" + name, std::string("APT::Install-Recommends=false"),
        std::string("Acquire::Languages=none"), std::string("Acquire::Retries=3")}) {
    out.emplace_back("-o");
    out.push_back(option);
  }
  if (own_sources_) out.insert(out.end(), {"-o", "Dir::Etc::sourcelist=" + apt + "/sources-" + state_name() + ".list"});
  if (is_nvidia_store_) out.insert(out.end(), {"-o", "Dir::Etc::sourceparts=-"});
  return out;
}

// The host's sources.list with more behind it; what lies in sources.list.d counts as it is.
Result<> Store::add_sources() {
  constexpr const char* kList = "/etc/apt/sources.list";
  STEPPE_TRY(const kernel::Beneath store, open_directory(directory_));
  const std::string own_list = std::format("apt/sources-{}.list", state_name());
  if (is_nvidia_store_) {
    own_sources_ = true;
    return store.write(own_list, as_bytes(archive_.nvidia_repository + "\n"), 0644);
  }

  std::vector<std::string> words = apt_options();
  words.insert(words.end(), {"indextargets", "--no-release-info", "--format", std::string(kSourceFormat), "Created-By: Packages"});
  STEPPE_TRY(const std::string sources, workbench_.run({.program = "apt-get", .arguments = std::move(words)}).wrap(kList));
  STEPPE_TRY(const std::string more, more_sources(sources, archive_));
  std::string list;
  if (io::kind_of_path(kList) == io::PathKind::kFile) {
    STEPPE_TRY(list, io::read_path(kList, Bytes::mib(1)));
  }
  STEPPE_TRY_VOID(store.write(own_list, as_bytes(list + "\n" + more), 0644));
  own_sources_ = true;
  return {};
}

Result<> Store::prepare() {
  if (lists_) return {};
  const std::string name = state_name();
  STEPPE_TRY(const kernel::Beneath store, open_directory(directory_));
  for (const std::string& path : {std::string("debs"), std::string("apt/incoming"),
                                  "apt/state-" + name + "/lists/partial", "apt/cache-" + name + "/archives/partial"})
    STEPPE_TRY_VOID(store.make_directories(path, 0755));
  STEPPE_TRY_VOID(store.write("apt/status", {}, 0644));  // nothing is installed: every dependency is listed
  lists_ = read_lists();
  return {};
}

Result<> Store::read_lists() {
  const Result<> added = add_sources();
  report_.step("reading the archive's package lists");
  std::vector<std::string> words = apt_options();
  // Otherwise apt says nothing of a source that it cannot reach.
  words.insert(words.end(), {"-q", "-o", "APT::Update::Error-Mode=any", "update"});
  auto updated = workbench_.run({.program = "apt-get", .arguments = std::move(words)});
  if (!updated.ok() && is_nvidia_store_) return std::move(updated).error().wrap("package lists of archive.nvidia_repository");
  if (!updated.ok()) return std::move(updated).error().wrap("package lists (network, /etc/apt/sources.list; a mirror without Debian's security updates takes archive { security = ADDRESS } in the spec)");
  return added;
}

Result<std::string> Store::apt(const std::string& program, std::vector<std::string> words) {
  STEPPE_TRY_VOID(prepare());
  std::vector<std::string> all = apt_options();
  all.insert(all.end(), words.begin(), words.end());
  return workbench_.run({.program = program, .arguments = std::move(all)});
}

Result<std::vector<spec::LockedPackage>> Store::ask(spec::Role role, const std::string& program,
                                                    std::vector<std::string> words) {
  STEPPE_TRY(const std::string answer, apt(program, std::move(words)));
  std::vector<spec::LockedPackage> out;
  for (const std::string_view line : split(answer, '\n')) {
    if (!line.starts_with('\'')) continue;  // "'URI' FILE SIZE DIGEST"
    const auto columns = split(line, ' ');
    if (columns.size() < 3) return Error(Code::kCorrupt, std::format("apt printed \"{}\"", line));
    STEPPE_TRY(auto package, parse_file_name(role, columns[1]));
    out.push_back(std::move(package));
  }
  return out;
}

Result<std::vector<std::string>> Store::dependencies(const std::string& package) {
  // Only kernels are asked about. Backports are no candidates unless they are the target release.
  std::vector<std::string> words{"show", "--no-all-versions", package};
  if (archive_.backports) words.insert(words.end(), {"-o", "APT::Default-Release=*-backports"});
  STEPPE_TRY(const std::string answer, apt("apt-cache", std::move(words)));
  std::vector<std::string> names;
  for (const std::string_view line : split(answer, '\n')) {
    if (!line.starts_with("Depends: ")) continue;
    for (const std::string_view one : split(line.substr(9), ','))
      names.emplace_back(trim(one).substr(0, trim(one).find(' ')));
  }
  return names;
}

// A package such as linux-image-amd64 holds nothing itself and depends on the newest kernel.
Result<std::string> Store::newest_kernel(const std::string& package) {
  STEPPE_TRY(const auto names, dependencies(package));
  const auto kernel = std::ranges::find_if(names, [](const auto& name) { return name.starts_with("linux-image-"); });
  return kernel == names.end() ? package : *kernel;
}

// linux-headers-RELEASE depends on the headers that all flavours share, and on the kernel's build tools.
Result<std::vector<std::string>> Store::kernel_headers(const std::string& package) {
  constexpr std::string_view kImage = "linux-image-";
  STEPPE_TRY(const std::string kernel, newest_kernel(package));
  if (!kernel.starts_with(kImage))
    return Error(Code::kNotFound, std::format("{} is not named linux-image-RELEASE: its headers are unknown", kernel));
  const std::string headers = "linux-headers-" + kernel.substr(kImage.size());
  STEPPE_TRY(std::vector<std::string> names, dependencies(headers).wrap(headers));
  std::erase_if(names, [](const std::string& name) {
    return !name.starts_with("linux-headers-") && !name.starts_with("linux-kbuild-");
  });
  names.push_back(headers);
  return names;
}

Result<std::vector<std::string>> Store::packages_for(spec::Role role, const std::string& name) {
  if (role == spec::Role::kHeaders) return kernel_headers(name);
  if (role != spec::Role::kKernel) return std::vector{name};
  STEPPE_TRY(std::string kernel, newest_kernel(name));

  // Newer kernels come in three packages: the program, the modules, and the configuration with the device trees.
  STEPPE_TRY(std::vector<std::string> parts, dependencies(kernel));
  std::erase_if(parts, [](const std::string& part) {
    return !part.starts_with("linux-binary-") && !part.starts_with("linux-modules-") && !part.starts_with("linux-base-");
  });
  return parts.empty() ? std::vector{std::move(kernel)} : parts;
}

Result<> Store::resolve_programs(const spec::Spec& spec, spec::Lock& lock) {
  for (const auto& [extension, layer] : spec::program_layers(spec)) {
    std::vector<std::string> words = {"install", "-y", "-q", "--print-uris", "--no-install-recommends"};
    words.insert(words.end(), layer.packages.begin(), layer.packages.end());
    STEPPE_TRY(auto found, ask(spec::Role::kPrograms, "apt-get", std::move(words)).wrap("extension " + extension));

    for (spec::LockedPackage& package : found) {
      package.extension = extension;
      if (!std::ranges::contains(layer.without, package.name)) lock.packages.push_back(std::move(package));
    }
  }
  return {};
}

Result<> Store::resolve_nvidia(const spec::Spec& spec, spec::Lock& lock) {
  const spec::NvidiaPackages wanted = spec::nvidia_packages(spec);
  if (wanted.sources.empty() && wanted.files.empty()) return {};
  STEPPE_TRY_VOID(prepare());
  if (!lists_->ok()) return lists_->error();

  std::vector<std::string> words{"madison"};
  for (const auto& [role, name] : lock.asked) {
    if (role == spec::Role::kNvidia && !name.contains(':')) words.push_back(name);
  }
  STEPPE_TRY(const std::string versions, apt("apt-cache", std::move(words)));
  STEPPE_TRY(const auto chosen, choose_nvidia_packages(wanted, archive_.nvidia_branch, versions));
  report_.step(std::format("NVIDIA's driver is {}", chosen.front().version));

  words = {"download", "--print-uris"};
  for (const spec::LockedPackage& one : chosen) words.push_back(one.name + "=" + one.version);
  spec::Lock own;
  STEPPE_TRY(own.packages, ask(spec::Role::kNvidia, "apt-get", std::move(words)));
  STEPPE_TRY_VOID(download_all(own));
  lock.packages.insert(lock.packages.end(), own.packages.begin(), own.packages.end());
  return {};
}

Result<std::string> Store::download(const spec::LockedPackage& package, Turn turn) {
  report_.step(std::format("fetching {} {}", package.name, package.version));
  const std::string incoming = directory_ + "/apt/incoming";
  std::vector<std::string> words = {"--chdir=" + incoming, "apt-get"};
  for (const std::string& option : apt_options()) words.push_back(option);
  words.insert(words.end(), {"-q", "download", package.name + "=" + package.version});
  Workbench::Command command{.program = "env", .arguments = std::move(words)};
  if (report_.progress) {
    command.arguments.insert(command.arguments.end(), {"-o", "APT::Status-Fd=1"});
    command.watch = [&](std::string_view line) {  // "dlstatus:1:20.9905:Retrieving file 1 of 1"
      const auto columns = split(line, ':');
      if (columns.size() < 4 || columns[0] != "dlstatus") return;
      const auto percent = parse_uint(columns[2].substr(0, columns[2].find('.')));
      if (percent.ok()) report_.progress(static_cast<int>((turn.index * 100 + std::min<uint64_t>(*percent, 100)) / turn.count));
    };
  }
  if (const auto done = workbench_.run(command); !done.ok()) return done.error().wrap(std::format("{} {}", package.name, package.version));
  return take_incoming(file_name(package));
}

Result<std::string> Store::take_incoming(const std::string& name) {
  STEPPE_TRY(const kernel::Beneath store, open_directory(directory_));
  STEPPE_TRY(const std::string bytes, store.read("apt/incoming/" + name, kMaxPackage));
  const std::string digest = sign::sha256_hex(as_bytes(bytes));
  STEPPE_TRY_VOID(store.remove_tree("debs/" + digest + ".deb"));
  STEPPE_TRY_VOID(store.move("apt/incoming/" + name, store, "debs/" + digest + ".deb"));
  return digest;
}

// In one run of apt, which takes a second to start.
Result<> Store::download_all(spec::Lock& lock) {
  std::vector<std::string> words = apt_options();
  words.insert(words.begin(), {"--chdir=" + directory_ + "/apt/incoming", "apt-get"});
  words.insert(words.end(), {"-q", "download"});
  std::map<std::string, std::string> digests;  // by file name
  for (const spec::LockedPackage& package : lock.packages) {
    if (package.digest.empty() && digests.emplace(file_name(package), "").second) words.push_back(package.name + "=" + package.version);
  }
  if (digests.empty()) return {};

  report_.step(std::format("fetching {} packages", digests.size()));
  STEPPE_TRY_VOID(workbench_.run({.program = "env", .arguments = std::move(words)}));
  for (auto& [name, digest] : digests) {
    STEPPE_TRY(digest, take_incoming(name));
  }
  for (spec::LockedPackage& package : lock.packages) {
    if (package.digest.empty()) package.digest = digests.at(file_name(package));
  }
  return {};
}

Result<spec::Lock> Store::resolve(const spec::Spec& spec) {
  STEPPE_TRY_VOID(prepare());
  if (!lists_->ok()) return lists_->error();
  spec::Lock lock{.packages = {}, .asked = spec::wanted_packages(spec)};
  std::vector<std::string> tasks = {"install", "-y", "-q", "--print-uris", "--no-install-recommends"};
  bool task_root = false;
  for (const auto& [role, name] : lock.asked) {
    if (role == spec::Role::kPrograms || role == spec::Role::kNvidia) continue;
    if (role == spec::Role::kTask) {
      tasks.push_back(name);
      task_root = true;
      continue;
    }
    STEPPE_TRY(const auto names, packages_for(role, name));
    for (const std::string& wanted : names) {
      STEPPE_TRY(const auto found, ask(role, "apt-get", {"download", "--print-uris", wanted}));
      if (found.size() != 1)
        return Error(Code::kNotFound, std::format("the archive has no package {} for {}", wanted,
                                                  spec::architecture_name(architecture_)));
      lock.packages.push_back(found[0]);
    }
  }
  if (task_root) {
    for (const std::string& name : spec.task_root.without) tasks.push_back(name + "-");
    auto found = ask(spec::Role::kTask, "apt-get", tasks);
    if (!found.ok() &&
        !spec.task_root.without.empty()) {  // apt refuses to leave out what is needed: leave it out afterwards
      tasks.resize(tasks.size() - spec.task_root.without.size());
      found = ask(spec::Role::kTask, "apt-get", tasks);
    }
    if (!found.ok()) return std::move(found).error();
    lock.packages.insert(lock.packages.end(), found->begin(), found->end());
    spec::leave_out(spec.task_root, lock);
  }
  STEPPE_TRY_VOID(resolve_programs(spec, lock));
  STEPPE_TRY_VOID(source_of(spec::Role::kNvidia).resolve_nvidia(spec, lock).wrap("NVIDIA's driver"));
  STEPPE_TRY_VOID(download_all(lock));
  std::ranges::sort(lock.packages);
  return lock;
}

// By the lists alone, without the network: a failed download does not say whether the next one would succeed.
bool Store::is_listed(const spec::LockedPackage& package) {
  return apt("apt-get", {"download", "--print-uris", package.name + "=" + package.version}).ok();
}

Result<std::vector<spec::LockedPackage>> Store::fetch(const spec::Lock& lock) {
  std::vector<spec::LockedPackage> missing = lock.packages, gone;
  std::erase_if(missing, [&](const spec::LockedPackage& one) { return io::kind_of_path(deb_path(one.digest)) == io::PathKind::kFile; });
  for (size_t i = 0; i < missing.size(); ++i) {
    const spec::LockedPackage& package = missing[i];
    Store& source = source_of(package.role);
    STEPPE_TRY_VOID(source.prepare());
    const Result<std::string> digest = source.download(package, {i, missing.size()});
    if (!digest.ok() && !source.lists_->ok()) return source.lists_->error();
    if (!digest.ok() && !source.is_listed(package)) {
      gone.push_back(package);
      continue;
    }
    if (!digest.ok()) return digest.error();
    if (*digest != package.digest)
      return Error(Code::kDenied, std::format("{} {}: the archive has SHA-256 {}, the lock says {}", package.name,
                                              package.version, *digest, package.digest));
  }
  return gone;
}

Result<std::string> Store::unpack(const spec::LockedPackage& package) {
  const std::string path = deb_path(package.digest);
  STEPPE_TRY(const std::string bytes, io::read_path(path, kMaxPackage));
  if (sign::sha256_hex(as_bytes(bytes)) != package.digest)
    return Error(Code::kCorrupt,
                 std::format("{}: its bytes are not those that its name says; remove it and build again", path));
  return workbench_.run({.program = "dpkg-deb", .arguments = {"--fsys-tarfile", path}});
}

Result<std::string> Store::unpack_once(const spec::LockedPackage& package) {
  const auto name_of = [&](std::string_view tar) { return std::format("{}.{:08x}.tar", package.digest, crc32c(as_bytes(tar))); };
  STEPPE_TRY(const kernel::Beneath debs, open_directory(directory_ + "/debs"));
  STEPPE_TRY(const auto entries, debs.list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (!entry.name.starts_with(package.digest + ".") || !entry.name.ends_with(".tar")) continue;
    Result<std::string> kept = debs.read(entry.name, kMaxUnpacked);
    if (kept.ok() && name_of(*kept) == entry.name) return kept;
    STEPPE_TRY_VOID(debs.remove_tree(entry.name));  // damaged, or half-written
  }
  STEPPE_TRY(std::string tar, unpack(package));
  (void)debs.write(name_of(tar), as_bytes(tar), 0644);  // without room for it the next build unpacks again
  return tar;
}

Result<std::string> Store::field(const spec::LockedPackage& package, const std::string& name) {
  return workbench_.run({.program = "dpkg-deb", .arguments = {"--field", deb_path(package.digest), name}});
}

Result<fs::Tree> Store::open(const spec::LockedPackage& package) {
  STEPPE_TRY(const std::string tar, keeps_unpacked_ ? unpack_once(package) : unpack(package));
  return fs::read_tar(as_bytes(tar), kMaxUnpacked).wrap(package.name);
}

}  // namespace steppe::build

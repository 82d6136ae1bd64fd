#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "image/build/workbench.h"
#include "image/fs/tree.h"
#include "image/spec/lock.h"

namespace steppe::build {

// Told what happens, in words for people. Warnings are loud.
struct Report {
  std::function<void(const std::string& text)> step, warning;
  // How far a step is that takes long. None: nobody watches.
  std::function<void(int percent)> progress = nullptr;
};

// Debian packages by digest, in a directory of the build host: STORE/debs/SHA256.deb. What is there is checked against
// its name whenever it is read. Packages come through the host's own apt (its sources and keys, and those of more_sources()), with a state
// of its own under STORE/apt: nothing is installed, the host's lists stay as they are.
class Store {
 public:
  Store(std::string directory, spec::Architecture architecture, spec::Archive archive, Workbench& workbench, const Report& report);

  // Resolves what the spec wants as of now and fetches all of it. Needs the network.
  Result<spec::Lock> resolve(const spec::Spec& spec);
  // Fetches what is locked and not there yet; no network when nothing is missing. Gives what the archive has no more in the locked
  // version: fetching all else does not bring that. kDenied: it has other bytes under a version.
  Result<std::vector<spec::LockedPackage>> fetch(const spec::Lock& lock);
  // The files of one package. Needs it to be there.
  Result<fs::Tree> open(const spec::LockedPackage& package);
  // A field of its control file; empty where it has none. Needs it to be there.
  Result<std::string> field(const spec::LockedPackage& package, const std::string& name);
  // From now on what a package unpacks to is kept beside it (SHA256.CHECKSUM.tar) and taken from there the next time: a third of a
  // quick build was unpacking the kernel's. A checksum finds damage, not malice, so not for an image that anybody signs.
  void keep_unpacked() { keeps_unpacked_ = true; }
  const std::string& directory() const { return directory_; }

  static constexpr Bytes kMaxPackage = Bytes::gib(1);

 private:
  // Reads the archive's lists, once. Whether every source gave its own is in `lists_`: to say what is newest, or gone, takes them all; what is
  // pinned is known by its digest, whichever source has it.
  Result<> prepare();
  Result<> read_lists();
  Result<> add_sources();
  std::vector<std::string> apt_options() const;
  Result<std::string> apt(const std::string& program, std::vector<std::string> words);
  // Name, version and architecture of packages, by what apt would download for `words`.
  Result<std::vector<spec::LockedPackage>> ask(spec::Role role, const std::string& program,
                                               std::vector<std::string> words);
  Result<std::vector<std::string>> dependencies(const std::string& package);
  Result<std::string> newest_kernel(const std::string& package);
  Result<std::vector<std::string>> kernel_headers(const std::string& package);
  // The packages that one line "asked ROLE NAME" stands for; not for kTask.
  Result<std::vector<std::string>> packages_for(spec::Role role, const std::string& name);
  Result<> resolve_programs(const spec::Spec& spec, spec::Lock& lock);
  Result<> resolve_nvidia(const spec::Spec& spec, spec::Lock& lock);
  // The store whose apt offers packages of this role. A repository for NVIDIA's driver has one of its own, with the same
  // directory, so that it can supply nothing else.
  Store& source_of(spec::Role role);
  std::string state_name() const;
  struct Turn {
    size_t index = 0, count = 1;  // of the packages that are fetched
  };
  Result<std::string> download(const spec::LockedPackage& package, Turn turn);  // its digest
  Result<> download_all(spec::Lock& lock);                                        // sets the digests that are empty
  Result<std::string> take_incoming(const std::string& name);                     // moves a download into the store; its digest
  bool is_listed(const spec::LockedPackage& package);                                // whether the archive has it in this version
  Result<std::string> unpack(const spec::LockedPackage& package);  // a tar archive
  Result<std::string> unpack_once(const spec::LockedPackage& package);
  std::string deb_path(const std::string& digest) const { return directory_ + "/debs/" + digest + ".deb"; }

  std::string directory_;
  spec::Architecture architecture_;
  spec::Archive archive_;
  Workbench& workbench_;
  const Report& report_;
  std::optional<Result<>> lists_;
  std::unique_ptr<Store> nvidia_store_;
  bool is_nvidia_store_ = false;
  bool own_sources_ = false, keeps_unpacked_ = false;
};

}  // namespace steppe::build

#pragma once

#include <string_view>
#include <vector>

#include "image/spec/lock.h"
#include "image/spec/spec.h"
#include "init/base/result.h"

namespace steppe::build {

// Chooses the packages of one version of NVIDIA's driver, since its modules, firmware and libraries work only together.
// That is the newest version of `branch` ("580"; "" for any) in which the first name of each list of `files`, and some
// name of each list of `sources`, is a package. Other names that this version lacks are left out: repositories divide
// the driver differently.
//
// `versions` is the output of `apt-cache madison`. The result has names and versions only. Pure.
Result<std::vector<spec::LockedPackage>> choose_nvidia_packages(const spec::NvidiaPackages& wanted,
                                                                std::string_view branch, std::string_view versions);

}  // namespace steppe::build

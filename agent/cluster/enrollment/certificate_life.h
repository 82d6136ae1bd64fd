#pragma once

#include <string_view>

#include "init/base/clock.h"

namespace steppe::enrollment {

struct CertificateLife {
  WallTime expires{};  // 0: there is no certificate
  WallTime warn_from{};
};

// Of a certificate that the operator supplied: the first end in its chain, or that of the last of its authorities. The
// warning begins 30 days before. PEM.
CertificateLife supplied_life(std::string_view chain, std::string_view authorities);

// Of one that the cluster issued. The warning begins when a quarter of its life is left.
CertificateLife issued_life(std::string_view chain);

}  // namespace steppe::enrollment

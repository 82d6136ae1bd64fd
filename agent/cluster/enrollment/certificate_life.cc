#include "agent/cluster/enrollment/certificate_life.h"

#include <algorithm>
#include <ctime>

#include "agent/cluster/enrollment/authority.h"
#include "agent/tls/certificate.h"

namespace steppe::enrollment {
namespace {

constexpr Duration kWarnAhead = std::chrono::days(30);
constexpr int64_t kLastSecond = 9'000'000'000;  // in 2255; nanoseconds do not reach much further

int64_t nanoseconds_of(const ASN1_TIME* date) {
  std::tm parts{};
  const int64_t seconds = ASN1_TIME_to_tm(date, &parts) == 1 ? timegm(&parts) : 0;
  return std::clamp<int64_t>(seconds, 1, kLastSecond) * 1'000'000'000;
}

std::vector<int64_t> ends_of(std::string_view pem) {
  std::vector<int64_t> ends;
  if (const auto certificates = tls::read_certificates(pem, "certificate"); certificates.ok()) {
    for (const tls::Certificate& one : *certificates) ends.push_back(nanoseconds_of(X509_get0_notAfter(one.get())));
  }
  return ends;
}

}  // namespace

CertificateLife supplied_life(std::string_view chain, std::string_view authorities) {
  std::vector<int64_t> ends = ends_of(chain);
  if (ends.empty()) return {};
  if (const std::vector<int64_t> roots = ends_of(authorities); !roots.empty()) ends.push_back(std::ranges::max(roots));

  const int64_t end = std::ranges::min(ends);
  return {{end}, {end - kWarnAhead.count()}};
}

CertificateLife issued_life(std::string_view chain) {
  const auto certificates = tls::read_certificates(chain, "certificate");
  if (!certificates.ok()) return {};

  const X509* own = certificates->front().get();
  const int64_t issued = nanoseconds_of(X509_get0_notBefore(own)) + kBackdated.count();
  const int64_t end = nanoseconds_of(X509_get0_notAfter(own));
  return {{end}, {end - (end - issued) / 4}};
}

}  // namespace steppe::enrollment

#pragma once

#include <memory>

#include "agent/tls/mutual.h"
#include "agent/tls/traffic.h"

namespace steppe::tls {

// Carries the bytes of a Traffic over a stream.
class EstablishedLink final : public Link {
 public:
  struct Agreed {
    const CipherSuite& suite;
    Secret sending, receiving, exporter;
    PeerCertificate certificate;
  };

  // `early` came behind the handshake.
  EstablishedLink(std::unique_ptr<io::Stream> below, Agreed agreed, ByteView early);

  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline deadline) override;
  io::Task<Result<>> write(ByteView bytes, io::Deadline deadline) override;
  Result<> shutdown_write() override { return below_->shutdown_write(); }
  io::Address peer() const override { return below_->peer(); }
  const PeerCertificate& peer_certificate() const override { return certificate_; }
  Result<std::string> export_key(std::string_view label, size_t bytes) const override {
    return export_from(suite_, exporter_, label, bytes);
  }

  std::optional<uint8_t> alert() const { return traffic_.alert(); }

 private:
  std::unique_ptr<io::Stream> below_;
  Traffic traffic_;
  const CipherSuite& suite_;
  Secret exporter_;
  PeerCertificate certificate_;
};

}  // namespace steppe::tls

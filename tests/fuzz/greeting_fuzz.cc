#include <cstdint>
#include <cstdlib>

#include "agent/cluster/connections/hello.h"
#include "agent/schema/cluster.pb.h"
#include "agent/server/membership/founding.h"
#include "init/io/scope.h"
#include "tests/sim/sim_loop.h"

namespace {

using namespace steppe;

// A peer that says one message.
class Stranger final : public tls::Link {
 public:
  explicit Stranger(const std::string& message) : says_(std::string(4, '\0') + message) {
    store_le(says_.data(), static_cast<uint32_t>(message.size()));
  }
  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline) override {
    const size_t count = says_.copy(reinterpret_cast<char*>(into.data()), into.size());
    says_.erase(0, count);
    co_return count;
  }
  io::Task<Result<>> write(ByteView, io::Deadline) override { co_return Result<>(); }
  Result<> shutdown_write() override { return {}; }
  io::Address peer() const override { return {}; }
  const tls::PeerCertificate& peer_certificate() const override { return certificate_; }
  // Another for each message, so that the search cannot learn a proof.
  Result<std::string> export_key(std::string_view, size_t) const override { return secret_; }

 private:
  std::string says_;
  const std::string secret_ = says_;
  tls::PeerCertificate certificate_;
};

io::Task<void> meet(std::string message) {
  const connections::Card own{.region = "", .name = "own", .server_id = "own"};
  const connections::Trust trust{.keys = {Secret("one"), Secret("two")}};
  Stranger calling(message);
  const Result<connections::Peer> came = co_await connections::welcome(calling, own, trust, {});
  Stranger called(message);
  const Result<connections::Peer> went =
      co_await connections::greet(called, own, connections::Purpose::kCalls, trust, {});
  for (const auto* peer : {&came, &went}) {
    if (peer->ok() && (*peer)->role != endpoint::CertificateRole::kClient) std::abort();
  }
}

}  // namespace

// What another agent says before it is known: its greeting, and its answers to a server that wants to join.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const google::protobuf::LogSilencer quiet;
  const std::string message(reinterpret_cast<const char*>(data), size);
  SeededRng rng(1);
  sim::SimLoop loop(rng);
  io::start_root(loop, meet(message), [] {});
  loop.run_for(std::chrono::seconds(1));

  if (schema::ServerJoinReply reply; reply.ParseFromString(message)) {
    const auto identity = server::identity_by(reply, "");
    if (identity.ok() && server::find_raft_member(identity->servers, identity->raft_id) == nullptr) std::abort();
  }
  if (schema::ServerLookReply reply; reply.ParseFromString(message)) {
    server::SeenServer seen{server::server_info(reply.self()), reply.cluster_id(), reply.expects()};
    for (const auto& record : reply.known()) seen.known.push_back(server::server_info(record));
    const server::FoundingStep step = server::next_step({}, 2, {seen});
    if (step.kind == server::FoundingStep::Kind::kFound && step.founders.size() != 2) std::abort();
  }
  return 0;
}

#pragma once

#include <memory>
#include <string>

#include "agent/client/volumes/node_link.h"
#include "agent/schema/standby.pb.h"
#include "agent/tls/tls_stream.h"
#include "init/io/hang_guard.h"

// After a failover, the former home may boot while no server answers, and must not start its task then. So a home's node
// records who holds each standby copy, and asks that node over its HTTP API whether the copy is still unused.
//
// The question has no secret, and neither has the answer. The holder's certificate is not checked: a false answer only
// starts the task, as on a node without a copy.
namespace steppe::client {

// Loop thread of the client.
class CopyHolders {
 public:
  // `root` has the instances' directories of copies (home_copies.h).
  CopyHolders(NodeLink& node, std::string root) : node_(node), root_(std::move(root)) {}

  // Shows this certificate to a holder whose API asks for one.
  void identify_by(std::string certificate, std::string key);
  // Records the holder durably in the instance's directory, with which the record ends.
  io::Task<Result<>> note(std::string directory, schema::CopyHolder holder, std::stop_token stop);
  // Succeeds if the allocation's data has no standby copy, or if the holder confirms that it has not taken over.
  io::Task<Result<>> check_not_failed_over(schema::Allocation alloc, std::stop_token stop);

 private:
  io::Task<Result<>> ask(std::string copy, schema::CopyHolder holder, std::stop_token stop);

  NodeLink& node_;
  const std::string root_;
  tls::ClientTls tls_{.verify = tls::Verify::kNo};
  io::HangGuard disk_{node_.loop};
};

}  // namespace steppe::client

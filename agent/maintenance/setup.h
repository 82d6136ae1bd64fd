#pragma once

#include <string>
#include <vector>

#include "agent/lib/http_message/message.h"
#include "agent/maintenance/installer.h"
#include "agent/maintenance/uploaded_snapshot.h"
#include "agent/schema/enrollment.pb.h"
#include "init/base/rng.h"
#include "init/io/stream.h"
#include "init/machine/applied_document.h"

namespace steppe::maintenance {

// The API behind the set-up page. The caller has checked the console's code. Loop thread.
//
//   GET  /v1/setup/hardware   what `steppe-node setup` finds
//   GET  /v1/setup/network    the fields of a SetupRequest for the address that was typed on the console
//   PUT  /v1/setup/snapshot   the file that a SetupRequest with a SnapshotKey restores
//   PUT  /v1/setup            a SetupRequest; the state goes from "waiting" or "failed" to "installing"
//   GET  /v1/setup            a SetupResult; while it is "installing", the message is the installer's step
//   PUT  /v1/setup/reboot     unless it is "installing"
//
// The work goes on without the browser, and its result stays until the reboot: a lost answer loses no token or key. A
// join token, a snapshot and the network are checked before a disk is touched. An installation leaves the boot medium
// blank, for the next machine.
class Setup {
 public:
  struct Parts {
    io::Loop& loop;
    io::Network& network;
    Rng& rng;
    Installer& installer;
    const std::vector<machine::AppliedPlace>& places;
    std::string memory_path;  // is that of the last place
    server_files::ServerFiles& server_files;
    const kernel::Beneath* status = nullptr;  // is what the machine service writes; may be null
  };

  explicit Setup(Parts parts);

  // Its own routes, and any other change once a set-up has begun.
  bool handles(const http::Request& request) const;
  io::Task<http::Response> answer(const http::Request& request, http::ResponseWriter& body);
  io::Task<void> run(std::stop_token stop);

 private:
  schema::SetupResult status() const;
  bool begun() const;
  http::Response begin(const http::Request& request);
  io::Task<http::Response> take_snapshot(http::ResponseWriter& body);
  Result<> question_network();
  std::string typed_network() const;
  void keep_typed_uplink();
  io::Task<http::Response> pass_on(std::string request);
  io::Task<Result<std::string>> region_to_join();
  io::Task<Result<std::string>> check_cluster(Secret first_token);
  Result<> leave_files(const kernel::Beneath& place, const std::string& document, const Secret& first_token);
  io::Task<Result<>> install();
  io::Task<Result<>> carry_out();

  Parts parts_;
  io::Event asked_;
  std::stop_token stop_;
  schema::SetupRequest request_;
  std::string browser_;  // is the caller's address, if its request shows that it can answer a question
  std::optional<UploadedSnapshot> snapshot_;
  schema::SetupResult result_;
};

}  // namespace steppe::maintenance

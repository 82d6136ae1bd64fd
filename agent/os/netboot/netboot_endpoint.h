#pragma once

#include <functional>
#include <string>

#include "agent/endpoint/dispatcher.h"
#include "agent/os/netboot/image_files.h"
#include "agent/os/netboot/installed_machines.h"
#include "agent/os/netboot/waiting_room.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/netboot.pb.h"
#include "agent/server/core/core.h"

namespace steppe::netboot {

// The Netboot.* methods: what operators decide, and the leader's answer to a machine that asks to be let in.
//
//   the machine                                  is          and gets
//   has a wrong enrolment key, or is denied      refused
//   is installed, and has only begun to ask      refused     time for its disk to come
//   has the public key that was approved         admitted    a token; with `server`, the key that servers share
//   says an id that is allowed                   admitted    a token: ids prove nothing
//   has the enrolment key                        admitted    a token
//   none of these                                waiting, or refused where the settings say so
//
// A token (agent/server/keyring/introduction.h) is for one name and node pool, lasts minutes, and makes nobody a server.
class NetbootEndpoint {
 public:
  // Adds what this server itself does to a status.
  using Describe = std::function<void(schema::NetbootStatusReply&)>;

  // `core` and `files` outlive it. `server_target`: how many servers the cluster keeps.
  NetbootEndpoint(server::Core& core, ImageFiles& files, size_t server_target, Describe describe)
      : core_(core), files_(files), server_target_(server_target), describe_(std::move(describe)) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;
  using Change = schema::NetbootChangeRequest;

  Done status(const schema::EmptyRequest& request, const Call& call, schema::NetbootStatusReply& reply);
  Done enable(const schema::NetbootEnableRequest& request, const Call& call, schema::GenericReply& reply);
  Done disable(const Change& request, const Call& call, schema::GenericReply& reply);
  Done create_key(const Change& request, const Call& call, schema::NetbootKeyReply& reply);
  Done remove_key(const Change& request, const Call& call, schema::GenericReply& reply);
  Done list(const schema::EmptyRequest& request, const Call& call, schema::NetbootListReply& reply);
  Done allow(const Change& request, const Call& call, schema::NetbootRuleReply& reply);
  Done approve(const Change& request, const Call& call, schema::NetbootRuleReply& reply);
  Done deny(const Change& request, const Call& call, schema::NetbootRuleReply& reply);
  Done forget(const Change& request, const Call& call, schema::GenericReply& reply);
  Done offer(const Change& request, const Call& call, schema::GenericReply& reply);
  Done withdraw(const Change& request, const Call& call, schema::GenericReply& reply);
  Done ask(const schema::NetbootAskRequest& request, const Call& call, schema::NetbootAnswer& reply);

  io::Task<endpoint::Outcome<schema::NetbootImage>> image_to_offer(std::string name);
  Done decide(schema::NetbootRule rule, const Call& call, schema::NetbootRuleReply& reply);
  endpoint::Outcome<WaitingRoom::Machine> waiting_machine(const std::string& name);
  endpoint::Outcome<Secret> secret(std::string_view id);  // empty: there is none
  endpoint::Outcome<schema::NetbootAnswer> let_wait(const schema::NetbootAskRequest& request,
                                                    const std::vector<std::string>& ids);
  io::Task<endpoint::Outcome<std::string>> document_for(const schema::NetbootIdentity& identity, bool as_server,
                                                        std::string ttl);
  Done add_installation(const schema::NetbootIdentity& identity, bool as_server, schema::NetbootDocuments& documents);

  server::Core& core_;
  ImageFiles& files_;
  const size_t server_target_;
  const Describe describe_;
  WaitingRoom waiting_;
  DiskWaits disk_waits_;
};

}  // namespace steppe::netboot

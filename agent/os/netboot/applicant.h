#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "agent/http/client.h"
#include "agent/os/netboot/exchange.h"
#include "init/io/links.h"
#include "init/io/wait.h"

namespace steppe::netboot {

// The machine's side of exchange.h. Loop thread only.
class Applicant {
 public:
  struct Options {
    std::string url;  // of the server; empty: all that answer on the machine's networks are asked
    schema::NetbootAsk ask;  // but for key and proof
    Secret enrolment_key;
    std::function<void(const std::string& line)> say;  // for the console: printable, and each line once
    bool must_confirm = false;  // until a server says that it has started this machine, none is asked
  };
  // What is handed in by reference outlives it.
  Applicant(io::Loop& loop, io::Network& network, io::Links& links, Rng& rng, Options options)
      : loop_(loop), network_(network), links_(links), rng_(rng), options_(std::move(options)) {}

  // Asks until the machine is admitted, or `stop`. A refusal is no end: an operator may think better of it.
  io::Task<Result<schema::NetbootDocuments>> run(std::stop_token stop);
  // Downloads an image from the server that has admitted the machine.
  io::Task<Result<>> download(schema::NetbootImage image, http::BodySink sink);

 private:
  io::Task<std::set<std::string>> find_servers(std::stop_token stop);
  io::Task<Result<schema::NetbootAnswer>> ask(std::string url, std::stop_token stop);
  void say(std::string line);

  io::Loop& loop_;
  io::Network& network_;
  io::Links& links_;
  Rng& rng_;
  Options options_;
  std::set<std::string> said_;
  std::string admitted_by_;  // a URL
};

}  // namespace steppe::netboot

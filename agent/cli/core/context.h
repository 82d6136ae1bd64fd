#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "agent/cli/core/consent.h"
#include "agent/cli/core/flags.h"
#include "agent/cli/core/host_cleanup.h"
#include "agent/cli/core/ui.h"
#include "agent/http/client.h"
#include "agent/tls/tls_stream.h"
#include "init/io/loop.h"

namespace google::protobuf {
class Message;
}

namespace steppe::server_files {
class ServerFiles;
}

namespace steppe::io {
class Scope;
}

namespace steppe::cli {

struct AgentLink;

using Environment = std::map<std::string, std::string, std::less<>>;

// STEPPE_<name> if it is set, else NOMAD_<name>, else "".
std::string setting(const Environment& environment, std::string_view name);

// Reads an answer of the agent. One of another version may know keys that we do not, or have made another kind of one: that
// is passed over, for a command shows what it understands.
Result<> read_answer(std::string_view json, google::protobuf::Message* into);

// What is said of an answer that refuses: "Unexpected response code: 404 (job not found)".
Error refusal(const http::Response& response);

// What a command works with: the loop it runs on, where it prints, and the API of one agent.
class Context {
 public:
  struct Options {
    std::string address;      // http://127.0.0.1:4646
    std::string region;
    std::string space;        // -namespace; "" is the server's default
    std::string token;
  };

  Context(io::Loop& loop, io::Network& network, Rng& rng, Ui& ui, Environment environment);
  ~Context();

  // -address and its like, over the environment. kInvalid for an address that cannot be used.
  Result<> configure(const Flags& flags);

  // As it was called: what its messages tell people to type.
  void set_program(std::string program) { program_ = std::move(program); }
  const std::string& program() const { return program_; }
  // The whole command line behind the program's name.
  void set_line(std::vector<std::string> words) { line_ = std::move(words); }
  const std::vector<std::string>& line() const { return line_; }
  // The command that runs: "job run".
  void set_command(std::string name) { command_ = std::move(name); }
  const std::string& command() const { return command_; }
  // With -t: what print_json() fills in instead of printing.
  void set_output_template(std::string text) { output_template_ = std::move(text); }
  const std::string& output_template() const { return output_template_; }
  // The machine's verbs act on this node from now on, not on the agent that is asked.
  void set_machine(std::string node_id) { machine_ = std::move(node_id); }
  // Goes with every request from now on.
  void add_header(std::string name, std::string value) { headers_.emplace_back(std::move(name), std::move(value)); }
  // Of the last answer: where its next page begins; "" after the last page.
  const std::string& next_token() const { return next_token_; }

  // For explain_denial(): what was asked last, and whether the command has reported "Permission denied" without a reason.
  struct Asked {
    std::string method, path, space;
  };
  const Asked& last_request() const { return last_request_; }
  void note_failure(std::string_view text) { denied_ = text.contains("Permission denied") && !text.contains("Permission denied: "); }
  bool denied() const { return denied_; }

  // What works on servers' files without an agent; null in programs that have no servers' code.
  void set_server_files(server_files::ServerFiles* files) { server_files_ = files; }
  server_files::ServerFiles* server_files() { return server_files_; }
  void set_host_cleanup(HostCleanup cleanup) { host_cleanup_ = std::move(cleanup); }
  const HostCleanup& host_cleanup() const { return host_cleanup_; }

  Consent& consent() { return consent_; }
  Ui& ui() { return ui_; }
  io::Loop& loop() { return loop_; }
  io::Network& network() { return network_; }
  Rng& rng() { return rng_; }
  const Environment& environment() const { return environment_; }
  const Options& options() const { return options_; }
  // Returns the address, or for a host's own context that of a server, which other computers can use.
  io::Task<std::string> public_address();
  void set_namespace(std::string space) { options_.space = std::move(space); }
  // What follows is asked in the region of a job, if that names one.
  void go_to_region(const std::string& of_job) {
    if (!of_job.empty() && of_job != "global") options_.region = of_job;
  }
  int64_t now_ns() const { return loop_.wall().unix_ns; }

  // One request; a status other than 2xx is an error: "Unexpected response code: 404 (job not found)".
  // `path` is literal: segments that users name go through http::percent_encode.
  io::Task<Result<http::Response>> request(std::string method, std::string path, http::Query query, std::string body = {});
  // The same, whatever the status. A write that is refused for its harms is sent again if agree_to() succeeds.
  io::Task<Result<http::Response>> exchange(std::string method, std::string path, http::Query query, std::string body = {});
  io::Task<Result<std::string>> get(std::string path, http::Query query = {});
  // The answer as a message: an object, or with `list_key` an array that becomes this field ("Jobs").
  io::Task<Result<>> get_into(std::string path, http::Query query, google::protobuf::Message* into, std::string list_key = {});
  io::Task<Result<>> put_into(std::string path, http::Query query, const google::protobuf::Message& body, google::protobuf::Message* into);

  struct Read {
    std::string path;
    http::Query query = {};
  };
  // While it lives, and nothing is written, it serves one GET of the same path and query for each of its reads.
  class [[nodiscard]] ReadAhead {
   public:
    ReadAhead(AgentLink& link, std::vector<std::string> lines) : link_(&link), lines_(std::move(lines)) {}
    ReadAhead(ReadAhead&&) = default;
    ~ReadAhead();

   private:
    AgentLink* link_;
    std::vector<std::string> lines_;
  };
  // GETs that coroutines make at the same time share a round trip anyway.
  // This makes the reads in one round trip, for code that then makes them one by one. It never fails: what it lacks is read then.
  io::Task<ReadAhead> read_ahead(std::vector<Read> reads);
  // Returns when the answer to the last read has changed, or that to the last read of one of `paths`. It returns after
  // `most` in any case, for what changes without an index.
  io::Task<void> await_news(Duration most, std::vector<std::string> paths = {});

  // The body piece by piece.
  io::Task<Result<>> stream(std::string path, http::Query query, http::BodySink sink, io::Deadline deadline);
  // The same, with the answer's headers.
  io::Task<Result<http::Headers>> download(std::string path, http::Query query, http::BodySink sink, io::Deadline deadline);
  // Sends a body of `size` bytes with PUT.
  io::Task<Result<>> upload(std::string path, uint64_t size, http::BodySource source, io::Deadline deadline, http::Query query = {});
  io::Task<Result<std::unique_ptr<http::WebSocket>>> websocket(std::string path, http::Query query);

 private:
  http::Request make_request(std::string method, std::string path, http::Query query, std::string body) const;
  io::Task<Result<http::Response>> send(http::Request request);
  io::Task<Result<http::Response>> send_once(const http::Request& request, std::stop_token stop);
  io::Task<Result<http::Response>> send_read(http::Request request);
  io::Task<std::vector<Result<http::Response>>> send_reads(std::vector<http::Request> requests);
  io::Task<Result<>> keep_answer(http::Request read, size_t uses);
  io::Task<void> await_index(std::string path, Duration most, io::Scope& others);
  Result<> read_address(const Flags& flags);
  io::Task<Result<>> use_answering_agent();
  io::Task<Result<http::Target>> target(const http::Request& request);

  io::Loop& loop_;
  io::Network& network_;
  Rng& rng_;
  Ui& ui_;
  const Environment environment_;
  Options options_;
  std::string host_;     // of options_.address; a name or an IP address
  tls::ClientTls tls_;   // for https
  uint16_t port_ = 0;
  http::Target target_;  // without addresses until host_ was looked up
  std::string program_ = "steppe";
  std::string command_;
  std::string machine_;
  std::vector<std::string> line_;
  std::string next_token_;
  mutable Asked last_request_;
  bool denied_ = false;
  Consent consent_;
  http::Headers headers_;
  std::string output_template_;
  server_files::ServerFiles* server_files_ = nullptr;
  HostCleanup host_cleanup_;
  std::unique_ptr<AgentLink> link_;
  bool has_chosen_agent_ = false;  // and so may choose again
  bool may_choose_agent_ = false;  // until the first request, if address and trust are all the saved context's
  std::string silent_agent_;       // the saved context's own address, once another agent stands in for it
};

}  // namespace steppe::cli

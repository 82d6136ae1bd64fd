#include "agent/services/proxy/sidecar_files.h"

#include "init/base/concat.h"
#include "init/json/reader.h"

namespace steppe::proxy {
namespace {

// read() takes the value that begins with the current token, and member() the value of one key of an object.
class FileParser {
 public:
  explicit FileParser(std::string_view text) : reader_(text) {}

  template <class Document>
  Result<Document> parse() {
    Document out;
    advance();
    STEPPE_TRY_VOID(read(out));

    if (advance() != Kind::kEnd) return unexpected("the end");
    return out;
  }

 private:
  using Kind = json::Kind;

  Kind advance() { return token_ = reader_.next(); }
  Result<> skip() { return reader_.skip() ? Result<>() : reader_.error(); }

  Error unexpected(std::string_view wanted) const {
    if (reader_.failed()) return reader_.error();
    return reader_.error_here(concat({"expected ", wanted, ", found ", json::kind_name(token_)}));
  }

  Result<> read(std::string& out) {
    if (token_ != Kind::kString) return unexpected("a string");
    out = reader_.text();
    return {};
  }

  Result<> read(Secret& out) {
    if (token_ != Kind::kString) return unexpected("a string");
    out = Secret(std::string(reader_.text()));
    return {};
  }

  Result<> read(bool& out) {
    if (token_ != Kind::kTrue && token_ != Kind::kFalse) return unexpected("true or false");
    out = token_ == Kind::kTrue;
    return {};
  }

  Result<> read(int64_t& out) {
    const std::optional<int64_t> number = token_ == Kind::kNumber ? reader_.integer() : std::nullopt;
    if (!number) return unexpected("an integer");
    out = *number;
    return {};
  }

  template <class Item>
  Result<> read(std::vector<Item>& out) {
    if (token_ != Kind::kArray) return unexpected("an array");
    while (advance() != Kind::kArrayEnd) STEPPE_TRY_VOID(read(out.emplace_back()));
    return {};
  }

  template <class Object>
  Result<> read(Object& out) {
    if (token_ != Kind::kObject) return unexpected("an object");

    while (advance() == Kind::kKey) {
      const std::string key(reader_.text());
      if (advance() != Kind::kNull) STEPPE_TRY_VOID(member(key, out));
    }
    return token_ == Kind::kObjectEnd ? Result<>() : unexpected("a key");
  }

  Result<> member(const std::string& key, std::map<std::string, bool>& out) { return read(out[key]); }

  Result<> member(const std::string& key, Identity& out) {
    if (key == "Certificate") return read(out.certificate);
    if (key == "Key") return read(out.key);
    if (key == "Authority") return read(out.authority);
    return skip();
  }

  Result<> member(const std::string& key, Routes::Endpoint& out) {
    if (key == "Address") return read(out.address);
    if (key == "Weight") return read(out.weight);
    return skip();
  }

  Result<> member(const std::string& key, Routes::Upstream& out) {
    if (key == "Service") return read(out.service);
    if (key == "Listen") return read(out.listen);
    if (key == "Endpoints") return read(out.endpoints);
    if (key == "Denied") return read(out.denied);
    return skip();
  }

  Result<> member(const std::string& key, Routes::ExposedPath& out) {
    if (key == "Listen") return read(out.listen);
    if (key == "Path") return read(out.path);
    if (key == "Local") return read(out.local);
    return skip();
  }

  Result<> member(const std::string& key, Routes& out) {
    if (key == "Service") return read(out.service);
    if (key == "Listen") return read(out.listen);
    if (key == "Local") return read(out.local);
    if (key == "Metrics") return read(out.metrics);
    if (key == "Outbound") return read(out.outbound);
    if (key == "Upstreams") return read(out.upstreams);
    if (key == "VirtualUpstreams") return read(out.virtual_upstreams);
    if (key == "Exposed") return read(out.exposed);
    if (key == "Sources") return read(out.sources);
    if (key == "OtherSources") return read(out.other_sources);
    return skip();
  }

  json::Reader reader_;
  Kind token_ = Kind::kEnd;
};

}  // namespace

Result<Identity> parse_identity(std::string_view text) { return FileParser(text).parse<Identity>(); }

Result<Routes> parse_routes(std::string_view text) { return FileParser(text).parse<Routes>(); }

}  // namespace steppe::proxy

#include "agent/fetch/registry/pull_order.h"

#include "init/base/text.h"

namespace steppe::registry {

std::string PullOrder::encode() const {
  std::string text;
  json::Writer out(&text);
  out.begin_object();
  write_number(out, "step", static_cast<uint64_t>(step));
  write_text(out, "image", image);
  write_text(out, "url", endpoint.url);
  write_text(out, "repository", endpoint.repository);
  write_text(out, "username", endpoint.username);
  write_text(out, "password", hex(as_bytes(endpoint.password.reveal())));
  write_text(out, "authorization", endpoint.authorization.reveal());
  write_text(out, "authority", endpoint.authority);
  write_text(out, "certificate", endpoint.certificate);
  write_text(out, "key", endpoint.key.reveal());
  write_number(out, "skip_verify", endpoint.skip_verify ? 1 : 0);
  write_text(out, "mirrored_host", endpoint.mirror ? endpoint.mirrored_host : "");
  write_text(out, "diff_id", layer.diff_id);
  write_text(out, "digest", layer.digest);
  write_number(out, "size", layer.size);
  write_number(out, "offset", layer.offset);
  write_text(out, "known_id", known_id);
  write_number(out, "local_builds_only", local_builds_only ? 1 : 0);
  write_number(out, "tries", static_cast<uint64_t>(patience.tries));
  write_number(out, "idle_ns", static_cast<uint64_t>(patience.idle.count()));
  write_number(out, "longest_wait_ns", static_cast<uint64_t>(patience.longest_wait.count()));
  write_text(out, "pinned_tag", pinned_tag);
  write_text(out, "architecture", architecture);
  write_number(out, "keeps_layer", keeps_layer ? 1 : 0);
  write_number(out, "inspects_only", inspects_only ? 1 : 0);
  out.end_object();
  return text;
}

Result<PullOrder> PullOrder::decode(std::string_view text) {
  STEPPE_TRY(const Document in, Document::parse(text));
  return PullOrder{.step = static_cast<Step>(number_at(in, "step")),
                   .image = in.first("image"),
                   .endpoint = {.url = in.first("url"),
                                .repository = in.first("repository"),
                                .username = in.first("username"),
                                .password = Secret(unhex(in.first("password")).value_or("")),
                                .authorization = Secret(in.first("authorization")),
                                .authority = in.first("authority"),
                                .skip_verify = number_at(in, "skip_verify") != 0,
                                .certificate = in.first("certificate"),
                                .key = Secret(in.first("key")),
                                .mirror = !in.first("mirrored_host").empty(),
                                .mirrored_host = in.first("mirrored_host")},
                   .layer = {in.first("diff_id"), in.first("digest"), number_at(in, "size"), number_at(in, "offset")},
                   .known_id = in.first("known_id"),
                   .local_builds_only = number_at(in, "local_builds_only") != 0,
                   .patience = {static_cast<int>(number_at(in, "tries")), Duration(number_at(in, "idle_ns")),
                                Duration(number_at(in, "longest_wait_ns"))},
                   .pinned_tag = in.first("pinned_tag"),
                   .inspects_only = number_at(in, "inspects_only") != 0,
                   .architecture = in.first("architecture"),
                   .keeps_layer = number_at(in, "keeps_layer") != 0};
}

std::string encode_pull_answer(const Result<PullAnswer>& answer) {
  std::string text;
  json::Writer out(&text);
  out.begin_object();
  if (answer.ok()) {
    if (!answer->image.id.empty()) answer->image.write(out);
    write_text(out, "authorization", answer->authorization.reveal());
    write_number(out, "credentials_sent", answer->credentials_sent ? 1 : 0);
    std::vector<std::string> documents;
    documents.reserve(answer->documents.size());
    for (const std::string& document : answer->documents) documents.push_back(base64(as_bytes(document)));
    write_texts(out, "documents", documents);
    write_text(out, "tag_digest", answer->digest);
    write_texts(out, "notes", answer->unpacked.notes);
    std::string opaque;  // file names need not be UTF-8
    for (const std::string& path : answer->unpacked.opaque) opaque += "/" + path + '\0';
    write_text(out, "opaque", base64(as_bytes(opaque)));

    out.key("devices");
    out.begin_array();
    for (const LayerDevice& device : answer->unpacked.devices) {
      out.begin_object();
      write_text(out, "path", base64(as_bytes(device.path)));
      write_number(out, "block", device.block ? 1 : 0);
      write_number(out, "number", device.number);
      out.end_object();
    }
    out.end_array();
  } else {
    write_number(out, "code", static_cast<uint64_t>(answer.error().code()));
    write_text(out, "error", answer.error().message());
  }
  out.end_object();
  return text;
}

Result<PullAnswer> decode_pull_answer(std::string_view text) {
  STEPPE_TRY(const Document in, Document::parse(text));
  if (const std::string error = in.first("error"); !error.empty()) {
    const auto code = static_cast<Code>(std::min(number_at(in, "code"), static_cast<uint64_t>(kLastCode)));
    return {code, to_utf8(error.substr(0, 1000))};
  }
  PullAnswer out{.authorization = Secret(in.first("authorization")),
                 .credentials_sent = number_at(in, "credentials_sent") != 0};
  if (!in.first("id").empty()) {
    STEPPE_TRY(out.image, Image::read(in));
  }
  for (const std::string& document : texts_at(in, "documents")) {
    STEPPE_TRY(out.documents.emplace_back(), unbase64(document));
  }
  out.digest = in.first("tag_digest");
  out.unpacked.notes = texts_at(in, "notes");
  STEPPE_TRY(const std::string opaque, unbase64(in.first("opaque")));
  for (const std::string_view path : split(opaque, '\0')) {
    if (!path.empty()) out.unpacked.opaque.emplace_back(path);
  }

  for (const Document* device : in.all("devices")) {
    STEPPE_TRY(std::string path, unbase64(device->first("path")));
    out.unpacked.devices.push_back({std::move(path), number_at(*device, "block") != 0, number_at(*device, "number")});
  }
  return out;
}

}  // namespace steppe::registry

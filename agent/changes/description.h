#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/endpoint/caller.h"
#include "agent/schema/changes.pb.h"

// What a record says of a request and its reply. Only fields on a list of names are read, and never an error's text,
// which may quote the request. So a new field of a request cannot bring a secret into a record.
namespace steppe::changes {

// Valid UTF-8 of a bounded length, on one line.
std::string clipped(std::string_view text);
// Adds a word to a text that has spaces between its words, unless the text has it.
void add_word(std::string& text, std::string_view word);

// Sets action, namespace, object and detail, and the ids that servers know names for.
void describe_request(const endpoint::Row& row, const endpoint::Message& request, schema::ChangeDraft& draft);

// Sets the result, and adds what the call has made. Returns false if the reply says that nothing was done.
bool describe_reply(const endpoint::Message& reply, schema::ChangeDraft& draft);

// A record for each job that a reply of Folder.Apply names, so that the job's team sees it.
std::vector<schema::ChangeDraft> drafts_of_folder(const endpoint::Message& reply, const schema::ChangeDraft& whole);

}  // namespace steppe::changes

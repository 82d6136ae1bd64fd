#pragma once

#include <ostream>
#include <string>
#include <vector>

#include "init/upgrade/esp/machine_slots.h"

namespace steppe::esp {

// steppe-node slots [PLACES] VERB [WORDS], the one hand that changes the slots; its callers are PID 1 (boot) and the agent:
//
//   boot               at every start: repairs what a power cut left, tells PID 1 when this start is a
//                      trial, by the loader's word where the slots cannot be seen; otherwise goes on with a change of Secure Boot's keys (firmware_update.h). Reads no image unless there is something
//                      to repair. Ends with 0 whatever it finds
//   list               what lies in the slots, and the extensions
//   stage FILE         the image is judged, written and read back; -downgrade allows an older one
//                      an extension's file: it is kept on the state partition (kept_extensions.h), with or without slots
//   remove EXTENSION   such a one, by name or digest, that no image here needs
//   rebuild BASE DELTA FILE SIZE
//                      writes FILE from a delta and the image or extension with the digest BASE; it changes no slot
//   try VERSION        an image that lies there is tried at the next start; -downgrade as above
//   bless              the running trial is good; PID 1 is told
//   revert             away from what runs
//   return-try         a restart that people asked for costs no try
//   forgive DIGEST     a refused image may be staged again
//
// On a Raspberry Pi the same verbs act on the two sides of its card (card_slots.h).
//
// Prints one JSON object on standard output, in the shape of the machine API (agent/schema/machine.proto): a list for `list`; else
// {"Summary": ..., "Reboot": ""|"firmware"|"tryboot"}; on failure {"Error": {"Code": ..., "Message": ...}} and exit code 1. Lines for the
// log go to standard error. 2 for words that it does not know. Before VERB: -efi DIR, -efivars DIR and -run DIR name other places than
// /efi, /sys/firmware/efi/efivars and /run/steppe (the running image's manifest, keys, the lock).
int slots_command(const std::vector<std::string>& words, Places places = {});

}  // namespace steppe::esp

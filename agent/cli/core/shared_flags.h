#pragma once

#include <vector>

#include "agent/cli/core/command.h"

// Flags that mean the same in several commands.
namespace steppe::cli {

// On a command of our own, this is consent to every harm (consent.h).
inline constexpr Spec kConsent{"yes", kSwitch, "agree to every harm, and ask nothing"};
inline constexpr Spec kDetach{"detach", kSwitch, "return at once, print the evaluation's id"};
inline constexpr Spec kVerbose{"verbose", kSwitch, "full ids and more details"};
inline constexpr Spec kJson{"json", kSwitch, "print JSON"};
inline constexpr Spec kTemplate{"t", kText, "print by this Go template"};
inline constexpr Spec kFilter{"filter", kText, "filter expression"};
inline constexpr Spec kPerPage{"per-page", kText, "page size"};
inline constexpr Spec kPageToken{"page-token", kText, "where to go on"};
inline constexpr Spec kUi{"ui", kSwitch, "kept for compatibility: there is no page to open yet"};
inline constexpr Spec kTail{"n", kText, "how many lines from the end (default 200)"};
inline constexpr Spec kReason{"reason", kText, "why, kept with the machine's log"};
inline constexpr Spec kDowngrade{"downgrade", kSwitch, "allow an image older than the good ones"};
inline constexpr Spec kWipe{"wipe", kSwitch, "what is on the disk may be destroyed"};
inline constexpr Spec kSha256{"sha256", kText, "with a URL, which the machine fetches: the file's digest"};
inline constexpr Spec kLoader{"loader", kText, "its boot loader (default: NAME.loader beside NAME.efi)"};
inline constexpr Spec kKeepConfig{"keep-config", kSwitch, "all but the machine's configuration"};
inline constexpr Spec kTask{"task", kText, "name of the task"};
inline constexpr Spec kGroup{"group", kText, "name of the group, with -job"};
inline constexpr Spec kJob{"job", kSwitch, "the argument is a job: any of its allocations"};
inline constexpr Spec kOut{"out", kText,
                           "go-template, hcl, json, none or table; without it json, on a terminal for people"};
inline constexpr Spec kOutTemplate{"template", kText, "with -out=go-template: the template"};
inline constexpr Spec kQuiet{"quiet", kSwitch, "say nothing"};
inline constexpr Spec kShort{"short", kSwitch, "only the outline"};

inline void add_rows(std::vector<Command>& all, const std::vector<Command>& rows) {
  all.insert(all.end(), rows.begin(), rows.end());
}

// `base`, then `more`.
inline std::vector<Spec> with(std::vector<Spec> more, std::vector<Spec> base = {}) {
  base.insert(base.end(), more.begin(), more.end());
  return base;
}

}  // namespace steppe::cli

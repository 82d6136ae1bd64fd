# Sizes, functions, banned calls and header manners of C and C++ files. One finding a line:
# path:line: [rule] text

function report(line, rule, text) { printf "%s:%d: [%s] %s\n", path, line, rule, text }

# Code without string contents, character literals and comments.
function strip(text,   out) {
  gsub(/\\\\/, "", text); gsub(/\\"/, "", text); gsub(/\\'/, "", text)
  gsub(/"[^"]*"/, "\"\"", text); gsub(/'[^']'/, "' '", text)
  if (in_comment) { if (text ~ /\*\//) { sub(/^.*\*\//, "", text); in_comment = 0 } else return "" }
  gsub(/\/\*.*\*\//, "", text)
  if (text ~ /\/\*/) { sub(/\/\*.*$/, "", text); in_comment = 1 }
  sub(/\/\/.*$/, "", text)
  return text
}

function finish() {
  if (path == "") return
  limit = path ~ /\.h$/ ? 400 : 1000
  if (lines > limit) report(1, "file-size", lines " lines, at most " limit)
  if (path ~ /\.h$/ && !pragma) report(1, "pragma-once", "a header starts with #pragma once")
}

BEGIN {
  namespaced = "((job|alloc|volume|var|deployment|eval|container volume) |backup (restore|list)|compose (down|logs|ps)|content upload|health -job)"
}

FNR == 1 {
  finish()
  path = FILENAME; lines = 0; depth = 0; pragma = 0; in_comment = 0; function_start = 0; pending = ""; raw_string = ""; first_include = ""
  test = path ~ /_test\.cc$|\/test_[a-z_]*\.h$|_test_[a-z_]*\.h$/ || path ~ /^tests\// || path ~ /^bench\//
  # The backends and the ground floor may talk to the kernel; nobody else.
  kernel_room = path ~ /^init\/io\// || path ~ /^init\/sys\// || path ~ /^drivers\/(executor|isolate|devices\/program)\// || path ~ /^init\/(boot|pid1|supervise)\//
  header = path ~ /\.h$/
}

{
  lines = FNR
  if ($0 ~ /^#pragma once/) pragma = 1
  if (raw_string != "") { if (index($0, raw_string)) raw_string = ""; next }
  if (match($0, /R"[A-Za-z]*\(/)) {
    mark = substr($0, RSTART + 2, RLENGTH - 3); rest = substr($0, RSTART + RLENGTH)
    if (!index(rest, ")" mark "\"")) raw_string = ")" mark "\""
  }
  if ($0 ~ /^#include/) {
    if (first_include == "") {
      first_include = $2
      own = path; sub(/(_main)?\.cc$/, ".h", own)
      if (path ~ /\.cc$/ && !test && (getline unused < own) >= 0) {
        close(own)
        if (first_include != "\"" own "\"") report(FNR, "own-header-first", "the first include is " own)
      }
    }
    if ($2 ~ /^"\.\.?\//) report(FNR, "include-path", "headers are included by their path from the root")
    if (header && !test && ($2 ~ /^<(regex|iostream)>/ || $2 ~ /^<boost\/(asio|beast)/))
      report(FNR, "heavy-include", $2 " in a header")
    next
  }
  if ($0 ~ /^[ \t]*$/) blank_lines++
  text = strip($0)
  if (text == "") next

  if (!test && !kernel_room) {
    if (text ~ /(^|[^_a-zA-Z0-9.>:])(::)?(clock_gettime|gettimeofday|time|localtime|gmtime)\(/ && (text !~ /[a-zA-Z_>&\*] +(time)\(/ || text ~ /return +time\(/))
      report(FNR, "banned-clock", "time comes from an injected Clock")
    if (text ~ /(system_clock|steady_clock|high_resolution_clock)::now/) report(FNR, "banned-clock", "time comes from an injected Clock")
    if (text ~ /(^|[^_a-zA-Z0-9.>:])(rand|srand|getrandom)\(|(^|[^_a-zA-Z0-9.>:])random\(\)|std::(random_device|mt19937)/) report(FNR, "banned-rand", "chance comes from an injected Rng")
    if (text ~ /(^|[^_a-zA-Z0-9.>:])(::)(socket|connect|bind|listen|accept4?|recv|send|recvfrom|sendto)\(/ || text ~ /(^|[^_a-zA-Z0-9.>:])(socket|accept4|recvfrom|sendto)\(/)
      report(FNR, "banned-socket", "sockets belong to init/io")
    if (text ~ /std::(i|o)?fstream|(^|[^_a-zA-Z0-9.>:])(::)?(fopen|openat?|creat)\(/ && text !~ /[a-zA-Z_>&\*] +open\(/)
      report(FNR, "banned-file", "files belong to init/io or init/sys")
    if (text ~ /std::(this_thread::sleep|jthread)|(^|[^_a-zA-Z0-9.>:])(usleep|nanosleep|sleep)\(/) report(FNR, "banned-sleep", "waits are io::sleep_until with a stop token")
  }
  if (!test && path ~ /^agent\// && path !~ /^agent\/state\/tables\// && text ~ /ParseFromString\([a-z_]+(\.|->)value\(\)\)/)
    report(FNR, "hand-decoded", "rows are decoded by their table (agent/state/tables/tables.h)")
  if (!test && match(text, /k(Homes|Standbys|VolumeMoves|BackupRepositories)\.(put|erase)\(|(put|erase)\(tables::k(Homes|Standbys|VolumeMoves|BackupRepositories),/)) {
    table = substr(text, RSTART, RLENGTH)
    writer = table ~ /kHomes/ ? "agent/volumes/homes.cc" : table ~ /kStandbys/ ? "agent/server/standby/" : table ~ /kVolumeMoves/ ? "agent/server/volumes/" : "agent/server/backups/"
    if (index(path, writer) != 1) report(FNR, "second-writer", "only " writer " writes this table of a data set")
  }
  # A whole command, or one with a value, will be pasted. Its bare name in backticks is only a mention.
  if (!test && path ~ /^agent\// && $0 ~ ("\"[^\"]*`(steppe [{]|(steppe|[{][0-9]?[}]) " namespaced "|" namespaced "[^`\"]*[{])") &&
      $0 !~ /job (init|run|plan)|restore -all/)
    report(FNR, "advised-command", "build it with CommandLine (agent/model/advice), which adds the namespace and quotes")
  if (!test && path ~ /^agent\/cli\//) {
    if (path !~ /\/core\/input_file\.cc$/ && text ~ /(read_path|read_host_file)\(/)
      report(FNR, "command-input", "commands read files by agent/cli/core/input_file.h")
    # A task's own logs, files and terminal are passed on unchanged.
    if (path !~ /\/(core\/(ui\.cc|command\.h)|alloc\/alloc_(fs|exec)\.cc)$/ &&
        text ~ /ui(_|\(\))?(\.|->)raw(_error)?\(|[^_a-z](printer|f?printf|f?puts|fwrite)\(|std::(cout|cerr|print)/)
      report(FNR, "command-output", "commands print by Ui's line(), text() or document(), which filter control characters")
  }
  # Privileged code resolves names under directory descriptors, never by path strings.
  if (!test && path ~ /^drivers\/(executor|isolate)\// && text ~ /(^|[^_a-zA-Z0-9.>:])(::)?(open|fopen|unlink|rename|chmod|chown|mkdir|rmdir|symlink)\(/ &&
      text !~ /[^_a-zA-Z]open\(\)/ && (text !~ /[a-zA-Z_>&\*] +[a-z]+\(/ || text ~ /return +[a-z:]+\(/))
    report(FNR, "string-path", "privileged code resolves paths under a directory descriptor (the *at calls)")
  if (text ~ /throw / && !test && text !~ /nothrow/) report(FNR, "throw", "errors are values: Result")

  # Functions: a block opened by a line (or a pending signature) with ')' outside any other function.
  opens = gsub(/\{/, "{", text); closes = gsub(/\}/, "}", text)
  if (!function_start && opens > closes) {
    signature = pending " " text
    if (signature !~ /(^|[^a-zA-Z_])(namespace|class|struct|enum|union|extern)([^a-zA-Z_]|$)/ && signature ~ /\)/ && signature !~ /=[ ]*\{/ && signature !~ /=[ ]*$/) {
      function_start = FNR; function_depth = depth; blank_lines = 0
    }
  }
  depth += opens - closes
  if (function_start && depth <= function_depth) {
    # Blank lines between its steps are not counted.
    size = FNR - function_start + 1 - blank_lines
    if (size > 70) report(function_start, "function-size", size " lines, at most 70")
    function_start = 0
  }
  if (text ~ /[;{}]/) pending = ""; else pending = pending " " text
}

END { finish() }

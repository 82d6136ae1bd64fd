# Who may include whom. Arguments: the file `layers`, the rooms' CMakeLists.txt files, then the code. A room may include itself, the ROOMS of its
# CMakeLists.txt (TEST_ROOMS too in tests), and those must obey the directions below.

function room_of(path,   parts, n, i, candidate) {
  n = split(path, parts, "/")
  for (i = n - 1; i >= 1; i--) {
    candidate = parts[1]
    for (j = 2; j <= i; j++) candidate = candidate "/" parts[j]
    if (candidate in declared) return candidate
  }
  return ""
}
function top(room) { sub(/\/.*/, "", room); return room }

# init <- drivers <- agent; init <- image; tests, bench and tools see all, nothing sees them.
function direction_ok(from, to,   a, b) {
  if (from == to) return 1
  a = top(from); b = top(to)
  if (a == "tests" || a == "bench" || a == "tools") return 1
  if (b == "tests" || b == "bench" || b == "tools" || b == "image") return a == b
  if (a == b) return inside_ok(from, to)
  if (b == "init") return 1
  if (b == "drivers") return a == "agent" && (from == "agent/main" || to == "drivers/api")
  return 0
}
function folder(room,   parts) { split(room, parts, "/"); return parts[2] }
function is_below(from, to) { return folder(from) in depth && folder(to) in depth && depth[folder(to)] > depth[folder(from)] }

function inside_ok(from, to) {
  if (top(from) == "agent" && folder(from) != folder(to) && !is_below(from, to)) return 0
  if (from ~ /^agent\/(client|fetch)(\/|$)/ && to ~ /^agent\/(server|state|raft|scheduler)(\/|$)/) return 0
  if (from ~ /^agent\/(cli|ui)(\/|$)/ && to ~ /^agent\/(server|monitoring|state|raft|scheduler|client|endpoint|rpc)(\/|$)/) return 0
  if (from == "agent/client/network" && to ~ /^agent\/client(\/|$)/) return 0
  # A top folder wires its subjects, which do not see it. A few folders drive the wired whole and so stand above it.
  if (to ~ /^agent\/(server|client|cli)$/ && index(from, to "/") == 1) return from ~ /^agent\/(server\/membership|client\/(api|container_tools|node_logs))$/
  if (from ~ /^agent\/(server|cli)\/core$/ && to ~ /^agent\/(server|cli)\//) return 0
  if (from == "agent/state" && to == "agent/endpoint") return 0
  if (from == "agent/scheduler" && to ~ /^agent\/(http|endpoint|raft)/) return 0
  if (from ~ /^drivers\/(raw_exec|exec|java|qemu|oci|mock)$/ && to ~ /^drivers\/(raw_exec|exec|java|qemu|oci|mock)$/) return 0
  if (from ~ /^init\/base/) return 0
  return 1
}

# The runners, and all that they may include, know hooks only by their interface (agent/client/hooks). What they may include
# is listed, so that a new feature needs no entry here. The client's context and drivers/api have headers of both kinds.
function serves_runners(file) {
  return file ~ /^agent\/client\/(alloc|task|hooks)\// || file ~ /^agent\/client\/context\/client_context\.h$/
}
function is_feature(header) {
  if (header ~ /^(init|agent\/lib\/url)\// || header ~ /^agent\/client\/(alloc|task|hooks|lifecycle|store)\//) return 0
  if (header ~ /^agent\/client\/context\/(alloc_dir|client_context|disk_sync|leftovers|task_env|task_group)\.h$/) return 0
  return header !~ /^(agent\/client\/link\/server_link|agent\/model\/group_data|drivers\/api\/driver|agent\/schema\/(alloc|job|node|nodes)\.pb)\.h$/
}

FILENAME ~ /\/layers$/ {
  if ($1 != "#") for (i = 1; i <= NF; i++) depth[$i] = FNR
  next
}

FILENAME ~ /CMakeLists\.txt$/ {
  room = FILENAME; sub(/\/?CMakeLists\.txt$/, "", room)
  if (room == "") next
  declared[room] = 1
  text = $0; sub(/#.*/, "", text); gsub(/[()]/, " & ", text)
  n = split(text, word, /[ \t]+/)
  for (i = 1; i <= n; i++) {
    if (word[i] ~ /^(ROOMS|TEST_ROOMS|SYSTEM|SOURCES|TEST_SYSTEM)$/) mode[room] = word[i]
    else if (word[i] == ")") mode[room] = ""
    else if (mode[room] == "ROOMS" && word[i] ~ /\//) { allowed[room, word[i]] = 1; listed[room] = listed[room] " " word[i] }
    else if (mode[room] == "TEST_ROOMS" && word[i] ~ /\//) test_allowed[room, word[i]] = 1
  }
  next
}

# Whether `goal` can be reached from `room` by ROOMS.
function reaches(room, goal,   next_rooms, count, i) {
  if ((goal, room) in visited) return 0
  visited[goal, room] = 1
  count = split(room in listed ? listed[room] : "", next_rooms, " ")
  for (i = 1; i <= count; i++) {
    if (next_rooms[i] != room && (next_rooms[i] == goal || reaches(next_rooms[i], goal))) return 1
  }
  return 0
}

FNR == 1 && !checked {
  checked = 1
  for (room in declared) if (top(room) == "agent" && !(folder(room) in depth))
    printf "%s/CMakeLists.txt:1: [folder-layer] agent/%s is in no layer of tools/tidy/layers\n", room, folder(room)
  for (room in listed) {
    count = split(listed[room], rooms, " ")
    for (i = 1; i <= count; i++) if (!direction_ok(room, rooms[i]))
      printf "%s/CMakeLists.txt:1: [room-direction] %s may not include %s\n", room, room, rooms[i]
    if (reaches(room, room)) printf "%s/CMakeLists.txt:1: [room-cycle] %s depends on itself through its ROOMS\n", room, room
  }
}

/^#include "/ {
  target = $2; gsub(/"/, "", target)
  in_test = FILENAME ~ /_(test|fuzz)\.cc$|\/test_[a-z_]*\.h$|_test_[a-z_]*\.h$/
  if (!in_test && serves_runners(FILENAME) && is_feature(target))
    printf "%s:%d: [runner-feature] %s belongs to a feature: make that a hook (agent/client/hook_list.cc)\n", FILENAME, FNR, target
  if (target ~ /\.pb\.h$/) next
  from = room_of(FILENAME); to = room_of(target)
  if (from == "" || to == "" || from == to) next
  is_test = in_test || from ~ /^(tests|bench|tools)\//
  if (is_test) next
  if (!direction_ok(from, to)) printf "%s:%d: [room-direction] %s may not include %s\n", FILENAME, FNR, from, to
  else if (!((from, to) in allowed)) printf "%s:%d: [room-undeclared] %s does not name %s in its ROOMS\n", FILENAME, FNR, from, to
}

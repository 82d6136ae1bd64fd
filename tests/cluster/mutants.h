#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "tests/cluster/servers.h"

namespace steppe::cluster {

// Planted bugs: each is a way to lose, invent or double something that a run must find. They live between the parts of an
// agent, in the simulated disk, in the model of a client, or in what the test program links in place of a function; none is
// in the product.
enum class Mutant : uint8_t {
  kNone,
  // Disks
  kIdentityIsNotSynced,  // who the server is counts before it is durable
  kIdentityNameIsNotSynced,  // its file is, its name is not
  kLogIsNotSynced,
  // What is asked of servers
  kFollowerAnswersReads,
  kLeaderDoesNotAskWhetherItLeads,  // before it answers a read
  kReadIsRemembered,  // for a second
  kWriteIsTriedAgain,  // after an answer that says that it may have been done
  kUncertainIsSaidToBeUndone,
  kRegisterIsDoneTwice,
  kRegisterIsAnsweredTooEarly,
  kEnforceIndexIsDropped,
  kEnforceIndexIsCheckedBeforeTheLogOnly,
  kStopIsAnsweredUndone,
  kAllocUpdateIsAnsweredUndone,  // one in five
  kHeartbeatEndsAtAFollower,
  kNewLeaderForgetsTheNodes,
  // Who is a server
  kFoundersDoNotPromise,
  kRaftIdIsGivenTwice,
  kJoinIsNotWritten,
  kRemovalIsAnsweredUndone,
  // State and plans
  kPlanIsNotChecked,  // against what was placed since
  kFitIsNotChecked,  // neither room nor ports
  kOneServerSkipsAnEntry,
  // What operators meet (operator.h)
  kJoiningIsOneWay,  // a server knows only those that it has dialled
  kReinstalledServerVotesTwice,
  kDeadServersStayVoters,
  kClientKeepsItsIndex,  // whatever history the servers have
  kClientStaysWithItsServer,
  // Services (steady.h)
  kRegisteringWithdrawsServices,
  kWholeCopyLacksIntentions,
  // Data (data_seed.h)
  kEndedTaskStillWrites,
  kVolumeIsDeletedWithItsTask,
  kHomesAreNotStored,
  kLeaseIsNotEnforced,
  kTaskWritesToItsMoment,
  kBackupMissesChanges,
  kRestoreBlanksAVolume,
  kEndOfPredecessorWakesNobody,
  // Fleets (fleet_seed.h)
  kNodeIgnoresLocks,
  kNodeDownloadsNothingAhead,
  kFailuresHoldNothingUp,
  kBrokenDeviceCounts,  // against the version
  // Clients
  kClientForgetsAnAlloc,  // when it restarts
  kClientForgetsWhatIsOver,
  kClientForgetsWhoItIs,
  kClientSkipsWhatItCouldNotFetch,
  kClientDoesNotStop,
  kClientTellsTheEndTooEarly,
  kClientLosesUpdates,
  kClientBelievesAnyServer,  // of the allocs that it should have
  kCount,
};

std::string_view mutant_name(Mutant mutant);

// What is planted in a server's program and disks.
SimServer::Seams plant(Mutant mutant);
void plant_in_disks(Mutant mutant, SimServer& server);
// What a client asks instead of its Router; null: that.
std::unique_ptr<endpoint::Caller> plant_in_client(Mutant mutant, endpoint::Caller& router);
// What a client's Router asks instead of `routes`; null: those.
std::unique_ptr<endpoint::Reach> plant_in_routes(Mutant mutant, endpoint::Reach& routes);

// For as long as it lives, the functions that this program links in place of the product's have this bug.
class Linked {
 public:
  explicit Linked(Mutant mutant);
  ~Linked();
  Linked(const Linked&) = delete;
};

}  // namespace steppe::cluster

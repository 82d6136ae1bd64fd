#pragma once

// The messages that tables.h names. Whoever reads or writes a table includes the definition of its message.
namespace steppe::schema {

class ACLAuthMethod;
class ACLBindingRule;
class ACLOneTimeToken;
class ACLPolicy;
class ACLRole;
class ACLToken;
class AgentRefusal;
class AutopilotConfiguration;
class BackupRepository;
class BackupSettings;
class CSIPluginInstance;
class CSIVolume;
class CertificateExpiry;
class ChannelRecord;
class ClusterAuthority;
class ClusterMember;
class ClusterRecord;
class Condition;
class ConnectAuthority;
class Home;
class HomeSettings;
class HostVolume;
class Image;
class ImageShare;
class Intention;
class IntroducedNodeRecord;
class JobDenials;
class JobScalingEvents;
class JobTags;
class JoinTokenRecord;
class KvRecord;
class KvSession;
class Lease;
class LockDelay;
class LogOriginRecord;
class MachineReport;
class NamespaceView;
class NetbootRule;
class NetbootSettings;
class NodeHold;
class NodeHolderRecord;
class NodeReplacementRecord;
class NodeStay;
class NotificationTarget;
class Profile;
class QueuedMeta;
class QuotaSpec;
class RollingRestart;
class Rollout;
class RolloutNode;
class RootKeyRecord;
class ServerRecord;
class ServiceSet;
class SnapshotScheduleStatus;
class Standby;
class StandbySettings;
class StickyClaim;
class TaskFailure;
class VariableRecord;
class VolumeMove;

}  // namespace steppe::schema

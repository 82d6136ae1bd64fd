#include "agent/cli/core/api_types.h"

namespace steppe::cli {

// One type a paragraph: its name, then NAME=KIND of each field, sorted; `?` after a name: left out when empty.
// Kinds: s text, i integer, f float, b boolean, t time, y bytes, a anything, a type's name; before them * pointer,
// [ list, { map from text.
constinit const std::string_view kApiTypes = R"(
ACLAuthMethod: Config=*ACLAuthMethodConfig CreateIndex=i CreateTime=t Default=b MaxTokenTTL=s ModifyIndex=i ModifyTime=t
  Name=s TokenLocality=s TokenNameFormat=s Type=s
ACLAuthMethodConfig: AllowedRedirectURIs=[s BoundAudiences=[s BoundIssuer=[s ClaimMappings={s ClockSkewLeeway=s
  DiscoveryCaPem=[s ExpirationLeeway=s JWKSCACert=s JWKSURL=s JWTValidationPubKeys=[s ListClaimMappings={s
  NotBeforeLeeway=s OIDCClientAssertion=a OIDCClientID=s OIDCClientSecret=s OIDCDisableUserInfo=b OIDCDiscoveryURL=s
  OIDCEnablePKCE=b OIDCScopes=[s SigningAlgs=[s VerboseLogging=b
ACLAuthMethodListStub: CreateIndex=i Default=b ModifyIndex=i Name=s Type=s
ACLBindingRule: AuthMethod=s BindName=s BindType=s CreateIndex=i CreateTime=t Description=s ID=s ModifyIndex=i
  ModifyTime=t Selector=s
ACLBindingRuleListStub: AuthMethod=s CreateIndex=i Description=s ID=s ModifyIndex=i
ACLPolicy: CreateIndex=i Description=s JobACL=*JobACL ModifyIndex=i Name=s Rules=s
ACLPolicyListStub: CreateIndex=i Description=s JobACL=*JobACL ModifyIndex=i Name=s
ACLRole: CreateIndex=i Description=s ID=s ModifyIndex=i Name=s Policies=[*ACLRolePolicyLink
ACLRolePolicyLink: Name=s
ACLToken: AccessorID=s CreateIndex=i CreateTime=t ExpirationTTL=s ExpirationTime?=*t Global=b ModifyIndex=i Name=s
  Policies=[s Roles=[*ACLTokenRoleLink SecretID=s Type=s
ACLTokenListStub: AccessorID=s CreateIndex=i CreateTime=t ExpirationTime?=*t Global=b ModifyIndex=i Name=s Policies=[s
  Roles=[*ACLTokenRoleLink Type=s
ACLTokenRoleLink: ID=s Name=s
Action: Args=[s Command=s Name=s
Affinity: LTarget=s Operand=s RTarget=s Weight=*i
AgentMember: Addr=s DelegateCur=i DelegateMax=i DelegateMin=i Name=s Port=i ProtocolCur=i ProtocolMax=i ProtocolMin=i
  Status=s Tags={s
AgentSelf: config={a member=AgentMember stats={{s
AllocCheckStatus: Check=s Group=s ID=s Mode=s Output=s Service=s Status=s StatusCode=i Task=s Timestamp=i
AllocDeploymentStatus: Canary=b Healthy=*b ModifyIndex=i Timestamp=t
AllocNetworkStatus: Address=s AddressIPv6=s DNS=*DNSConfig InterfaceName=s
AllocatedCpuResources: CpuShares=i
AllocatedDeviceResource: DeviceIDs=[s Name=s Type=s Vendor=s
AllocatedMemoryResources: MemoryMB=i MemoryMaxMB=i
AllocatedResources: Shared=AllocatedSharedResources Tasks={*AllocatedTaskResources
AllocatedSharedResources: DiskMB=i Networks=[*NetworkResource Ports=[PortMapping
AllocatedTaskResources: Cpu=AllocatedCpuResources Devices=[*AllocatedDeviceResource Memory=AllocatedMemoryResources
  Networks=[*NetworkResource
Allocation: AllocModifyIndex=i AllocatedResources=*AllocatedResources ClientDescription=s ClientStatus=s CreateIndex=i
  CreateTime=i DeploymentID=s DeploymentStatus=*AllocDeploymentStatus DesiredDescription=s DesiredStatus=s
  DesiredTransition=DesiredTransition EvalID=s FollowupEvalID=s ID=s Job=*Job JobID=s Metrics=*AllocationMetric
  ModifyIndex=i ModifyTime=i Name=s Namespace=s NetworkStatus=*AllocNetworkStatus NextAllocation=s NodeID=s NodeName=s
  PreemptedAllocations=[s PreemptedByAllocation=s PreviousAllocation=s RescheduleTracker=*RescheduleTracker
  Resources=*Resources Services={s TaskGroup=s TaskResources={*Resources TaskStates={*TaskState
AllocationListStub: AllocatedResources?=*AllocatedResources ClientDescription=s ClientStatus=s CreateIndex=i
  CreateTime=i DeploymentStatus=*AllocDeploymentStatus DesiredDescription=s DesiredStatus=s EvalID=s FollowupEvalID=s
  ID=s JobID=s JobType=s JobVersion=i ModifyIndex=i ModifyTime=i Name=s Namespace=s NextAllocation=s NodeID=s
  NodeName=s PreemptedAllocations=[s PreemptedByAllocation=s RescheduleTracker=*RescheduleTracker TaskGroup=s
  TaskStates={*TaskState
AllocationMetric: AllocationTime=i ClassExhausted={i ClassFiltered={i CoalescedFailures=i ConstraintFiltered={i
  DimensionExhausted={i NodePool=s NodesAvailable={i NodesEvaluated=i NodesExhausted=i NodesFiltered=i NodesInPool=i
  QuotaExhausted=[s ResourcesExhausted={*Resources ScoreMetaData=[*NodeScoreMeta Scores={f
Attribute: Bool?=*b Float?=*f Int?=*i String?=*s Unit=s
AutopilotConfiguration: CleanupDeadServers=b CreateIndex=i DisableUpgradeMigration=b EnableCustomUpgrades=b
  EnableRedundancyZones=b LastContactThreshold=i MaxTrailingLogs=i MinQuorum=i ModifyIndex=i ServerStabilizationTime=i
AutopilotUpgrade: OtherVersionNonVoters=[s OtherVersionReadReplicas=[s OtherVersionVoters=[s
  RedundancyZones={AutopilotZoneUpgradeVersions Status=s TargetVersion=s TargetVersionNonVoters=[s
  TargetVersionReadReplicas=[s TargetVersionVoters=[s
AutopilotZone: FailureTolerance=i Servers=[s Voters=[s
AutopilotZoneUpgradeVersions: OtherVersionNonVoters=[s OtherVersionVoters=[s TargetVersionNonVoters=[s
  TargetVersionVoters=[s
CNIConfig: Args={s
CSIControllerInfo: SupportsAttachDetach=b SupportsClone=b SupportsCondition=b SupportsCreateDelete=b
  SupportsCreateDeleteSnapshot=b SupportsExpand=b SupportsGet=b SupportsGetCapacity=b SupportsListSnapshots=b
  SupportsListVolumes=b SupportsListVolumesAttachedNodes=b SupportsReadOnlyAttach=b
CSIInfo: AllocID=s ControllerInfo?=*CSIControllerInfo HealthDescription=s Healthy=b NodeInfo?=*CSINodeInfo PluginID=s
  RequiresControllerPlugin=b RequiresTopologies=b UpdateTime=t
CSIMountOptions: FSType=s MountFlags=[s
CSINodeInfo: AccessibleTopology=*CSITopology ID=s MaxVolumes=i RequiresNodeStageVolume=b SupportsCondition=b
  SupportsExpand=b SupportsStats=b
CSIPlugin: Allocations=[*AllocationListStub ControllerRequired=b Controllers={*CSIInfo ControllersExpected=i
  ControllersHealthy=i CreateIndex=i CreateTime=i ID=s ModifyIndex=i ModifyTime=i Nodes={*CSIInfo NodesExpected=i
  NodesHealthy=i Provider=s Version=s
CSIPluginListStub: ControllerRequired=b ControllersExpected=i ControllersHealthy=i CreateIndex=i ID=s ModifyIndex=i
  NodesExpected=i NodesHealthy=i Provider=s
CSITopology: Segments={s
CSITopologyRequest: Preferred=[*CSITopology Required=[*CSITopology
CSIVolume: AccessMode=s Allocations=[*AllocationListStub AttachmentMode=s Capacity=i CloneID=s Context={s
  ControllerRequired=b ControllersExpected=i ControllersHealthy=i CreateIndex=i CreateTime=i ExternalID=s ID=s
  ModifyIndex=i ModifyTime=i MountOptions=*CSIMountOptions Name=s Namespace=s NodesExpected=i NodesHealthy=i
  Parameters={s PluginID=s Provider=s ProviderVersion=s ReadAllocs={*Allocation
  RequestedCapabilities=[*CSIVolumeCapability RequestedCapacityMax=i RequestedCapacityMin=i
  RequestedTopologies=*CSITopologyRequest ResourceExhausted=t Schedulable=b Secrets={s SnapshotID=s
  Topologies=[*CSITopology WriteAllocs={*Allocation
CSIVolumeCapability: AccessMode=s AttachmentMode=s
CSIVolumeListStub: AccessMode=s AttachmentMode=s ControllerRequired=b ControllersExpected=i ControllersHealthy=i
  CreateIndex=i CreateTime=i CurrentReaders=i CurrentWriters=i ExternalID=s ID=s ModifyIndex=i ModifyTime=i Name=s
  Namespace=s NodesExpected=i NodesHealthy=i PluginID=s Provider=s ResourceExhausted=t Schedulable=b
  Topologies=[*CSITopology
ChangeScript: Args=[s Command=*s FailOnError=*b RunOnFirstRender=*b Timeout=*i
CheckRestart: Grace=*i IgnoreWarnings=b Limit=i
Constraint: LTarget=s Operand=s RTarget=s
Consul: Cluster=s Namespace=s Partition=s
ConsulConnect: Gateway=*ConsulGateway Native=b SidecarService=*ConsulSidecarService SidecarTask=*SidecarTask
ConsulExposeConfig: Path=[*ConsulExposePath Paths=[*ConsulExposePath
ConsulExposePath: ListenerPort=s LocalPathPort=i Path=s Protocol=s
ConsulGateway: Ingress=*ConsulIngressConfigEntry Pool=*ConsulMeshConfigEntry Proxy=*ConsulGatewayProxy
  Terminating=*ConsulTerminatingConfigEntry
ConsulGatewayBindAddress: Address=s Name=s Port=i
ConsulGatewayProxy: Config={a ConnectTimeout=*i EnvoyDNSDiscoveryType=s
  EnvoyGatewayBindAddresses={*ConsulGatewayBindAddress EnvoyGatewayBindTaggedAddresses=b EnvoyGatewayNoDefaultBind=b
ConsulGatewayTLSConfig: CipherSuites=[s Enabled=b SDS=*ConsulGatewayTLSSDSConfig TLSMaxVersion=s TLSMinVersion=s
ConsulGatewayTLSSDSConfig: CertResource=s ClusterName=s
ConsulHTTPHeaderModifiers: Add={s Remove=[s Set={s
ConsulIngressConfigEntry: Listeners=[*ConsulIngressListener TLS=*ConsulGatewayTLSConfig
ConsulIngressListener: Port=i Protocol=s Services=[*ConsulIngressService
ConsulIngressService: Hosts=[s MaxConcurrentRequests=*i MaxConnections=*i MaxPendingRequests=*i Name=s
  RequestHeaders=*ConsulHTTPHeaderModifiers ResponseHeaders=*ConsulHTTPHeaderModifiers TLS=*ConsulGatewayTLSConfig
ConsulLinkedService: CAFile=s CertFile=s KeyFile=s Name=s SNI=s
ConsulMeshConfigEntry:
ConsulMeshGateway: Mode=s
ConsulProxy: Config={a Expose=*ConsulExposeConfig ExposeConfig=*ConsulExposeConfig LocalServiceAddress=s
  LocalServicePort=i TransparentProxy=*ConsulTransparentProxy Upstreams=[*ConsulUpstream
ConsulSidecarService: DisableDefaultTCPCheck=b Meta={s Port=s Proxy=*ConsulProxy Tags=[s
ConsulTerminatingConfigEntry: Services=[*ConsulLinkedService
ConsulTransparentProxy: ExcludeInboundPorts=[s ExcludeOutboundCIDRs=[s ExcludeOutboundPorts=[i ExcludeUIDs=[s NoDNS=b
  OutboundPort=i UID=s
ConsulUpstream: Config={a Datacenter=s DestinationName=s DestinationNamespace=s DestinationPartition=s
  DestinationPeer=s DestinationType=s LocalBindAddress=s LocalBindPort=i LocalBindSocketMode=s LocalBindSocketPath=s
  MeshGateway=*ConsulMeshGateway
DNSConfig: Options=[s Searches=[s Servers=[s
Deployment: CreateIndex=i CreateTime=i ID=s IsMultiregion=b JobCreateIndex=i JobID=s JobModifyIndex=i
  JobSpecModifyIndex=i JobVersion=i ModifyIndex=i ModifyTime=i Namespace=s Status=s StatusDescription=s
  TaskGroups={*DeploymentState
DeploymentState: AutoRevert=b DesiredCanaries=i DesiredTotal=i HealthyAllocs=i PlacedAllocs=i PlacedCanaries=[s
  ProgressDeadline=i Promoted=b RequireProgressBy=t UnhealthyAllocs=i
DesiredTransition: ForceReschedule=*b Migrate=*b MigrateDisablePlacement=*b NoShutdownDelay=*b Reschedule=*b
DesiredUpdates: Canary=i DestructiveUpdate=i Disconnect=i Ignore=i InPlaceUpdate=i Migrate=i Place=i Preemptions=i
  Reconnect=i RescheduleLater=i RescheduleNow=i Stop=i
DisconnectStrategy: LostAfter=*i Reconcile=*s Replace=*b StopOnClientAfter=*i
DispatchPayloadConfig: File=s
DrainMetadata: AccessorID=s Meta={s StartedAt=t Status=s UpdatedAt=t
DrainStrategy: Deadline=i ForceDeadline=t IgnoreSystemJobs=b StartedAt=t
DriverInfo: Attributes={s Detected=b HealthDescription=s Healthy=b UpdateTime=t
EphemeralDisk: Migrate=*b SizeMB=*i Sticky=*b
Evaluation: AnnotatePlan=b BlockedEval=s ClassEligibility={b CreateIndex=i CreateTime=i DeploymentID=s
  EscapedComputedClass=b FailedTGAllocs={*AllocationMetric ID=s JobID=s JobModifyIndex=i MissingNonNodeResources=[s
  ModifyIndex=i ModifyTime=i Namespace=s NextEval=s NodeID=s NodeModifyIndex=i PlanAnnotations=*PlanAnnotations
  PreviousEval=s Priority=i QueuedAllocations={i QuotaLimitReached=s RelatedEvals=[*EvaluationStub SnapshotIndex=i
  Status=s StatusDescription=s TriggeredBy=s Type=s Wait=i WaitUntil=t
EvaluationStub: BlockedEval=s CreateIndex=i CreateTime=i DeploymentID=s ID=s JobID=s ModifyIndex=i ModifyTime=i
  Namespace=s NextEval=s NodeID=s PreviousEval=s Priority=i Status=s StatusDescription=s TriggeredBy=s Type=s
  WaitUntil=t
FieldDiff: Annotations=[s Name=s New=s Old=s Type=s
GaugeValue: Labels={s Name=s Value=f
HostNetworkInfo: CIDR=s Interface=s Name=s ReservedPorts=s
HostVolume: Allocations?=[*AllocationListStub CapacityBytes=i Constraints?=[*Constraint CreateIndex=i CreateTime=i
  HostPath=s ID=s ModifyIndex=i ModifyTime=i Name=s Namespace=s NodeID=s NodePool=s Parameters?={s PluginID=s
  RequestedCapabilities=[*HostVolumeCapability RequestedCapacityMaxBytes=i RequestedCapacityMinBytes=i State=s
HostVolumeCapability: AccessMode=s AttachmentMode=s
HostVolumeInfo: ID=s Path=s ReadOnly=b
HostVolumeStub: CapacityBytes=i CreateIndex=i CreateTime=i ID=s ModifyIndex=i ModifyTime=i Name=s Namespace=s NodeID=s
  NodePool=s PluginID=s State=s
Job: Affinities=[*Affinity AllAtOnce=*b Constraints=[*Constraint ConsulNamespace=*s CreateIndex=*i Datacenters=[s
  DispatchIdempotencyToken=*s Dispatched=b ID=*s JobModifyIndex=*i Meta={s Migrate=*MigrateStrategy ModifyIndex=*i
  Multiregion=*Multiregion Name=*s Namespace=*s NodePool=*s NomadTokenID=*s ParameterizedJob=*ParameterizedJobConfig
  ParentID=*s Payload=y Periodic=*PeriodicConfig Priority=*i Region=*s Reschedule=*ReschedulePolicy Spreads=[*Spread
  Stable=*b Status=*s StatusDescription=*s Stop=*b SubmitTime=*i TaskGroups=[*TaskGroup Type=*s UI=*JobUIConfig
  Update=*UpdateStrategy VaultNamespace=*s Version=*i VersionTag=*JobVersionTag
JobACL: Group=s JobID=s Namespace=s Task=s
JobChildrenSummary: Dead=i Pending=i Running=i
JobDiff: Fields=[*FieldDiff ID=s Objects=[*ObjectDiff TaskGroups=[*TaskGroupDiff Type=s
JobJson: Allocations=[*AllocationListStub Evaluations=[*Evaluation LatestDeployment=*Deployment Summary=*JobSummary
JobListStub: CreateIndex=i Datacenters=[s ID=s JobModifyIndex=i JobSummary=*JobSummary Meta?={s ModifyIndex=i Name=s
  Namespace?=s ParameterizedJob=b ParentID=s Periodic=b Priority=i Status=s StatusDescription=s Stop=b SubmitTime=i
  Type=s
JobPlanResponse: Annotations=*PlanAnnotations CreatedEvals=[*Evaluation Diff=*JobDiff
  FailedTGAllocs={*AllocationMetric JobModifyIndex=i NextPeriodicLaunch=t Warnings=s
JobSummary: Children=*JobChildrenSummary CreateIndex=i JobID=s ModifyIndex=i Namespace=s Summary={TaskGroupSummary
JobUIConfig: Description=s Links=[*JobUILink
JobUILink: Label=s URL=s
JobVersionTag: Description=s Name=s TaggedTime=i
JobVersions: Diffs=[*JobDiff Versions=[*Job
LogConfig: Disabled=*b Enabled=*b MaxFileSizeMB=*i MaxFiles=*i
MetricsSummary: Counters=[SampledValue Gauges=[GaugeValue Points=[PointValue Samples=[SampledValue Timestamp=s
MigrateStrategy: HealthCheck=*s HealthyDeadline=*i MaxParallel=*i MinHealthyTime=*i
Multiregion: Regions=[*MultiregionRegion Strategy=*MultiregionStrategy
MultiregionRegion: Count=*i Datacenters=[s Meta={s Name=s NodePool=s
MultiregionStrategy: MaxParallel=*i OnFailure=*s
NUMAResource: Affinity=s Devices=[s
Namespace: Capabilities=*NamespaceCapabilities ConsulConfiguration=*NamespaceConsulConfiguration CreateIndex=i
  Description=s Meta={s ModifyIndex=i Name=s NodePoolConfiguration=*NamespaceNodePoolConfiguration
  OptionalExtraClaims={s Quota=s RequiredExtraClaims={s VaultConfiguration=*NamespaceVaultConfiguration
NamespaceCapabilities: DisabledNetworkModes=[s DisabledTaskDrivers=[s EnabledNetworkModes=[s EnabledTaskDrivers=[s
NamespaceConsulConfiguration: Allowed=[s Default=s Denied=[s
NamespaceNodePoolConfiguration: Allowed=[s Default=s Denied=[s
NamespaceVaultConfiguration: Allowed=[s Default=s Denied=[s
NetworkResource: CIDR=s CNI=*CNIConfig DNS=*DNSConfig Device=s DynamicPorts=[Port Hostname=s IP=s MBits=*i Mode=s
  ReservedPorts=[Port
Node: Attributes={s CSIControllerPlugins={*CSIInfo CSINodePlugins={*CSIInfo CgroupParent=s CreateIndex=i Datacenter=s
  Drain=b DrainStrategy=*DrainStrategy Drivers={*DriverInfo Events=[*NodeEvent GCVolumesOnNodeGC=b HTTPAddr=s
  HostNetworks={*HostNetworkInfo HostVolumes={*HostVolumeInfo ID=s LastDrain=*DrainMetadata Links={s Meta={s
  ModifyIndex=i Name=s NodeClass=s NodeMaxAllocs=i NodePool=s NodeResources=*NodeResources Reserved=*Resources
  ReservedResources=*NodeReservedResources Resources=*Resources SchedulingEligibility=s Status=s StatusDescription=s
  StatusUpdatedAt=i TLSEnabled=b
NodeCpuResources: CpuShares=i ReservableCpuCores=[i TotalCpuCores=i
NodeDevice: HealthDescription=s Healthy=b ID=s Locality=*NodeDeviceLocality
NodeDeviceLocality: PciBusID=s
NodeDeviceResource: Attributes={*Attribute Instances=[*NodeDevice Name=s Type=s Vendor=s
NodeDiskResources: DiskMB=i
NodeEvent: CreateIndex=i Details={s Message=s Subsystem=s Timestamp=t
NodeListStub: Address=s Attributes?={s CreateIndex=i Datacenter=s Drain=b Drivers={*DriverInfo ID=s
  LastDrain=*DrainMetadata ModifyIndex=i Name=s NodeClass=s NodePool=s NodeResources?=*NodeResources
  ReservedResources?=*NodeReservedResources SchedulingEligibility=s Status=s StatusDescription=s Version=s
NodeMemoryResources: MemoryMB=i
NodeMetaResponse: Dynamic={*s Meta={s Static={s
NodePool: CreateIndex=i Description=s Meta={s ModifyIndex=i Name=s NodeIdentityTTL=i
  SchedulerConfiguration=*NodePoolSchedulerConfiguration
NodePoolSchedulerConfiguration: MemoryOversubscriptionEnabled=*b SchedulerAlgorithm=s
NodeReservedCpuResources: CpuShares=i
NodeReservedDiskResources: DiskMB=i
NodeReservedMemoryResources: MemoryMB=i
NodeReservedNetworkResources: ReservedHostPorts=s
NodeReservedResources: Cpu=NodeReservedCpuResources Disk=NodeReservedDiskResources Memory=NodeReservedMemoryResources
  Networks=NodeReservedNetworkResources
NodeResources: Cpu=NodeCpuResources Devices=[*NodeDeviceResource Disk=NodeDiskResources MaxDynamicPort=i
  Memory=NodeMemoryResources MinDynamicPort=i Networks=[*NetworkResource
NodeScoreMeta: NodeID=s NormScore=f Scores={f
ObjectDiff: Fields=[*FieldDiff Name=s Objects=[*ObjectDiff Type=s
OperatorHealthReply: FailureTolerance=i Healthy=b Leader=s OptimisticFailureTolerance?=i ReadReplicas?=[s
  RedundancyZones?={AutopilotZone Servers=[ServerHealth Upgrade?=*AutopilotUpgrade Voters=[s
ParameterizedJobConfig: MetaOptional=[s MetaRequired=[s Payload=s
PeriodicConfig: Enabled=*b ProhibitOverlap=*b Spec=*s SpecType=*s Specs=[s TimeZone=*s
PlanAnnotations: DesiredTGUpdates={*DesiredUpdates PreemptedAllocs=[*AllocationListStub
PointValue: Name=s Points=[f
Port: HostNetwork=s IgnoreCollision=b Label=s To=i Value=i
PortMapping: HostIP=s Label=s To=i Value=i
PreemptionConfig: BatchSchedulerEnabled=b ServiceSchedulerEnabled=b SysBatchSchedulerEnabled=b
  SystemSchedulerEnabled=b
QuotaLimit: Hash=y Region=s RegionLimit=*QuotaResources VariablesLimit=*i
QuotaResources: CPU=*i Cores=*i MemoryMB=*i MemoryMaxMB=*i Storage=*QuotaStorageResources
QuotaSpec: CreateIndex=i Description=s Limits=[*QuotaLimit ModifyIndex=i Name=s
QuotaStorageResources: ContentMB?=i HostVolumesMB=i VariablesMB=i
QuotaUsage: CreateIndex=i ModifyIndex=i Name=s Used={*QuotaLimit
RequestedDevice: Affinities=[*Affinity Constraints=[*Constraint Count=*i Name=s
RescheduleEvent: PrevAllocID=s PrevNodeID=s RescheduleTime=i
ReschedulePolicy: Attempts=*i Delay=*i DelayFunction=*s Interval=*i MaxDelay=*i Unlimited=*b
RescheduleTracker: Events=[*RescheduleEvent LastReschedule=s
Resources: CPU=*i Cores=*i Devices=[*RequestedDevice DiskMB=*i IOPS=*i MemoryMB=*i MemoryMaxMB=*i NUMA=*NUMAResource
  Networks=[*NetworkResource SecretsMB=*i
RestartPolicy: Attempts=*i Delay=*i Interval=*i Mode=*s RenderTemplates=*b
SampledValue: Count=i Labels={s Max=f Mean=f Min=f Name=s Rate=f Stddev=f Sum=f
ScalingPolicy: CreateIndex=i Enabled=*b ID=s Max=*i Min=*i ModifyIndex=i Namespace=s Policy={a Target={s Type=s
ScalingPolicyListStub: CreateIndex=i Enabled=b ID=s ModifyIndex=i Target={s Type=s
SchedulerConfiguration: CreateIndex=i MemoryOversubscriptionEnabled=b ModifyIndex=i NodeLimitForFeasibilityChecks=i
  PauseEvalBroker=b PreemptionConfig=PreemptionConfig RejectJobRegistration=b SchedulerAlgorithm=s
SchedulerConfigurationResponse: KnownLeader=b LastContact=i LastIndex=i NextToken=s RequestTime=i
  SchedulerConfig=*SchedulerConfiguration
Secret: Config={a Env={s Name=s Path=s Provider=s
ServerHealth: Address=s Healthy=b ID=s LastContact=i LastIndex=i LastTerm=i Leader=b Name=s SerfStatus=s StableSince=t
  Version=s Voter=b
ServerMembers: Members=[*AgentMember
Service: Address=s AddressMode=s CanaryMeta={s CanaryTags=[s CheckRestart=*CheckRestart Checks=[ServiceCheck Cluster=s
  Connect=*ConsulConnect EnableTagOverride=b Identity=*WorkloadIdentity Kind=s Meta={s Name=s OnUpdate=s PortLabel=s
  Provider=s TaggedAddresses={s Tags=[s TaskName=s Weights=*ServiceWeights
ServiceCheck: AddressMode=s Advertise=s Args=[s Body=s CheckRestart=*CheckRestart Command=s Expose=b
  FailuresBeforeCritical=i FailuresBeforeWarning=i GRPCService=s GRPCUseTLS=b Header={[s InitialStatus=s Interval=i
  Method=s Name=s Notes=s OnUpdate=s Path=s PortLabel=s Protocol=s SuccessBeforePassing=i TLSServerName=s
  TLSSkipVerify=b TaskName=s Timeout=i Type=s
ServiceRegistration: Address=s AllocID=s CreateIndex=i Datacenter=s ID=s JobID=s ModifyIndex=i Namespace=s NodeID=s
  Port=i ServiceName=s Tags=[s
ServiceRegistrationListStub: Namespace=s Services=[*ServiceRegistrationStub
ServiceRegistrationStub: ServiceName=s Tags=[s
ServiceWeights: Passing=i Warning=i
SidecarTask: Config={a Driver=s Env={s Identities=[*WorkloadIdentity KillSignal=s KillTimeout=*i LogConfig=*LogConfig
  Meta={s Name=s Resources=*Resources ShutdownDelay=*i User=s VolumeMounts=[*VolumeMount
Spread: Attribute=s SpreadTarget=[*SpreadTarget Weight=*i
SpreadTarget: Percent=i Value=s
Task: Actions=[*Action Affinities=[*Affinity Artifacts=[*TaskArtifact CSIPluginConfig?=*TaskCSIPluginConfig Config={a
  Constraints=[*Constraint Consul=*Consul DispatchPayload=*DispatchPayloadConfig Driver=s Env={s
  Identities=[*WorkloadIdentity Identity=*WorkloadIdentity KillSignal=s KillTimeout=*i Kind=s Leader=b
  Lifecycle=*TaskLifecycle LogConfig=*LogConfig Meta={s Name=s Resources=*Resources RestartPolicy=*RestartPolicy
  ScalingPolicies=[*ScalingPolicy Schedule=*TaskSchedule Secrets=[*Secret Services=[*Service ShutdownDelay=i
  Templates=[*Template User=s Vault=*Vault VolumeMounts=[*VolumeMount
TaskArtifact: Chown=b GetterHeaders={s GetterInsecure=*b GetterMode=*s GetterOptions={s GetterSource=*s
  RelativeDest=*s
TaskCSIPluginConfig: HealthTimeout=i ID=s MountDir=s StagePublishBaseDir=s Type=s
TaskDiff: Annotations=[s Fields=[*FieldDiff Name=s Objects=[*ObjectDiff Type=s
TaskEvent: Details={s DiskLimit=i DiskSize=i DisplayMessage=s DownloadError=s DriverError=s DriverMessage=s ExitCode=i
  FailedSibling=s FailsTask=b GenericSource=s KillError=s KillReason=s KillTimeout=i Message=s RestartReason=s
  SetupError=s Signal=i StartDelay=i TaskSignal=s TaskSignalReason=s Time=i Type=s ValidationError=s VaultError=s
TaskGroup: Affinities=[*Affinity Constraints=[*Constraint Consul=*Consul Count=*i Disconnect=*DisconnectStrategy
  EphemeralDisk=*EphemeralDisk MaxClientDisconnect=*i MaxRunDuration=*i Meta={s Migrate=*MigrateStrategy Name=*s
  Networks=[*NetworkResource PreventRescheduleOnLost=*b ReschedulePolicy=*ReschedulePolicy
  RestartPolicy=*RestartPolicy Scaling=*ScalingPolicy Services=[*Service ShutdownDelay=*i Spreads=[*Spread
  StopAfterClientDisconnect=*i Tasks=[*Task Update=*UpdateStrategy Volumes={*VolumeRequest
TaskGroupDiff: Fields=[*FieldDiff Name=s Objects=[*ObjectDiff Tasks=[*TaskDiff Type=s Updates={i
TaskGroupSummary: Complete=i Failed=i Lost=i Queued=i Running=i Starting=i Unknown=i
TaskLifecycle: Hook=s Sidecar=b
TaskSchedule: Cron=*TaskScheduleCron
TaskScheduleCron: End=s Start=s Timezone=s
TaskState: Events=[*TaskEvent Failed=b FinishedAt=t LastRestart=t Restarts=i StartedAt=t State=s
Template: ChangeMode=*s ChangeScript=*ChangeScript ChangeSignal=*s DestPath=*s EmbeddedTmpl=*s Envvars=*b
  ErrMissingKey=*b Gid=*i LeftDelim=*s Once=*b Perms=*s RightDelim=*s SourcePath=*s Splay=*i Uid=*i VaultGrace=*i
  Wait=*WaitConfig
UpdateStrategy: AutoPromote=*b AutoRevert=*b Canary=*i HealthCheck=*s HealthyDeadline=*i MaxParallel=*i
  MinHealthyTime=*i ProgressDeadline=*i Stagger=*i
Variable: CreateIndex=i CreateTime=i Items={s Lock?=*VariableLock ModifyIndex=i ModifyTime=i Namespace=s Path=s
VariableLock: ID=s LockDelay=s TTL=s
VariableMetadata: CreateIndex=i CreateTime=i Lock?=*VariableLock ModifyIndex=i ModifyTime=i Namespace=s Path=s
Vault: AllowTokenExpiration=*b ChangeMode=*s ChangeSignal=*s Cluster=s DisableFile=*b Env=*b Namespace=*s Policies=[s
  Role=s
VolumeMount: Destination=*s PropagationMode=*s ReadOnly=*b SELinuxLabel=*s Volume=*s
VolumeRequest: AccessMode=s AttachmentMode=s MountOptions=*CSIMountOptions Name=s PerAlloc=b ReadOnly=b Source=s
  Sticky=b Type=s
WaitConfig: Max=*i Min=*i
WorkloadIdentity: Audience=[s ChangeMode=s ChangeSignal=s Env=b ExtraClaims=[s File=b Filepath=s Name=s ServiceName=s
  TTL=i
)";

}  // namespace steppe::cli

package state

import "reflect"

// Kind is a command's number in the Raft log. Numbers are never reused. Those above 255 need feature level 7.
type Kind uint16

// commandTable has one row per command: type, number, feature level and traits. The level restricts proposals only; a
// command that is already in the log is applied at any level.
var commandTable = []commandRow{
	row[ClusterInitialized](1, 0),
	row[JoinTokenSet](2, 0),
	row[Synced](3, 0, harmless, skippable),
	row[ClusterRestored](4, 0),
	row[FeatureLevelReached](5, 1),
	row[RotationStarted](6, 1),
	row[RotationFollowed](7, 1),
	row[RotationAdvanced](8, 1),
	row[SecretsResealed](9, 1),
	row[UserCreated](10, 0),
	row[SessionOpened](11, 0, harmless),
	row[SessionClosed](12, 0),
	row[TokenCreated](13, 0),
	row[TokenDeleted](14, 0),
	row[UserChanged](15, 0),
	row[SessionsClosed](16, 0),
	row[AppCodeUsed](19, 0),
	row[ProjectCreated](20, 0),
	row[ProjectChanged](21, 0),
	row[ProjectDeleted](22, 0),
	row[RoleAssigned](23, 0),
	row[RoleRemoved](24, 0),
	row[OwnershipTransferred](25, 0),
	row[GroupRolesSet](26, 0),
	row[InviteCreated](27, 0),
	row[InviteRevoked](28, 0),
	row[InviteAccepted](29, 0),
	row[ContainerCreated](30, 0),
	row[ActionRequested](31, 0),
	row[ContainerPlaced](32, 0, harmless),
	row[ContainerReported](33, 0, harmless),
	row[ContainerLost](34, 0),
	row[ContainerMoveRequested](35, 0),
	row[AppsAccessed](36, 0, harmless),
	row[ContainerUpdated](37, 0),
	row[NodeRegistered](40, 0),
	row[NodeHealthChanged](41, 0, harmless),
	row[NodeAvailabilitySet](42, 0),
	row[NodeLabelled](43, 0),
	row[NodeRemoved](44, 0),
	row[ManagerVoteSet](45, 0),
	row[NodesLeftBehind](46, 1),
	row[NodeKeysNoted](47, 1),
	row[LogAppended](50, 0, harmless),
	row[LogLimitsSet](51, 0),
	row[IdentityTaken](60, 0),
	row[UserGone](61, 0),
	row[SubjectForgotten](65, 0),
	row[RegistrySet](70, 0),
	row[RegistryRemoved](71, 0),
	row[TemplateCreated](72, 0),
	row[TemplateUpdated](73, 0),
	row[TemplateDeleted](74, 0),
	row[TemplateCopied](75, 0),
	row[TaskRan](80, 0, harmless),
	row[QuotaSet](81, 0),
	row[ActionScheduled](82, 0),
	row[RetriesForgiven](83, 0),
	row[ContainersBusy](84, 0, harmless),
	row[FolderAdded](90, 0),
	row[FolderChanged](91, 0),
	row[FolderRemoved](92, 0),
	row[ChunkUploaded](93, 0, harmless),
	row[UploadsDropped](94, 0),
	row[FileAdded](95, 0),
	row[FileReplaced](96, 0),
	row[FileChanged](97, 0),
	row[FileRemoved](98, 0),
	row[Recorded](100, 0),
	row[EventsPruned](101, 0),
	row[CredentialsUsed](102, 0, harmless),
	row[VolumeGivenUp](103, 0),
	row[AccessesFailed](104, 0, harmless),
	row[ImageAllowListSet](105, 0),
	row[RetriesGivenUp](108, 0),
	row[OrphanNoted](109, 0),
	row[UpstreamTaken](110, 0),
	row[UpstreamSynced](111, 0),
	row[RemoteSiteSet](112, 0),
	row[RemoteSiteRemoved](113, 0),
	row[RemoteProjectsGiven](114, 0),
	row[SettingsSet](115, 3),
	row[InstanceWanted](116, 4, harmless),
	row[InstanceAwaited](117, 4, harmless),
	row[InstanceClosed](118, 4, harmless),
	row[PoolReconciled](119, 4, harmless),
	row[LinkCreated](120, 4),
	row[LinkRevoked](121, 4),
	row[LinkOpened](122, 4),
	row[FavouriteSet](123, 4, harmless),
	row[PasswordRehashed](124, 4),
	row[Imported](125, 4),
	row[ManagerSecretSet](126, 4),
	row[DataMountSet](128, 4),
	row[DataMountRemoved](129, 4),
	row[DataMountGiven](130, 4),
	row[DataMountTaken](131, 4),
	row[PictureSet](132, 4),
	row[NoticesRead](134, 4, harmless),
	row[NoticesSent](135, 4, harmless),
	row[MailsSet](136, 4),
	row[ConcernsChanged](137, 4, harmless),
	row[TestNoticeGiven](138, 4),
	row[AnnouncementSet](139, 4, harmless),
	row[AnnouncementRemoved](140, 4, harmless),
	row[AnnouncementDismissed](141, 4, harmless),
	// Release 71249c1 writes LanguageSet at level 4, but 0.9.0 also reports level 4 and cannot apply it.
	row[LanguageSet](142, 5, harmless),
	row[VolumesReported](143, 5, harmless),
	row[VolumeRecordsRestored](144, 5),
	row[UserBound](150, 5),
	row[UserRetired](151, 5),
	row[DecisionNeededSet](152, 5),
	row[DeviceLoginDecided](153, 6, harmless),
	row[InstanceReclaimed](160, 6, harmless),
	row[SeatReleased](161, 6),
	row[SiteNetworkChanged](162, 6),
	row[EgressChanged](163, 6),
	row[EgressBlocked](164, 6, harmless),
	row[InstanceEvicted](165, 6),
	row[HostAddressesReported](166, 6, harmless),
	row[ProjectSavedWithEgress](169, 6),
	row[VolumeTransferRequested](170, 6, harmless),
	row[VolumeTransferAdvanced](171, 6, harmless),
	row[VolumeTransferFailed](172, 6, harmless),
	row[VolumeTransferCanceled](173, 6, harmless),
	row[VolumeTransferProgressed](174, 6, harmless),
	row[VolumeTransfersPruned](175, 6, harmless),
	row[ContentStoreSet](180, 6, harmless),
	row[ContentStoreRestored](181, 6),
	row[BackupsRecorded](182, 6, harmless),
	row[SnapshotRepositoryCreated](210, 6, harmless),
	row[SnapshotTaken](211, 6, harmless),
	row[SnapshotFailed](212, 6, harmless),
	row[SnapshotsMaintained](213, 6, harmless),
	row[SnapshotsErased](214, 6),
	row[SnapshotRepositoryRemoved](215, 6, harmless),
	row[SnapshotsAdopted](216, 6, harmless),
	row[SnapshotAdoptionEnded](217, 6, harmless),
	row[VolumeDeletionReleased](218, 6, harmless),
	row[VolumeDeleted](220, 6, harmless),
	row[VolumeConflictDiscarded](221, 6, harmless),
	row[ImageUploadStarted](200, 6, harmless),
	row[ImageBlobStored](201, 6, harmless),
	row[ImageArchived](202, 6, harmless),
	row[ImageRemoved](203, 6),
	row[ImagesExpired](204, 6, harmless),
	row[ImageBlobsCondemned](205, 6),
	row[BundleStored](206, 6, harmless),
	row[BundlesExpired](207, 6, harmless),
	row[DependenciesChosen](208, 6, harmless),
	row[SizesMeasured](230, 6, harmless),
	row[ContainerMoved](231, 6),
	row[LogoSet](232, 6),
	row[VersionPublished](233, 6, harmless),
	row[VersionWithdrawn](234, 6),
	row[VersionCheckStarted](239, 6, harmless),
	row[VersionRequested](240, 6, harmless),
	row[VersionCheckEnded](241, 6, harmless),
	row[VersionImported](244, 6),
	row[LinkExtended](250, 6),
	row[ReplacementAdopted](260, 7, harmless),
	row[FinalSnapshotsSet](261, 7, harmless),
	row[HostSnapshotsSet](262, 7, harmless),
	row[VolumeCopyChosen](270, 7, harmless),
	row[ReadsRecorded](275, 7, harmless),
	row[OperationRequested](280, 7, harmless),
	row[OperationCancelRequested](281, 7, harmless),
	row[OperationFinished](282, 7, harmless),
	row[SnapshotsVerified](297, 7, harmless),
	row[BlobsVerified](298, 7, harmless),
	row[ContentVerified](299, 7, harmless),
	row[DeploymentDraftSaved](300, 7, harmless),
	row[VolumeWritten](310, 7, harmless),
	row[WatchSet](320, 7, harmless),
	row[OutageEnded](321, 7, harmless),
	row[EmailEntered](322, 7, harmless),
	row[EmailConfirmed](323, 7, harmless),
	row[StatisticsPruned](330, 7, harmless),
	row[AccessRequested](340, 7, harmless),
	row[AccessDecided](341, 7),
	row[RiskAccepted](350, 7, harmless),
	row[RiskReopened](351, 7, harmless),
	row[ReplicaMoveRequested](360, 7, harmless),
}

// trait is a set of optional properties of a command.
type trait uint8

const (
	// harmless commands are frequent and revoke no permission; see Restricts.
	harmless trait = 1 << iota
	// skippable commands change nothing, so a manager that does not know them may skip them.
	skippable
)

type commandRow struct {
	typ    reflect.Type // a pointer to the command's struct
	kind   Kind
	level  FeatureLevel
	traits trait
}

func row[T any, P interface {
	*T
	Command
}](kind Kind, level FeatureLevel, traits ...trait) commandRow {
	r := commandRow{typ: reflect.TypeFor[P](), kind: kind, level: level}
	for _, t := range traits {
		r.traits |= t
	}
	return r
}

func (r commandRow) is(t trait) bool { return r.traits&t != 0 }

func (r commandRow) new() Command { return reflect.New(r.typ.Elem()).Interface().(Command) }

var rowByKind, rowByType = func() (map[Kind]commandRow, map[reflect.Type]commandRow) {
	byKind, byType := make(map[Kind]commandRow), make(map[reflect.Type]commandRow)
	for _, r := range commandTable {
		byKind[r.kind], byType[r.typ] = r, r
	}
	return byKind, byType
}()

func rowOf(c Command) (commandRow, bool) {
	r, ok := rowByType[reflect.TypeOf(c)]
	return r, ok
}

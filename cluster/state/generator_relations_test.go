package state

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
)

// relate sets the fields that a manager derives from the state or from other fields, and that no user can choose.
func (g *generator) relate(v any) {
	g.relateContainers(v)
	g.relateAccounts(v)
	g.relateContent(v)
	g.relateCluster(v)
	g.relateSnapshots(v)
	g.relateVersionAccess(v)
	g.relateEgress(v)
	g.relateWatching(v)
	g.relateRisks(v)
}

func (g *generator) relateRisks(v any) {
	switch c := v.(type) {
	case *RiskAccepted:
		if c.Risk.Code, c.Risk.Node = oneOf(g, "tls", "host-firewall"), ""; g.oneIn(2) {
			c.Risk.Node = g.anyKey(bucketNodes)
		}
	case *RiskReopened:
		r := anyRecord[AcceptedRisk](g, bucketAcceptedRisks)
		c.Code, c.Node = r.Code, r.Node
	}
}

func (g *generator) relateWatching(v any) {
	switch c := v.(type) {
	case *ContainerCreated: // the creator watches the app, so that its failures are outages
		owner, _, err := g.tx.OwnerOf(c.Container.Project)
		require.NoError(g.t, err)
		u, _, err := g.tx.User(owner.User)
		require.NoError(g.t, err)
		c.User = cmp.Or(u.Name, c.User)
	case *OutageEnded:
		o := anyRecord[Outage](g, bucketOutages)
		progress, _, err := g.tx.ProgressOf(o, c.At)
		require.NoError(g.t, err)
		c.Container, c.Failures, c.Recovered = o.Container, o.Failures, progress == OutageUp
	case *EmailConfirmed:
		c.User = g.anyKey(bucketEmailClaims)
		claim, err := g.tx.EmailClaimOf(c.User)
		require.NoError(g.t, err)
		c.Hash = claim.Hash
	}
}

func (g *generator) relateEgress(v any) {
	switch c := v.(type) {
	case *egress.Policy:
		c.Restricted = c.Restricted || len(c.Allow) > 0 && !g.awkward
	case *EgressChanged:
		c.Superuser = !g.oneIn(3)
	case *ProjectSavedWithEgress:
		if c.Created != nil {
			c.Egress.Project = c.Created.Project.ID
		} else if c.Changed != nil {
			c.Egress.Project = c.Changed.ID
		}
	}
}

func (g *generator) relateVersionAccess(v any) {
	version := func() string {
		return oneOf(g, slices.DeleteFunc(allOf(g.t, g.tx.EachContainer), func(c Container) bool {
			return c.Version == nil
		})...).ID
	}
	switch c := v.(type) {
	case *VersionCheckStarted:
		c.Container, c.Instance, c.Values = version(), g.newID(), nil
	case *VersionRequested:
		c.Container = g.anyKey(bucketVersionChecks)
	case *VersionCheckEnded:
		c.Container, c.Result = version(), oneOf(g, CheckPassed, CheckFailed, CheckSkipped)
	case *LinkCreated:
		if l := &c.Link; l.Public && !g.awkward {
			*l = NewPublicLink(version(), l.Hash, l.Issuer, l.CreatedAt)
			l.MaxVisitors = 1 + g.IntN(3)
		}
	}
}

// instance prefers instances with a pending action, and sometimes returns a stale generation.
func (g *generator) instance() Instance {
	c, ok, err := g.tx.Instance(g.anyKey(bucketPending))
	require.NoError(g.t, err)
	if !ok || g.oneIn(3) {
		c = g.instanceWith(func(*Instance) bool { return true })
	}
	if g.oneIn(20) {
		c.Status.Generation--
	}
	return c
}

func (g *generator) instanceWith(property func(*Instance) bool) Instance {
	return oneOf(g, slices.DeleteFunc(allOf(g.t, g.tx.EachInstance), func(c Instance) bool { return !property(&c) })...)
}

func (g *generator) sealed() []byte {
	return append(binary.BigEndian.AppendUint64([]byte{2}, g.tx.keyNumber()), g.newID()...)
}

func (g *generator) relateContainers(v any) {
	switch c := v.(type) {
	case *FlatContainer:
		*c = FlatContainer{ID: c.ID, Project: c.Project, Spec: c.Spec, CreatedAt: c.CreatedAt, ModifiedAt: c.ModifiedAt}
		c.Secrets = map[string][]byte{"KEY": g.sealed()}
	case *DeploymentDraftSaved:
		c.Draft.Project, c.Draft.App, c.Draft.Version, c.Draft.Sealed = g.anyKey(bucketProjects), g.newID(), 0, g.sealed()
	case *ContainerCreated:
		if ids := strings.Split(g.anyKey(bucketDrafts), "\x00"); c.DraftOf != "" && len(ids) == 3 && ids[2] != "" {
			c.Container.Project, c.Container.ID, c.DraftOf = ids[0], ids[1], ids[2]
		} else {
			c.DraftOf = ""
		}
	case *ContainerUpdated:
		old := oneOf(g, allOf(g.t, g.tx.EachContainer)...)
		c.Container, c.Seen, c.Secrets = old.ID, old.ModifiedAt, old.Secrets
		// Below level 5, changing the mode while instances are being removed can leave them without a container.
		keepMode := g.tx.FeatureLevel() < 5 && g.tx.count(bucketPools, key(old.ID, ""), 1) > 0
		if old.Spec.Tag, old.Spec.Title = c.Spec.Tag, c.Spec.Title; g.oneIn(2) || keepMode {
			c.Spec = old.Spec
		}
		if c.Restores != 0 && !g.awkward {
			all, err := g.tx.RevisionsOf(&old)
			require.NoError(g.t, err)
			r := oneOf(g, all...)
			c.Restores, c.Spec = r.Number, r.Spec
		}
	case *ContainerMoved:
		old := oneOf(g, allOf(g.t, g.tx.EachContainer)...)
		c.Container, c.From, c.To = old.ID, old.Project, g.anyKey(bucketProjects)
	case *ActionRequested:
		c.Container = oneOf(g, c.Container, c.Container, g.instance().ID)
	case *Access:
		if g.tx.FeatureLevel() >= Level7 && !g.awkward {
			c.Page = &PageLoad{At: g.now, Day: oneOf(g, "2026-01-01", "2026-01-02"), Midnight: g.now}
		}
	case *InstanceWanted:
		if !g.awkward {
			c.Values = nil
		}
	case *SeatReleased:
		container, user, _ := strings.Cut(g.anyKey(bucketSeats), "\x00")
		s, err := g.tx.SeatOf(container, user)
		require.NoError(g.t, err)
		c.Instance, c.User = s.Instance, user
	case *InstanceReclaimed:
		in := g.instanceWith(func(in *Instance) bool { return in.Spec.SeatsPerInstance() > 0 })
		c.Instance, c.Container = in.ID, oneOf(g, "", in.Container)
	case *ReplicaMoveRequested:
		c.Instance = g.instanceWith(func(in *Instance) bool { return in.Spec.Replicated() }).ID
	case *InstanceClosed:
		c.Instance = g.anyKey(bucketLeaving)
	case *PoolReconciled:
		ids, err := g.tx.Unreconciled(c.At)
		require.NoError(g.t, err)
		c.Container = cmp.Or(oneOf(g, ids...), c.Container)
	case *ContainerPlaced:
		one := g.instance()
		c.Container, c.Generation = one.ID, one.Status.Generation
	case *ContainerReported:
		one := g.instance()
		c.Container, c.Node = one.ID, cmp.Or(one.Node, "missing")
		c.Generation, c.Seq = one.Status.Generation, one.ReportSeq+1
		if !one.Status.Pending() {
			c.Generation, c.DockerID = 0, one.DockerID
		} else if want, ok := map[Action]State{Stop: Exited, Pause: Paused,
			Delete: Deleted}[one.Status.Action]; !g.oneIn(3) {
			if c.State = Running; ok {
				c.State = want
			}
		}
	case *ContainerLost:
		one := g.instance()
		c.Container, c.Generation, c.From = one.ID, one.Status.Generation, cmp.Or(one.Node, "missing")
	case *ContainerMoveRequested:
		one := g.instance()
		c.Container, c.Generation = one.ID, one.Status.Generation
	case *InstanceEvicted:
		one := g.instanceWith((*Instance).MayHaveProcesses)
		c.Instance, c.Generation, c.Node = one.ID, one.Status.Generation, one.Node
	case *BlockedAttempts:
		one := g.instance()
		c.Instance, c.Project, c.Node = one.ID, one.Project, one.Node
	case *HostAddressesReported:
		if !g.awkward {
			c.Addresses = map[string][]string{g.anyKey(bucketNodes): oneOf(g, nil, []string{"192.0.2.1"})}
		}
	case *ActionScheduled:
		one := oneOf(g, slices.DeleteFunc(allOf(g.t, g.tx.EachUnit), func(u Unit) bool {
			return u.Status().Pending()
		})...).Workload
		if in := g.instanceWith(func(c *Instance) bool { return !c.Status.Pending() }); g.oneIn(2) {
			one.ID, *one.Status() = in.ID, in.Status
		}
		c.Container, c.Generation, c.Seen, c.Retry = one.ID, one.Status().Generation, one.Status().State, g.oneIn(2)
	case *RetriesForgiven:
		one := g.instanceWith(func(c *Instance) bool { return c.Status.Retries > 0 })
		c.Container, c.Generation = one.ID, one.Status.Generation
	case *RetriesGivenUp:
		one := g.instanceWith(func(in *Instance) bool { return in.Status.Differs() })
		c.Container, c.Generation = one.ID, one.Status.Generation
	case *LogAppended:
		one := g.instance()
		c.Container, c.Node, c.From = one.ID, one.Node, Cursor{}
	case *VolumeTransferRequested:
		c.ID, c.Kind = g.newID(), oneOf(g, TransferMove, TransferRestore, TransferImport)
		c.Volume.Project, c.Volume.Name, _ = strings.Cut(g.anyKey(bucketVolumes), "\x00")
		c.Volume = oneOf(g, c.Volume, c.Volume, VolumeRef{g.anyKey(bucketProjects), "data"})
		c.To, c.Cause = oneOf(g, "", g.anyKey(bucketNodes)), oneOf(g, "", "", ForColocate, ForFailover)
	case *VolumeTransferAdvanced:
		t, _, err := g.tx.VolumeTransfer(g.anyKey(bucketActiveTransfers))
		require.NoError(g.t, err)
		phases := []TransferPhase{TransferCopying, TransferSwitching, TransferReplacing, TransferDone}
		c.ID, c.To = t.ID, g.anyKey(bucketNodes)
		c.Phase = oneOf(g, slices.DeleteFunc(phases, func(p TransferPhase) bool { return !t.precedes(p) })...)
	case *VolumeTransferFailed:
		c.ID = g.anyKey(bucketTransfers)
	case *VolumeTransferCanceled:
		c.ID = g.anyKey(bucketTransfers)
	case *VolumeTransferProgressed:
		c.ID = g.anyKey(bucketTransfers)
	case *VolumeDeleted:
		c.Volume.Project, c.Volume.Name, _ = strings.Cut(g.anyKey(bucketVolumes), "\x00")
	case *VolumeConflictDiscarded:
		records, err := g.tx.VolumeRecords("")
		require.NoError(g.t, err)
		for _, v := range records {
			if len(v.Copies) > 0 {
				c.Volume, c.Node = v.VolumeRef, v.Copies[0]
			}
		}
	case *VolumeCopyChosen:
		records, err := g.tx.VolumeRecords("")
		require.NoError(g.t, err)
		v := oneOf(g, slices.DeleteFunc(records, func(v Volume) bool { return len(v.Copies) == 0 && v.Review == nil })...)
		c.Volume, c.Node = v.VolumeRef, oneOf(g, v.holders()...)
	case *SizesMeasured:
		one := g.instanceWith(func(in *Instance) bool { return in.DockerID != "" })
		c.Node = cmp.Or(one.Node, "missing")
		for i := range c.Samples {
			s := &c.Samples[i]
			s.Volume, s.Users, s.Bytes = VolumeRef{}, []DiskUser{{one.ID, one.DockerID}}, int64(g.IntN(1<<30))
			if g.oneIn(2) {
				s.Volume = VolumeRef{one.Project, oneOf(g, one.Spec.Volumes...).Name}
			}
		}
	case *VolumeGivenUp:
		c.Project, c.Name, _ = strings.Cut(g.anyKey(bucketVolumes), "\x00")
		home, _, err := get[Volume](g.tx, bucketVolumes, key(c.Project, c.Name))
		require.NoError(g.t, err)
		c.Node = home.Host
	}
}

func (g *generator) relateAccounts(v any) {
	switch c := v.(type) {
	case *Project:
		c.Deleting, c.Upstream = false, false
	case *User:
		*c = User{ID: c.ID, Name: c.Name, FullName: c.FullName, FirstName: c.FirstName, LastName: c.LastName,
			Email: c.Email, PasswordHash: c.PasswordHash, Superuser: c.Superuser, Active: c.Active, CreatedAt: c.CreatedAt}
	case *PasswordRehashed:
		u := anyRecord[User](g, bucketUsers)
		c.User, c.Was = u.ID, u.PasswordHash
	case *SessionClosed:
		c.Hash = []byte(g.anyKey(bucketSessions))
	case *CredentialUse:
		c.Hash = []byte(g.anyKey(oneOf(g, bucketSessions, bucketTokens, bucketLinkVisits)))
	case *TokenDeleted:
		t := anyRecord[Token](g, bucketTokens)
		c.ID, c.User = t.ID, t.User
	case *RoleRemoved:
		r := anyRecord[RoleAssignment](g, bucketRoles)
		c.Project, c.User = r.Project, r.User
	case *OwnershipTransferred:
		r := anyRecord[RoleAssignment](g, bucketRoles)
		c.Project, c.NewOwner = r.Project, r.User
	case *AccessRequested:
		c.Project, c.User = g.anyKey(bucketProjects), g.anyKey(bucketUsers)
	case *AccessDecided:
		r := anyRecord[AccessRequest](g, bucketAccessRequests)
		c.Project, c.User, c.At, c.Role = r.Project, r.User, r.CreatedAt, oneOf(g, "", Guest, c.Role)
	case *InviteRevoked:
		i := anyRecord[Invite](g, bucketInvites)
		c.Project, c.ID = i.Project, i.ID
	case *InviteAccepted:
		if c.Hash = []byte(g.anyKey(bucketInviteHashes)); c.NewUser != nil {
			c.User = c.NewUser.ID
		}
	case *LinkRevoked:
		l := anyRecord[Link](g, bucketLinks)
		c.Container, c.ID = l.Container, l.ID
	case *LinkExtended:
		l := anyRecord[Link](g, bucketLinks)
		c.Container, c.ID, c.At, c.ExpiresAt = l.Container, l.ID, l.CreatedAt, l.ExpiresAt.AddDate(0, 0, 1)
	case *LinkOpened:
		c.Link = []byte(g.anyKey(bucketLinkHashes))
	case *UpstreamUser:
		c.ID = oneOf(g, c.ID, g.anyKey(bucketUsers))
	case *UpstreamProject:
		c.ID = oneOf(g, c.ID, g.anyKey(bucketProjects))
	}
}

func (g *generator) relateContent(v any) {
	uploaded := func() (project string, content UploadedContent) {
		u := anyRecord[Upload](g, bucketUploads)
		sum := sha256.Sum256(g.tx.raw(bucketFileChunks, chunkKey(u.ID, 0)))
		return u.Project, UploadedContent{Upload: u.ID, Chunks: u.Chunks, Size: u.Bytes, Hash: sum[:]}
	}
	switch c := v.(type) {
	case *LogChunk:
		chunk, err := packPlain([]LogEntry{{Time: g.now, Process: ProcessDocker, Text: "a line"}})
		require.NoError(g.t, err)
		*c = chunk
	case *ImportRange:
		c.From = ImportCursor{}
	case *ChunkUploaded:
		c.Upload, c.Number, c.Data = g.newID(), 0, []byte(oneOf(g, "a", "bb", "ccc"))
		c.Limits = FileLimits{File: 100, Site: 1000}
	case *FileAdded:
		c.File.Project, c.Content = uploaded()
	case *FileReplaced:
		if _, c.Content = uploaded(); g.oneIn(2) {
			c.Content = UploadedContent{Upload: g.newID(), Hash: sha256.New().Sum(nil)}
		}
	case *FolderRemoved:
		c.Seen = nil
	case *TemplateUpdated:
		t := anyRecord[Template](g, bucketTemplates)
		c.ID, c.Seen = t.ID, t.ModifiedAt
	case *Registry:
		c.Sealed = g.sealed()
	case *RegistryRemoved:
		c.Project = anyRecord[Registry](g, bucketRegistries).Project
	case *oci.Blob:
		*c = oci.BlobOf([]byte{byte(g.IntN(2))})
	case *ImageUploadStarted:
		c.Blobs = append(c.Blobs, oci.BlobOf([]byte{0}), oci.BlobOf([]byte{1}))
	case *BlobsVerified:
		digest := func() string { return oci.BlobOf([]byte{byte(g.IntN(3))}).Digest }
		c.Missing, c.Corrupt = append(c.Missing, digest()), append(c.Corrupt, digest())
		c.Intact = append(c.Intact, digest())
	case *ImageBlobStored:
		c.Project, _, _ = strings.Cut(g.anyKey(bucketBlobUploads), "\x00")
	case *ArchivedImage:
		c.Project, _, _ = strings.Cut(g.anyKey(bucketBlobUploads), "\x00")
		if c.Pushed = g.oneIn(2); c.Pushed {
			c.Config, c.Layers = c.Manifest, nil // the manifest needs no upload
		}
	case *Bundle:
		c.Project, _, _ = strings.Cut(g.anyKey(bucketBlobUploads), "\x00")
		c.ID, c.Kind = oci.BlobOf([]byte{byte(g.IntN(3))}).Digest, oneOf(g, CodeBundle, DependenciesBundle)
	case *DependenciesChosen:
		one := g.instance()
		c.Instance, c.Dependencies.Generation = one.ID, one.Status.Generation
		c.Dependencies.Bundle = anyRecord[Bundle](g, bucketBundles).ID
	case *VersionPublished:
		app := oneOf(g, allOf(g.t, g.tx.EachContainer)...)
		c.ID, c.Project, c.Spec, c.Secrets = g.newID(), app.Project, app.Spec, app.Secrets
		c.Version = Version{Of: oneOf(g, app.ID, app.ID, ""), Name: oneOf(g, "v1", "v2", "V1"), At: c.Version.At}
		if g.awkward {
			break
		}
		c.Spec.Repository, c.Spec.Tag = spec.StaticRepository, spec.OwnImageTag // it needs no archive
		c.Image, c.Dependencies, c.Bundles, c.Uploads = UsedImage{}, "", nil, nil
		for _, f := range recordsOf[File](g.t, g.tx, bucketFiles) {
			if f.Project == c.Project {
				c.Version.Files = append(c.Version.Files, FrozenFile{f.ID, f.Name, f.ContentType, f.Size, f.Hash})
			}
		}
	case *VersionImported:
		if g.awkward || g.oneIn(2) {
			break
		}
		c.Image = anyRecord[ArchivedImage](g, bucketArchivedImages).Stored
		c.Version.Spec.Repository = "imported"
		c.Version.Image = UsedImage{Name: c.Version.Spec.Image(), ID: c.Image.Config.Digest}
	case *VersionWithdrawn:
		c.ID = oneOf(g, slices.DeleteFunc(allOf(g.t, g.tx.EachContainer), func(c Container) bool {
			return c.Version == nil
		})...).ID
	case *BundlesExpired:
		c.Project = anyRecord[Bundle](g, bucketBundles).Project
	case *ImagesExpired:
		c.Project = anyRecord[ArchivedImage](g, bucketArchivedImages).Project
	case *ImageRemoved:
		image := anyRecord[ArchivedImage](g, bucketArchivedImages)
		c.Project, c.Manifest = image.Project, image.Manifest.Digest
	}
}

func (g *generator) relateCluster(v any) {
	rotation := func() Rotation {
		r, _, err := g.tx.Rotation()
		require.NoError(g.t, err)
		return r
	}
	switch c := v.(type) {
	case *FeatureLevelReached:
		c.Level = g.tx.FeatureLevel() // the tests decide when it rises
	case *Recorded:
		_, c.Command = g.command()
	case *OperationRequested:
		c.MaxActive, c.MaxPerUser = 10, 3
		c.Operation.Outcome, c.Operation.Failure = "", nil
	case *OperationCancelRequested:
		c.ID = g.anyKey(bucketOperations)
	case *OperationFinished:
		if c.ID, c.Effect = g.anyKey(bucketOperationsActive), nil; g.oneIn(3) {
			_, c.Effect = g.command()
		}
	case *NodeRegistered:
		if old := anyRecord[Node](g, bucketNodes); old.ID != "" && g.oneIn(2) {
			c.Node.ID, c.Node.Role = old.ID, old.Role
		}
	case *LogLimits:
		if !g.awkward {
			*c = LogLimits{Lines: 1000 + g.IntN(1000), Bytes: 1 << 20}
		}
	case *ManagerSecretSet:
		c.Sealed, c.Was = g.sealed(), nil
	case *ResealedValue:
		var all []SealedValue
		require.NoError(g.t, g.tx.EachSealed(func(v SealedValue) bool {
			all = append(all, v)
			return true
		}))
		old := oneOf(g, all...)
		c.Context, c.Sealed, c.Was = old.Context, g.sealed(), SealedSum(old.Sealed)
	case *RotationFollowed:
		c.ID, c.Step = rotation().ID, rotation().Step
		for id := range g.tx.all(bucketNodes, nil) {
			c.Nodes = append(c.Nodes, string(id))
		}
	case *NodesLeftBehind:
		c.Rotation = rotation().ID
	case *RotationAdvanced:
		c.ID, c.From = rotation().ID, rotation().Step
	}
}

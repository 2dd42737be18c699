package state

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/store"
)

// invariants checks the properties of every state that commands can reach.
type invariants struct {
	testing.TB
	tx *Tx
}

func (in invariants) check() {
	in.accounts()
	in.projects()
	in.containers()
	in.files()
	in.noOrphans()
	in.userIndexes()
	in.summaries()
}

// readable checks that every record decodes without loss. It is the slowest check, and needs no intermediate states.
func (in invariants) readable() {
	for r := range allRecords(in.tx) {
		sample, listed := recordTypes[r.bucket]
		require.True(in, listed, "add %s to recordTypes", r.bucket)
		if sample == nil || len(r.value) == 0 {
			continue
		}
		v := reflect.New(reflect.TypeOf(sample)).Interface()
		require.NoError(in, store.Unmarshal(r.value, v), r.bucket)
		again, err := store.Marshal(v)
		require.NoError(in, err)
		require.Equal(in, r.value, again, "%s does not hold a %T", r.bucket, sample)
		if chunk, ok := v.(*LogChunk); ok {
			_, err := chunk.unpack()
			require.NoError(in, err)
		}
	}
	_, err := in.tx.VerifyEvents()
	require.NoError(in, err)
}

func (in invariants) exists(bucket []byte, id, referrer string) {
	require.NotNil(in, in.tx.raw(bucket, []byte(id)), "%s refers to %.60q, which is not in %s", referrer, id, bucket)
}

// indexed checks that an index has exactly one entry for each record with a key.
func indexed[T any](in invariants, index []byte, records []T, keyOf func(T) []byte) {
	var want, got []string
	for _, r := range records {
		if k := keyOf(r); k != nil {
			want = append(want, string(k))
		}
	}
	for k := range in.tx.all(index, nil) {
		got = append(got, string(k))
	}
	slices.Sort(want)
	require.Equal(in, want, got, "the index %s", index)
}

// totals checks that a bucket of running totals equals the totals computed from the records.
func totals[T comparable](in invariants, bucket []byte, want map[string]T) {
	got := make(map[string]T)
	require.NoError(in, each(in.tx, bucket, nil, func(k []byte, v T) bool {
		got[string(k)] = v
		return true
	}))
	maps.DeleteFunc(want, func(_ string, v T) bool { return v == *new(T) })
	require.Equal(in, want, got, "the totals in %s", bucket)
}

func keyIf(condition bool, parts ...string) []byte {
	if !condition {
		return nil
	}
	return key(parts...)
}

func (in invariants) accounts() {
	indexed(in, bucketUserNames, recordsOf[User](in, in.tx, bucketUsers), func(u User) []byte { return key(u.Name) })
	indexed(in, bucketBindings, recordsOf[User](in, in.tx, bucketUsers),
		func(u User) []byte { return keyIf(u.DirectoryID != "", u.DirectoryID) })
	indexed(in, bucketTokensOf, recordsOf[Token](in, in.tx, bucketTokens),
		func(t Token) []byte { return owned(t.User, t.Hash) })
	indexed(in, bucketSessionsOf, recordsOf[Session](in, in.tx, bucketSessions),
		func(s Session) []byte { return owned(s.User, s.Hash) })
	indexed(in, bucketInviteHashes, recordsOf[Invite](in, in.tx, bucketInvites), func(i Invite) []byte { return i.Hash })
	indexed(in, bucketLinkHashes, recordsOf[Link](in, in.tx, bucketLinks), func(l Link) []byte { return l.Hash })
	indexed(in, bucketNodeNames, recordsOf[Node](in, in.tx, bucketNodes), func(n Node) []byte { return n.nameKey() })
}

func (in invariants) projects() {
	projects, roles := recordsOf[Project](in, in.tx, bucketProjects), recordsOf[RoleAssignment](in, in.tx, bucketRoles)
	indexed(in, bucketChildren, projects, func(p Project) []byte { return key(p.Parent, p.Title) })
	indexed(in, bucketRoleIDs, roles, func(r RoleAssignment) []byte { return key(r.ID) })
	indexed(in, bucketTemplateTitles, recordsOf[Template](in, in.tx, bucketTemplates),
		func(t Template) []byte { return key(t.Project, t.Title) })
	owners := make(map[string]int)
	for _, r := range roles {
		in.exists(bucketUsers, r.User, "a role")
		if r.Role == Owner {
			owners[r.Project]++
		}
	}
	for _, p := range projects {
		require.Equal(in, 1, owners[p.ID], "owners of %+v", p)
		if p.Parent != "" {
			in.exists(bucketProjects, p.Parent, "a project")
		}
	}
}

func (in invariants) containers() {
	containers, all := allOf(in, in.tx.EachContainer), allOf(in, in.tx.EachInstance)
	indexed(in, bucketTitles, containers, func(c Container) []byte { return c.titleKey() })
	indexed(in, bucketPools, all, func(c Instance) []byte { return keyIf(c.InPool(), c.Container, c.ID) })
	indexed(in, bucketPlaced, all, func(c Instance) []byte { return keyIf(c.Node != "", c.Node, c.ID) })
	indexed(in, bucketSuspendable, all, func(c Instance) []byte { return keyIf(c.suspendable(), c.Node, c.ID) })
	indexed(in, bucketPending, all, func(c Instance) []byte { return keyIf(c.Status.Pending(), c.ID) })
	for _, c := range recordsOf[FlatContainer](in, in.tx, bucketFlatInstances) {
		require.Empty(in, c.Secrets, "key rotation would miss the secrets of an instance")
	}
	if in.tx.FeatureLevel() >= ReleaseA3110a68 {
		in.separateRecords(containers, all)
	}
	for _, s := range recordsOf[seat](in, in.tx, bucketSeats) {
		in.exists(in.tx.layout().instances(), s.Instance, "a seat")
	}
	usage, used := make(map[string]Usage), make(map[string]Used)
	for _, c := range all {
		require.LessOrEqual(in, c.Status.DoneGeneration, c.Status.Generation)
		for _, scope := range []string{c.Project, quotaSite} {
			used[scope] = used[scope].plus(1, c.used())
		}
		if c.Node == "" {
			continue
		}
		u := usage[c.Node]
		if u.Placed++; c.Status.Active() {
			u.Active++
			u.MilliCPUs += c.Spec.ReservedMilliCPUs
			u.MemoryBytes += c.Spec.ReservedMemory
		}
		usage[c.Node] = u
	}
	totals(in, bucketUsage, usage)
	totals(in, bucketUsed, used)
}

func (in invariants) separateRecords(containers []Container, instances []Instance) {
	require.Zero(in, in.tx.count(bucketFlatContainers, nil, 1)+in.tx.count(bucketFlatInstances, nil, 1))
	indexed(in, bucketInstances, instances, func(c Instance) []byte { return key(c.ID) })
	for _, c := range containers {
		require.Equal(in, in.tx.lastRevision(c.ID), c.Revision, "the newest revision is the current one")
		require.Equal(in, c.Spec.Mode() == "", c.Primary != nil)
		if v := c.Version; v != nil {
			require.EqualValues(in, 1, c.Revision, "a version never changes")
			require.Equal(in, v.Withdrawn, in.tx.raw(bucketTombstones, []byte(c.ID)) != nil)
			if v.Of != "" && !v.Withdrawn {
				in.exists(bucketContainers, v.Of, "a version")
			}
		}
		if p := c.Primary; p != nil && (p.Trial || !c.Deployment.Trying()) {
			require.Equal(in, c.Revision, p.Revision)
			require.True(in, slices.Equal(c.Spec.Volumes, p.Spec.Volumes))
		}
		in.deployment(&c)
	}
	indexed(in, bucketDeployments, containers, func(c Container) []byte { return keyIf(c.Deployment.Phase != "", c.ID) })
	for _, id := range in.tx.all(bucketVersionNames, nil) {
		if in.tx.raw(bucketTombstones, id) == nil {
			in.exists(bucketContainers, string(id), "a version that was not withdrawn")
		}
	}
	for _, r := range recordsOf[Revision](in, in.tx, bucketRevisions) {
		require.True(in, r.Resolved == UsedImage{} || r.Resolved.resolves(&r.Spec), "%+v", r)
	}
	for _, v := range recordsOf[Volume](in, in.tx, bucketVolumes) {
		require.NotZero(in, v.Epoch)
		require.NotContains(in, v.Stale, v.home())
		require.Subset(in, v.Copies, v.Stale)
		require.True(in, v.Review == nil || in.tx.FeatureLevel() >= Level7)
		holders := v.holders()
		require.Len(in, slices.Compact(slices.Sorted(slices.Values(holders))), len(holders), "a copy is listed twice")
		require.False(in, v.Undecided() && !v.Review.Unreadable && len(holders) == 0 && !in.tx.awaitsAnyHost() &&
			!in.tx.SnapshotAdoptionPending(), "a decision has nothing to choose from")
	}
}

func (in invariants) deployment(c *Container) {
	d := &c.Deployment
	require.Equal(in, d.Trying() || d.Phase == phaseRecovery, d.Outcome == OutcomePending, "%+v", d)
	if d.Previous != nil {
		require.True(in, d.Trying() || d.Phase == phaseProbation, "former secrets outlive their use")
		in.exists(bucketRevisions, string(revisionKey(c.ID, d.Previous.Revision)), "a deployment")
	}
	all, err := in.tx.InstancesOf(c.ID)
	require.NoError(in, err)
	for _, one := range all {
		if one.Trial && !one.Rebalances() {
			require.True(in, d.Trying(), "a trial instance outlives its trial")
			// A restore revises a container that is being deleted, whose trial the next reconciliation abandons.
			require.True(in, c.Revision == one.Revision || c.Status.deleting(), "a trial instance is outdated")
			require.Empty(in, one.Visitor)
		}
	}
	if p := c.Primary; p != nil && !p.Trial && d.Trying() {
		require.Empty(in, slices.Concat(p.Spec.Volumes, c.Spec.Volumes), "two instances share a volume")
	}
	require.True(in, c.StandIn == "" || c.Primary != nil)
}

func (in invariants) files() {
	references, chunks := make(map[string]int), 0
	for _, f := range recordsOf[File](in, in.tx, bucketFiles) {
		references[string(f.Hash)]++
		in.exists(bucketFileContents, string(f.Hash), "a file")
		if f.Folder != "" {
			in.exists(bucketFolders, f.Folder, "a file")
		}
	}
	for _, c := range allOf(in, in.tx.EachContainer) {
		if c.Version != nil {
			for _, f := range c.Version.Files {
				references[string(f.Hash)]++
				in.exists(bucketFileContents, string(f.Hash), "a version")
			}
		}
	}
	require.NoError(in, each(in.tx, bucketFileContents, nil, func(hash []byte, c storedContent) bool {
		require.Equal(in, references[string(hash)], c.Files, "the reference count of a file's content")
		chunks += int(c.Count)
		return true
	}))
	for _, u := range recordsOf[Upload](in, in.tx, bucketUploads) {
		chunks += int(u.Chunks)
	}
	for key, data := range in.tx.all(bucketFileChunks, nil) {
		if len(data) > 0 {
			chunks--
		} else {
			require.NotEmpty(in, in.tx.raw(bucketFileChunks, key[:len(key)-1]), "the chunk of a spacer")
		}
	}
	require.Zero(in, chunks, "chunks of contents and uploads, less those that are stored")
}

// noOrphans checks that deleting a project or a container leaves none of its records behind.
func (in invariants) noOrphans() {
	for parent, children := range map[string][][]byte{
		"projects": {bucketTitles, bucketRoles, bucketGroupRoles, bucketInvites, bucketRegistries, bucketFileNames,
			bucketEgress, bucketBlocked, bucketAccessRequests},
		string(in.tx.layout().containers()): {bucketPools, bucketRevisions, bucketLinks, bucketSeats, bucketQueue,
			bucketFavourites, bucketPictures, bucketAccesses, bucketVersionNames, bucketVersionChecks, bucketWatchers,
			bucketOutages},
		"log_meta": {bucketLogs},
	} {
		for _, bucket := range children {
			for k := range in.tx.all(bucket, nil) {
				id, _, _ := strings.Cut(string(k), "\x00")
				in.exists([]byte(parent), id, string(bucket))
			}
		}
	}
	for k := range in.tx.all(bucketVolumeSizes, nil) {
		in.exists(bucketVolumes, string(k), "a size")
	}
	for id := range in.tx.all(bucketLayerSizes, nil) {
		in.exists(bucketInstances, string(id), "a size")
	}
	for id := range in.tx.all(bucketLogMeta, nil) {
		if in.tx.raw(in.tx.layout().instances(), id) == nil {
			in.exists(in.tx.layout().containers(), string(id), "a log")
		}
	}
}

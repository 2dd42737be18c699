package state

import (
	"bytes"
	"errors"
	"hash/crc32"
	"iter"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/store"
)

// recordTypes has a value of each bucket's record type, or nil if the bucket holds raw bytes. The meta bucket has one
// row per key. The property test verifies this table against the records that commands write.
var recordTypes = map[string]any{
	"accepted_risks":             AcceptedRisk{},
	"accesses":                   time.Time{},
	"announcements":              Announcement{},
	"app_codes":                  nil,
	"archived_images":            ArchivedImage{},
	"blob_uploads":               BlobUpload{},
	"bundles":                    Bundle{},
	"busy":                       time.Time{},
	"children":                   nil,
	"concerns":                   Concern{},
	"container_records":          Container{},
	"containers":                 FlatContainer{},
	"damaged_blobs":              DamagedBlob{},
	"data_given":                 nil,
	"data_mounts":                DataMount{},
	"definitions":                Revision{},
	"deployment_drafts":          DeploymentDraft{},
	"directory_decisions":        nil,
	"directory_ids":              nil,
	"dismissed":                  nil,
	"egress":                     ProjectEgress{},
	"egress_blocked":             []BlockedDestination{},
	"email_claims":               EmailClaim{},
	"events":                     Event{},
	"events_of":                  nil,
	"host_addresses":             []string{},
	"failures":                   failing{},
	"favourites":                 nil,
	"file_chunks":                nil,
	"file_contents":              storedContent{},
	"file_names":                 nil,
	"file_usage":                 FileUsage{},
	"files":                      File{},
	"folders":                    Folder{},
	"former_names":               nil,
	"former_reviews":             time.Time{},
	"group_roles":                Role(""),
	"group_roles_of":             nil,
	"hosts_without_snapshots":    nil,
	"image_tags":                 ImageTag{},
	"instance_records":           instanceRecord{},
	"instances":                  FlatContainer{},
	"access_attempts":            accessAttempts{},
	"access_requests":            AccessRequest{},
	"invite_hashes":              nil,
	"invites":                    Invite{},
	"join_tokens":                nil,
	"layer_sizes":                sizeRecord{},
	"deployments":                nil,
	"leaving":                    nil,
	"last_logins":                time.Time{},
	"link_hashes":                nil,
	"link_visits":                LinkVisit{},
	"link_visits_of":             nil,
	"links":                      Link{},
	"log_meta":                   LogMeta{},
	"logs":                       LogChunk{},
	"manager_secrets":            nil,
	"members":                    nil,
	"reads":                      recentRead{},
	"meta/version2_clients":      nil,
	"meta/backups":               []Backup{},
	"meta/verification":          Verification{},
	"meta/content_store":         ContentStore{},
	"meta/cluster":               Cluster{},
	"meta/condemned_blobs":       condemnedBlobs{},
	"meta/event_hash":            nil,
	"meta/event_number":          nil,
	"meta/event_pruned":          nil,
	"meta/user_writes":           nil,
	"meta/final_snapshots_off":   nil,
	"meta/format":                nil,
	"meta/image_allow_list":      []string{},
	"meta/pushed_images_allowed": nil,
	"removed_images":             nil,
	"meta/index":                 nil,
	"meta/key_number":            nil,
	"meta/level":                 nil,
	"meta/log_limits":            LogLimits{},
	"meta/moved_from":            nil,
	"meta/network":               SiteNetwork{},
	"meta/notice_number":         nil,
	"meta/rotation":              Rotation{},
	"meta/settings":              []Setting{},
	"meta/snapshot_adoption":     nil,
	"meta/upstream":              UpstreamResult{},
	"moved_in":                   ImportCursor{},
	"node_keys":                  nil,
	"node_names":                 nil,
	"nodes":                      Node{},
	"notice_failed":              time.Time{},
	"notice_mails":               Mails(""),
	"notices":                    Notice{},
	"notices_left_out":           0,
	"notices_unsent":             nil,
	"operations":                 Operation{},
	"operations_active":          nil,
	"operations_finished":        nil,
	"orphans":                    Orphan{},
	"outages":                    Outage{},
	"pending":                    nil,
	"pictures":                   Picture{},
	"logo":                       Picture{},
	"suspendable":                0,
	"placed":                     nil,
	"projects":                   Project{},
	"public_projects":            nil,
	"queue":                      waiting{},
	"quotas":                     Quota{},
	"registries":                 Registry{},
	"released_blobs":             time.Time{},
	"remote_hashes":              nil,
	"remote_projects":            RemoteLevel(""),
	"remote_sites":               RemoteSite{},
	"revoked":                    time.Time{},
	"role_ids":                   nil,
	"roles_of":                   nil,
	"roles":                      RoleAssignment{},
	"seats":                      seat{},
	"sessions":                   Session{},
	"sessions_of":                nil,
	"snapshot_repositories":      SnapshotRepository{},
	"snapshots":                  Snapshot{},
	"statistics":                 DayCounts{},
	"meta/statistics_since":      nil,
	"subjects":                   nil,
	"tasks":                      TaskRun{},
	"template_titles":            nil,
	"templates":                  Template{},
	"titles":                     nil,
	"tokens":                     Token{},
	"tokens_of":                  nil,
	"tombstones":                 Tombstone{},
	"version_names":              nil,
	"uploads":                    Upload{},
	"usage":                      Usage{},
	"used":                       Used{},
	"user_keys":                  nil,
	"user_names":                 nil,
	"users":                      User{},
	"volume_deletions":           VolumeDeletion{},
	"volume_sizes":               sizeRecord{},
	"volume_transfer_of":         nil,
	"volume_transfers":           VolumeTransfer{},
	"volume_transfers_active":    nil,
	"watchers":                   false,
	"withdrawn_links":            WithdrawnLink{},
	"version_checks":             VersionCheck{},
	"volumes":                    Volume{},
	"volumes_of":                 nil,
	"volumes_deleted_early":      time.Time{},
	"volumes_awaited":            nil,
}

type storedRecord struct {
	bucket     string // as in recordTypes
	key, value []byte
}

// allRecords yields the whole state, ordered by bucket and key.
func allRecords(tx *Tx) iter.Seq[storedRecord] {
	return func(yield func(storedRecord) bool) {
		for _, name := range slices.SortedFunc(slices.Values(append([][]byte{store.Meta}, buckets...)), bytes.Compare) {
			bucket := string(name)
			for k, v := range tx.all(name, nil) {
				r := storedRecord{bucket, k, v}
				if bucket == "meta" {
					r.bucket += "/" + string(k)
				}
				if !yield(r) {
					return
				}
			}
		}
	}
}

// recordsOf decodes a whole bucket.
func recordsOf[T any](t testing.TB, tx *Tx, bucket []byte) (list []T) {
	require.NoError(t, each(tx, bucket, nil, func(_ []byte, v T) bool {
		list = append(list, v)
		return true
	}))
	return list
}

// replica is a store that is given encoded commands, as by Raft.
type replica struct {
	*Store
	t testing.TB
}

func newReplica(t testing.TB) replica {
	s, err := Open(filepath.Join(t.TempDir(), "state.db"))
	require.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	return replica{s, t}
}

func (r replica) apply(batch ...[]byte) []Result {
	var entries []Entry
	for i, raw := range batch {
		entries = append(entries, DecodeEntry(r.AppliedIndex()+1+uint64(i), raw))
	}
	results, err := r.Apply(entries)
	if failed := new(EntryError); errors.As(err, &failed) {
		r.t.Logf("%#.200v\n%s", entries[failed.Index-entries[0].Index].Command, failed.Stack)
	}
	require.NoError(r.t, err)
	return results
}

func (r replica) view(f func(tx *Tx)) {
	require.NoError(r.t, r.View(func(tx *Tx) error {
		f(tx)
		return nil
	}))
}

// checksum covers the whole state except the applied index.
func (r replica) checksum() (sum uint32) {
	r.view(func(tx *Tx) {
		for record := range allRecords(tx) {
			if record.bucket != "meta/index" {
				for _, part := range [][]byte{[]byte(record.bucket), record.key, record.value} {
					sum = crc32.Update(sum, crc32.IEEETable, part)
				}
			}
		}
	})
	return sum
}

func (r replica) dump() (lines []string) {
	r.view(func(tx *Tx) { lines = tx.Dump() })
	return lines
}

// allOf collects the values of a method such as Tx.EachContainer.
func allOf[T any](t testing.TB, each func(func(T) bool) error) (list []T) {
	require.NoError(t, each(func(v T) bool {
		list = append(list, v)
		return true
	}))
	return list
}

package state

import (
	"bytes"
	"maps"

	"kiosc/cluster/store"
)

// The topics in this file are for pages. A change touches only the topics of its own project, of the categories above
// it and of the users whom it names, so its cost depends neither on the open pages nor on the number of members.

// TopicSite is touched by the rare changes that any page may show: settings, the health of a node, the image allow
// list, data mounts, and renamed users and categories.
const TopicSite = "site"

// Two groups of projects can stand in place of an ID in TopicContents and TopicTree.
const (
	AllProjects    = ""
	PublicProjects = "public"
)

// TopicProject is touched when a project changes, or something that its containers share, such as a volume.
func TopicProject(id string) string { return "project/" + id }

// TopicContents is touched when a project or anything in it changes. For a category, it covers all projects below.
func TopicContents(id string) string { return "contents/" + id }

// TopicTree is TopicContents for users who see no containers. It covers only the projects themselves.
func TopicTree(id string) string { return "tree/" + id }

// TopicUser is touched when a user's roles, favorites, visits, personal volumes or places in queues change.
func TopicUser(id string) string { return "user/" + id }

// TopicAccount is touched when a user's record changes, or one of the user's sessions ends early.
func TopicAccount(id string) string { return "account/" + id }

// touchWritten touches the topics of a record that is about to be written or deleted. Deriving them from the key covers
// every command. Records whose keys do not name their project call the functions below when they are saved.
func (tx *Tx) touchWritten(bucket, k []byte, deleted bool) {
	first, rest, _ := bytes.Cut(k, []byte{0})
	switch string(bucket) {
	case string(bucketUsers):
		tx.touch(TopicAccount(string(k)))
	case string(bucketRoles), string(bucketGroupRoles), string(bucketFavourites):
		tx.touch(TopicUser(string(rest)))
	case string(bucketAccesses):
		tx.touch(TopicUser(string(tx.raw(bucketUserNames, rest))))
	case string(bucketQueue):
		if tx.touch(TopicUser(string(rest))); deleted { // the others move up
			tx.touchContainer(string(first))
		}
	case string(bucketLinks), string(bucketSeats):
		tx.touchContainer(string(first))
	case string(bucketTitles), string(bucketFileUsage), string(bucketArchivedImages), string(bucketBlobUploads):
		tx.touchContents(string(first))
	case string(bucketQuotas), string(bucketEgress):
		tx.touchShared(string(first))
	case string(bucketDataGiven):
		tx.touchShared(string(rest))
	case string(bucketVolumes), string(bucketVolumeSizes), string(bucketSnapshotRepositories),
		string(bucketLastTransfers):
		name, _, _ := bytes.Cut(rest, []byte{0})
		tx.touchVolume(VolumeRef{string(first), string(name)})
	case string(bucketDataMounts), string(bucketVolumesAwaited):
		tx.touch(TopicSite)
	case string(bucketUserNames), string(bucketNodes):
		if deleted {
			tx.touch(TopicSite)
		}
	case string(store.Meta):
		switch string(k) {
		case string(metaSettings), string(metaImages), string(metaSiteNetwork), string(metaLevel):
			tx.touch(TopicSite)
		}
	}
}

// peek decodes the fields of a record that T has. Topics must not affect the result of a command, so an unreadable
// record wakes every page instead of failing it.
func peek[T any](tx *Tx, bucket, k []byte) T {
	v, _, err := get[T](tx, bucket, k)
	if err != nil {
		tx.touch(TopicSite)
	}
	return v
}

// treePlace is the part of a Project that decides who sees it.
type treePlace struct {
	Parent       string
	PublicAccess Role
}

func (tx *Tx) touchContainer(id string) {
	tx.touch(TopicContainer(id))
	tx.touchContents(peek[struct{ Project string }](tx, tx.layout().containers(), []byte(id)).Project)
}

func (tx *Tx) touchVolume(v VolumeRef) {
	tx.touchShared(v.Project)
	if owner := peek[Volume](tx, bucketVolumes, v.key()).Owner; owner != "" { // who may have left the project
		tx.touch(TopicUser(owner))
	}
}

func (tx *Tx) touchShared(project string) {
	tx.touch(TopicProject(project))
	tx.touchContents(project)
}

func (tx *Tx) touchContents(project string) {
	// If the project has moved or become public since the first call, touchProject has covered its new place.
	if tx.kv.Touched(TopicContents(project)) {
		return
	}
	at := peek[treePlace](tx, bucketProjects, []byte(project))
	if at.PublicAccess == Guest {
		tx.touch(TopicContents(PublicProjects))
	}
	tx.touchUpward(project, at.Parent, TopicContents)
}

// touchProject is called with a project's record both before and after a change.
func (tx *Tx) touchProject(p *Project) {
	tx.touch(TopicProject(p.ID))
	if p.PublicAccess != "" {
		tx.touch(TopicTree(PublicProjects))
	}
	tx.touchUpward(p.ID, p.Parent, TopicContents, TopicTree)
}

// touchChangedProject wakes every page for a category that is shown above other projects, or passes roles to them.
func (tx *Tx) touchChangedProject(old, p *Project) {
	tx.touchProject(old)
	if p.Type == TypeCategory && (old.Parent != p.Parent || old.Title != p.Title || old.Upstream != p.Upstream) {
		tx.touch(TopicSite)
	}
}

// touchUpward touches topics of a project, of the categories above it, and of AllProjects.
func (tx *Tx) touchUpward(id, parent string, topics ...func(string) string) {
	chain := []string{AllProjects, id}
	for ; parent != "" && len(chain) < MaxDepth+4; parent = peek[treePlace](tx, bucketProjects, []byte(parent)).Parent {
		chain = append(chain, parent)
	}
	for _, topic := range topics {
		for _, id := range chain {
			tx.touch(topic(id))
		}
	}
}

// touchNode wakes every page if a node changes in a way that the pages of containers and volumes show.
func (tx *Tx) touchNode(n *Node) {
	old := peek[Node](tx, bucketNodes, []byte(n.ID))
	if old.Name != n.Name || old.Health != n.Health || old.Availability != n.Availability ||
		!old.DrainBy.Equal(n.DrainBy) || !maps.Equal(old.AllLabels(), n.AllLabels()) {
		tx.touch(TopicSite)
	}
}

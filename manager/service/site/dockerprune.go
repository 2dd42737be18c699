package site

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

const (
	// MaxDockerRemoval is how many images and volumes one request may remove.
	MaxDockerRemoval = min(client.MaxPrune, wire.MaxPrune)
	// removalPatience is how long a Docker host may take to remove things: a little more than its agent gives itself.
	removalPatience = 24 * time.Second
	// tellRemovalsTimeout bounds the telling of the timeline after it, for all of them.
	tellRemovalsTimeout = 10 * time.Second
)

// PruneSelection says which images, by their ids, and volumes, by their names.
type PruneSelection struct {
	Images  []string
	Volumes []string
	// UnusedImages and UnusedVolumes stand for all that nobody uses and that hold nobody's data, as many as one request
	// may remove.
	UnusedImages, UnusedVolumes bool
}

// Kinds of what can be removed from a Docker host.
const (
	KindImage  = "image"
	KindVolume = "volume"
)

// DockerRemoved is the result of removing one image or volume.
type DockerRemoved = client.PruneOutcomeOf[msg.Text]

// DockerRemoval is the result of pruning a Docker host.
type DockerRemoval = client.PruneResultOf[msg.Text]

// RemoveFromDocker removes images and volumes of a Docker host that nobody uses, for administrators. Each is looked at
// for itself: some may be refused while others are removed. One that isn't there any more counts as removed. Unless
// really is set, it only tells what would become of them.
func (s *Service) RemoveFromDocker(ctx context.Context, a auth.Actor, node string, things PruneSelection,
	really bool) (out DockerRemoval, err error) {
	host, err := s.DockerOf(ctx, a, node, true)
	if err != nil {
		return out, err
	}
	if host.Error != "" {
		return out, fault.New(fault.Unavailable, msg.New("Cannot remove anything from %s. %s", host.Name, host.Error))
	}
	host.name(&things)
	switch n := len(things.Images) + len(things.Volumes); {
	case n == 0 && !things.UnusedImages && !things.UnusedVolumes:
		return out, fault.New(fault.Invalid, "Specify at least one image or volume.")
	case n > MaxDockerRemoval:
		return out, fault.New(fault.Invalid, msg.New("Specify at most %d images and volumes.", MaxDockerRemoval))
	}
	r := s.newRemoval(a, host, things)
	if really && len(r.asked) > 0 {
		if err := r.begin(ctx); err != nil {
			return out, err
		}
		r.carryOut(ctx)
		r.tell(ctx)
	}
	return DockerRemoval{Node: host.ID, Name: host.Name, Results: r.all}, nil
}

// name names the unused things that are asked for.
func (h *DockerHost) name(t *PruneSelection) {
	room := MaxDockerRemoval - len(t.Images) - len(t.Volumes)
	for _, i := range h.Images {
		if t.UnusedImages && i.Prunable && room > 0 {
			t.Images = append(t.Images, i.ID)
			room--
		}
	}
	for _, v := range h.Volumes {
		if t.UnusedVolumes && v.Prunable && room > 0 {
			t.Volumes = append(t.Volumes, v.Name)
			room--
		}
	}
}

// unique leaves out what is named again.
func unique(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// thing is an image or a volume of a Docker host.
type thing struct {
	kind, id, name string
	size           *int64
	users, tags    []string
	may            Removal
	volume         *DockerVolume // nil for an image
}

// thing finds what is named; ok is false where it isn't there.
func (h *DockerHost) thing(kind, id string) (t thing, ok bool) {
	t = thing{kind: kind, id: id, name: id}
	if kind == KindImage {
		for _, i := range h.Images {
			if i.ID == id {
				t.name, t.size, t.users, t.tags, t.may = i.Title(), &i.Size, i.UsedBy, i.Tags, i.RemovalOf
				return t, true
			}
		}
		return t, false
	}
	for _, v := range h.Volumes {
		if v.Name == id {
			t.size, t.users, t.may, t.volume = v.Size, v.UsedBy, v.RemovalOf, &v
			return t, true
		}
	}
	return t, false
}

// removal is one request.
type removal struct {
	*Service
	actor auth.Actor
	host  DockerHost
	all   []DockerRemoved
	asked []thing        // what the host is asked for
	at    map[string]int // where its outcome belongs in all, by kind and id
	begun string         // id of the event that tells of the wish
}

// newRemoval looks at what is named. What can't be removed has its outcome at once.
func (s *Service) newRemoval(a auth.Actor, host DockerHost, things PruneSelection) *removal {
	r := &removal{Service: s, actor: a, host: host, at: make(map[string]int), all: []DockerRemoved{}}
	for _, id := range unique(things.Images) {
		r.take(KindImage, id)
	}
	for _, name := range unique(things.Volumes) {
		r.take(KindVolume, name)
	}
	return r
}

func (r *removal) take(kind, id string) {
	t, there := r.host.thing(kind, id)
	out := DockerRemoved{Kind: kind, ID: id, Name: t.name, Size: t.size, Note: t.may.Note}
	switch {
	case !there:
		out.Removed, out.Detail = true, goneBefore
	case len(t.users) > 0:
		out.Detail = msg.New("In use by the Docker container %s.", t.users[0])
	case !t.may.Can:
		out.Detail = cmp.Or(t.may.Note, "In use by a Docker container.")
	default:
		r.at[kind+id] = len(r.all)
		r.asked = append(r.asked, t)
	}
	r.all = append(r.all, out)
}

const goneBefore = "Already removed."

// begin makes the wish part of the timeline before anything is removed, and takes Kiosc's own volumes out of the state.
// One that a container has come to name meanwhile is left.
func (r *removal) begin(ctx context.Context) error {
	e := timeline.NewEvent(r.actor, timeline.AppAdmin, "", "docker_remove",
		msg.New("remove %s from the Docker host {node}", r.summary()), r.nodeObject())
	e.Status, r.begun = state.EventSubmit, e.ID
	if _, err := r.cfg.Node.Propose(ctx, &state.Recorded{Event: e}); err != nil {
		return err
	}
	var at time.Time
	r.store.View(func(tx *state.Tx) error {
		if tx.FeatureLevel() >= state.Level5 {
			at = e.Time
		}
		return nil
	})
	for _, t := range slices.Clone(r.asked) {
		if t.volume == nil || !t.volume.Ours {
			continue
		}
		_, err := r.cfg.Node.Propose(ctx, &state.VolumeGivenUp{
			Project: r.host.refs[t.id].Project,
			Name:    r.host.refs[t.id].Name,
			Node:    r.host.ID,
			At:      at,
		})
		var refused *fault.Error
		switch {
		case err == nil:
		case errors.As(err, &refused) && refused.Code == fault.Conflict:
			r.all[r.at[t.kind+t.id]].Detail = refused.Message
			r.asked = slices.DeleteFunc(r.asked, func(one thing) bool { return one.kind == t.kind && one.id == t.id })
		default:
			return err
		}
	}
	return nil
}

// summary counts what is asked for.
func (r *removal) summary() msg.Text {
	images, volumes := 0, 0
	for _, t := range r.asked {
		if t.kind == KindImage {
			images++
		} else {
			volumes++
		}
	}
	var parts []msg.Text
	if images > 0 {
		parts = append(parts, msg.Plural(images, "%d image", "%d images"))
	}
	if volumes > 0 {
		parts = append(parts, msg.Plural(volumes, "%d volume", "%d volumes"))
	}
	return msg.Join(", ", parts...)
}

// carryOut asks the host. What it doesn't tell of is told as not known.
func (r *removal) carryOut(ctx context.Context) {
	if len(r.asked) == 0 {
		return
	}
	var req wire.PruneRequest
	for _, t := range r.asked {
		r.all[r.at[t.kind+t.id]].Detail = "The Docker host did not report a result. Reload the list to check."
		if t.kind == KindImage {
			req.Images = append(req.Images, wire.PruneImage{ID: t.id, Tags: t.tags})
		} else {
			req.Volumes = append(req.Volumes, t.id)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, removalPatience)
	defer cancel()
	next := r.asked // images come first here, too
	err := r.cfg.Resources.Prune(ctx, r.host.ID, &req, func(told wire.PruneResult) {
		if len(next) == 0 || next[0].id != told.ID {
			r.cfg.Logger.Warn("a Docker host reported a removal that was not requested", "node", r.host.Name, "id",
				told.ID)
			return
		}
		out := &r.all[r.at[next[0].kind+told.ID]]
		next = next[1:]
		out.Removed, out.Detail = told.Refused == "", msg.Stored(told.Refused, told.RefusedMsg)
		if told.Gone {
			out.Detail = goneBefore
		}
	})
	if err != nil {
		r.cfg.Logger.Warn("a Docker host did not report all removal results", "node", r.host.Name, "error", err)
	}
}

// tell makes each outcome part of the timeline. Who asked may be gone by now; what was removed is told all the same.
func (r *removal) tell(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tellRemovalsTimeout)
	defer cancel()
	for _, t := range r.asked {
		one := r.all[r.at[t.kind+t.id]]
		if one.Removed && one.Detail != "" {
			continue // by somebody else
		}
		e := timeline.NewEvent(r.actor, timeline.AppAdmin, "", "docker_remove_"+t.kind,
			msg.New("remove the %s {%s} (%s) from the Docker host {node}", KindLabel(t.kind), t.kind, SizeText(t.size)),
			state.EventObject{Label: t.kind, Name: t.name, Model: "Docker " + t.kind, ID: t.id}, r.nodeObject())
		e.Of = r.begun
		if !one.Removed {
			e.Status, e.Extra = state.EventFailed, map[string]string{"detail": one.Detail.String()}
			e.DetailMsg = one.Detail
		}
		if _, err := r.cfg.Node.Propose(ctx, &state.Recorded{Event: e}); err != nil {
			r.cfg.Logger.Error("failed to record a removal in the timeline", "node", r.host.Name, "kind", t.kind, "id",
				t.id, "removed", one.Removed, "error", err)
		}
	}
}

func (r *removal) nodeObject() state.EventObject {
	return state.EventObject{Label: "node", Name: r.host.Name, Model: "Node", ID: r.host.ID}
}

// SizeText is how large something is, for people.
func SizeText(size *int64) msg.Text {
	if size == nil {
		return "size unknown"
	}
	return msg.Bytes(*size)
}

// ShortDockerID is a Docker id as Docker shows it.
func ShortDockerID(id string) string {
	id = strings.TrimPrefix(id, "sha256:")
	return id[:min(len(id), 12)]
}

// KindLabel returns KindImage or KindVolume for translation.
func KindLabel(kind string) msg.Text { return msg.OneOf(kind, KindImage, KindVolume) }

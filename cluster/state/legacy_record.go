package state

import (
	"cmp"
	"time"

	"kiosc/cluster/spec"
)

// FlatContainer is the released encoding of a container in the commands that create one. Below feature level 6
// it is also the stored record: of a container together with its primary instance, or of an instance in the pool of
// the container Of. It is frozen. Container, Instance and Status document its fields.
type FlatContainer struct {
	ID      string
	Project string
	spec.Spec
	Secrets        map[string][]byte
	Template       string
	Picture        string `cbor:",omitempty"`
	CreatedAt      time.Time
	ModifiedAt     time.Time
	Of, Visitor    string            `cbor:",omitempty"`
	Values         map[string]string `cbor:",omitempty"`
	Round          uint64            `cbor:",omitempty"`
	Made           uint64            `cbor:",omitempty"`
	LeavingSince   time.Time         `cbor:",omitzero"`
	ClosedSince    time.Time         `cbor:",omitzero"`
	Generation     uint64
	Action         Action
	ActionUser     string
	ActionAt       time.Time
	ActionEvent    string
	DoneEvent      string `cbor:",omitempty"`
	Node           string
	Placement      uint64
	Retries        int
	GivenUp        uint64
	Used           UsedImage `cbor:",omitzero"`
	NewImage       bool      `cbor:",omitempty"`
	DoneGeneration uint64
	ReportSeq      uint64
	State          State
	StatusAt       time.Time
	DockerID       string
	ImageID        string
	IP             string
	HostPort       int
	ExitCode       int
	Reason         string `cbor:",omitempty"`
	RunningSince   time.Time
	Silent         bool
	SilentSince    time.Time `cbor:",omitzero"`
}

func (f *FlatContainer) status() Status {
	return Status{
		Generation:     f.Generation,
		DoneGeneration: f.DoneGeneration,
		Action:         f.Action,
		ActionUser:     f.ActionUser,
		ActionAt:       f.ActionAt,
		ActionEvent:    f.ActionEvent,
		DoneEvent:      f.DoneEvent,
		Retries:        f.Retries,
		GivenUp:        f.GivenUp,
		Used:           f.Used,
		NewImage:       f.NewImage,
		State:          f.State,
		StatusAt:       f.StatusAt,
		Reason:         f.Reason,
		RunningSince:   f.RunningSince,
		Silent:         f.Silent,
		SilentSince:    f.SilentSince,
	}
}

func (f *FlatContainer) setStatus(s *Status) {
	f.Generation, f.DoneGeneration, f.Action = s.Generation, s.DoneGeneration, s.Action
	f.ActionUser, f.ActionAt, f.ActionEvent = s.ActionUser, s.ActionAt, s.ActionEvent
	f.DoneEvent, f.Retries, f.GivenUp = s.DoneEvent, s.Retries, s.GivenUp
	f.Used, f.NewImage, f.State = s.Used, s.NewImage, s.State
	f.StatusAt, f.Reason, f.RunningSince = s.StatusAt, s.Reason, s.RunningSince
	f.Silent, f.SilentSince = s.Silent, s.SilentSince
}

// container returns the container without its primary instance.
func (f *FlatContainer) container() Container {
	return Container{
		ID:            f.ID,
		Project:       f.Project,
		Spec:          f.Spec,
		Secrets:       f.Secrets,
		Template:      f.Template,
		Picture:       f.Picture,
		CreatedAt:     f.CreatedAt,
		ModifiedAt:    f.ModifiedAt,
		Round:         f.Round,
		Made:          f.Made,
		Status:        f.status(),
		LastPlacement: f.Placement,
	}
}

func (f *FlatContainer) setContainer(c *Container) {
	f.ID, f.Project, f.Spec = c.ID, c.Project, c.Spec
	f.Secrets, f.Template, f.Picture = c.Secrets, c.Template, c.Picture
	f.CreatedAt, f.ModifiedAt, f.Round = c.CreatedAt, c.ModifiedAt, c.Round
	f.Made = c.Made
	f.setStatus(&c.Status)
}

func (f *FlatContainer) instance() Instance {
	return Instance{
		ID:           f.ID,
		Project:      f.Project,
		Spec:         f.Spec,
		Visitor:      f.Visitor,
		Values:       f.Values,
		CreatedAt:    f.CreatedAt,
		Round:        f.Round,
		LeavingSince: f.LeavingSince,
		ClosedSince:  f.ClosedSince,
		Node:         f.Node,
		Placement:    f.Placement,
		ReportSeq:    f.ReportSeq,
		DockerID:     f.DockerID,
		ImageID:      f.ImageID,
		IP:           f.IP,
		HostPort:     f.HostPort,
		ExitCode:     f.ExitCode,
		Container:    cmp.Or(f.Of, f.ID),
		Secrets:      f.Secrets,
		Status:       f.status(),
	}
}

func (f *FlatContainer) setInstance(in *Instance) {
	f.ID, f.Project, f.Spec = in.ID, in.Project, in.Spec
	f.Visitor, f.Values = in.Visitor, in.Values
	f.CreatedAt, f.Round, f.LeavingSince = in.CreatedAt, in.Round, in.LeavingSince
	f.ClosedSince, f.Node, f.Placement = in.ClosedSince, in.Node, in.Placement
	f.ReportSeq, f.DockerID, f.ImageID = in.ReportSeq, in.DockerID, in.ImageID
	f.IP, f.HostPort, f.ExitCode = in.IP, in.HostPort, in.ExitCode
	f.setStatus(&in.Status)
}

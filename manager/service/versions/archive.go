package versions

import (
	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/wire"
	"kiosc/manager/auth"
)

// These limit a manager's concurrent exports and imports of version archives.
const (
	maxArchiveStreams     = 12
	maxUserArchiveStreams = 3
)

// Resolver resolves settings for a Docker container outside Kiosc, as dispatch.Standalone does.
type Resolver func(spec.Spec) (wire.Spec, error)

// admitArchive takes a slot for an export or import.
func (s *Service) admitArchive(a auth.Actor) (release func(), err error) {
	if release, err = s.archiveStreams.Try(a.User.ID); err != nil {
		return nil, fault.New(fault.TooMany, "Too many versions are being exported or imported. Try again in a few "+
			"minutes.")
	}
	return release, nil
}

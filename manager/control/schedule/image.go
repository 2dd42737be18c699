package schedule

import "slices"

// A host with the image is preferred only while its load exceeds the lowest by at most these margins. The first
// container elsewhere brings the image there, so a popular image spreads.
const (
	imageContainers = 2
	imageReserved   = 0.25
)

// imageRank returns a function that is 0 for the hosts to prefer because of the image, and 1 for the others.
func imageRank(c Want, fitting []Host) func(Host) int {
	leastCrowd, leastReserved := crowd(fitting[0]), reserved(fitting[0])
	for _, h := range fitting {
		leastCrowd, leastReserved = min(leastCrowd, crowd(h)), min(leastReserved, reserved(h))
	}
	return func(h Host) int {
		balanced := float64(h.Usage.Active) <= leastCrowd*float64(max(1, h.Node.CPUs))+imageContainers &&
			reserved(h) <= leastReserved+imageReserved
		if slices.Contains(c.ImageHosts, h.Node.ID) && (balanced || c.LocalBuild) {
			return 0
		}
		return 1
	}
}

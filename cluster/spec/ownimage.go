package spec

// The images that each Docker host builds from its agent's binary.
const (
	DemoRepository = "kiosc/demo"
	// StaticRepository has the server for static files. No registry can have this name.
	StaticRepository = "kiosc.invalid/static"
	OwnImageTag      = "1"

	DemoImage   = DemoRepository + ":" + OwnImageTag
	StaticImage = StaticRepository + ":" + OwnImageTag
)

// BuiltOnEachHost reports whether every Docker host builds an image, as Spec.Image names it, from its agent's binary.
// Such an image is never pulled, copied, pushed or archived. Its ID differs between hosts and releases, so a pin
// stands for the host's current build.
func BuiltOnEachHost(image string) bool { return image == StaticImage || image == DemoImage }

package images

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/auth"
)

// Checker asks Docker hosts for images.
type Checker interface {
	// CheckImage tells whether a host has an image, or could pull it.
	CheckImage(ctx context.Context, node string, what *wire.CheckImage) (*wire.ImageChecked, error)
}

const (
	// imagePatience is how long who types waits for a Docker host, and imagePause how long at least between two
	// questions of one user for images that nobody has asked for lately.
	imagePatience = 10 * time.Second
	imagePause    = time.Second
	// imagesLife is how long answers hold, and what is known of the images of all containers.
	imagesLife = time.Minute
	// maxFound bounds the answers that are kept, and maxUsed the images that a form offers.
	maxFound = 1000
	maxUsed  = 500
	// findLocal queries up to maxHosts hosts, for localPatience each, and returns up to maxPorts ports.
	maxHosts      = 8
	localPatience = 2 * time.Second
	maxPorts      = 8
)

// FoundImage tells whether there is an image.
type FoundImage struct {
	Found bool `json:"found"`
	// Problem is why it can't be had, in a sentence; empty where it can, or where nobody can tell.
	Problem string `json:"problem"`
	// Ports are the TCP ports that the image exposes, if a Docker host has it.
	Ports []uint16 `json:"ports,omitempty"`
	// Volumes are its VOLUME paths at which a volume can be mounted.
	Volumes []string `json:"volumes,omitempty"`
}

// cache is what is known of images, in memory.
type cache struct {
	mu    sync.Mutex
	found map[string]foundImage // by project and image
	asked map[string]time.Time  // when each user has last asked a Docker host
	used  usedImages
}

type foundImage struct {
	FoundImage
	at time.Time
}

// usedImages are the images of all containers.
type usedImages struct {
	at time.Time
	// registries are those that a Docker host has pulled from.
	registries map[string]bool
	// private has, for each repository, the projects that pull it with a login.
	private map[string][]string
}

// UsedImages are the repositories of the images that an actor can see on this site, by name.
func (s *Service) UsedImages(a auth.Actor) ([]string, error) {
	if !a.Within(a.Project, auth.ListContainers) {
		return nil, auth.ErrScope
	}
	seen := make(map[string]bool)
	err := s.store.View(func(tx *state.Tx) error {
		places, err := a.Projects(tx, auth.ViewContainer)
		if err != nil {
			return err
		}
		for _, p := range places {
			tags, err := tx.ImageTagsOf(p.ID)
			if err != nil {
				return err
			}
			for _, tag := range tags {
				name := state.ShortImage(tag.Name)
				seen[name[:max(0, strings.LastIndexByte(name, ':'))]] = true
			}
		}
		containers, err := a.Containers(tx, auth.ByID(places))
		for _, c := range containers {
			seen[c.Repository] = true
		}
		return err
	})
	all := slices.Sorted(maps.Keys(seen))
	return all[:min(len(all), maxUsed)], err
}

// usedImages goes through the summaries of all containers, at most once in imagesLife. The actor's own projects are
// not enough: an image is concealed because of the projects that the actor cannot view.
func (s *Service) usedImages() (usedImages, error) {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	if time.Since(s.cache.used.at) < imagesLife {
		return s.cache.used, nil
	}
	u := usedImages{at: time.Now(), registries: make(map[string]bool)}
	u.private = make(map[string][]string)
	err := s.store.View(func(tx *state.Tx) error {
		sources, err := tx.ImageSources()
		for _, source := range sources {
			if source.PulledFrom != "" {
				u.registries[source.PulledFrom] = true
			}
			if err := u.noteLogin(tx, source); err != nil {
				return err
			}
		}
		return err
	})
	if err == nil {
		s.cache.used = u
	}
	return u, err
}

// FindImage tells somebody who may create containers in a project whether there is an image, while its name is typed.
// If no Docker host has it, one queries the registry with the project's login, but only a registry that Kiosc has
// pulled from before, so that users cannot scan the network.
func (s *Service) FindImage(ctx context.Context, a auth.Actor, project string,
	image spec.Spec) (found FoundImage, err error) {
	if err := a.CheckIn(s.store, project, auth.CreateContainer); err != nil {
		return found, err
	}
	if wrong := image.Normalize()["repository"]; len(wrong) > 0 {
		return FoundImage{Problem: wrong[0].String()}, nil
	}
	name := image.Image()
	if image.Repository == "" {
		return found, nil
	}
	if why := s.imageProblem(project, &image); why != "" {
		return FoundImage{Problem: why}, nil
	}
	if spec.BuiltOnEachHost(name) {
		return FoundImage{Found: true}, nil
	}
	if found, err = s.findPushed(project, &image); err != nil || found.Found || found.Problem != "" {
		return found, err
	}
	used, err := s.usedImages()
	if err != nil || s.cfg.Checker == nil || s.concealed(a, used, image.Repository) {
		return found, err
	}
	key := project + " " + name
	if known, ok := s.cache.get(key); ok {
		return known, nil
	}
	if !s.cache.mayAsk(a.User.ID) {
		return found, fault.New(fault.TooMany, "Too many image lookups. Try again in a few seconds.")
	}
	hosts, err := s.usableHosts()
	if err != nil || len(hosts) == 0 {
		return found, err
	}
	found = s.findLocal(ctx, hosts, name)
	known := found.Found
	if !known && used.registries[state.RegistryOf(name)] {
		found, known, err = s.askForImage(ctx, hosts[0], project, name)
	}
	if err == nil && known {
		s.cache.put(key, found)
	}
	return found, err
}

func (s *Service) findPushed(project string, settings *spec.Spec) (found FoundImage, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		image, ok, err := tx.PushedImage(project, settings.Image())
		if ok && tx.ForbidsPushedImages() {
			found.Problem = state.PushedNotAllowed(settings).String()
			return err
		}
		found = FoundImage{Found: ok, Ports: image.Ports, Volumes: new(spec.Spec).Unmounted(image.Volumes)}
		return err
	})
	return found, err
}

// imageProblem is what is wrong with an image's name, or that the site doesn't allow it; empty for nothing.
func (s *Service) imageProblem(project string, image *spec.Spec) string {
	var refused *fault.Error
	for _, err := range []error{image.Validate(state.KnownLevel), s.cfg.Apps.CheckAllowed(project, image)} {
		if !errors.As(err, &refused) {
			continue
		}
		for _, field := range []string{"repository", "tag"} {
			if wrong := refused.Fields[field]; len(wrong) > 0 {
				return wrong[0].String()
			}
		}
	}
	return ""
}

func (s *Service) usableHosts() (ids []string, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		nodes, err := tx.Nodes()
		for _, n := range nodes {
			if n.Role == state.AgentNode && n.Health != state.Down && n.Availability != state.Draining {
				ids = append(ids, n.ID)
			}
		}
		return err
	})
	return ids[:min(len(ids), maxHosts)], err
}

// findLocal looks for an image on the hosts, without contacting a registry.
func (s *Service) findLocal(ctx context.Context, hosts []string, name string) FoundImage {
	for _, host := range hosts {
		ctx, cancel := context.WithTimeout(ctx, localPatience)
		out, err := s.cfg.Checker.CheckImage(ctx, host, &wire.CheckImage{Local: name})
		cancel()
		if err == nil && out.Missing == "" && out.Unknown == "" {
			return FoundImage{
				Found:   true,
				Ports:   slices.Clone(out.Ports[:min(len(out.Ports), maxPorts)]),
				Volumes: new(spec.Spec).Unmounted(wire.NewImageVolumes(out.Volumes).Paths),
			}
		}
	}
	return FoundImage{}
}

// askForImage queries the image's registry through a host. known is false if that gives no result.
func (s *Service) askForImage(ctx context.Context, host, project,
	name string) (found FoundImage, known bool, err error) {
	ask := &wire.CheckImage{Image: name}
	err = s.store.View(func(tx *state.Tx) error {
		r, ok, err := tx.Registry(project, state.RegistryOf(name))
		if err != nil || !ok {
			return err
		}
		password, err := s.cfg.Sealer.Open(r.Sealed, state.RegistryContext(r.Project, r.Host))
		if err != nil {
			return fmt.Errorf("decrypting the registry password: %w", err)
		}
		ask.Registry = &wire.RegistryLogin{Host: r.Host, User: r.User, Password: string(password)}
		return nil
	})
	if err != nil {
		return found, false, err
	}
	ctx, cancel := context.WithTimeout(ctx, imagePatience)
	defer cancel()
	told, err := s.cfg.Checker.CheckImage(ctx, host, ask)
	if err != nil || told.Unknown != "" {
		s.cfg.Logger.Debug("image lookup on a Docker host failed", "image", name, "error", err)
		return found, false, nil
	}
	why, _, _ := strings.Cut(told.Missing, " (") // what Docker says is for the log of a start
	if why != "" {
		why = strings.ToUpper(why[:1]) + why[1:] + "."
	}
	return FoundImage{Found: told.Missing == "", Problem: why}, true, nil
}

func (c *cache) get(key string) (FoundImage, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known, ok := c.found[key]
	return known.FoundImage, ok && time.Since(known.at) < imagesLife
}

func (c *cache) put(key string, found FoundImage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.found == nil || len(c.found) >= maxFound {
		c.found = make(map[string]foundImage)
	}
	c.found[key] = foundImage{found, time.Now()}
}

func (c *cache) mayAsk(user string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(c.asked, func(_ string, at time.Time) bool { return now.Sub(at) >= imagePause })
	if _, early := c.asked[user]; early {
		return false
	}
	if c.asked == nil {
		c.asked = make(map[string]time.Time)
	}
	c.asked[user] = now
	return true
}

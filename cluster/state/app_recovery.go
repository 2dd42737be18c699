package state

import (
	"bytes"
	"cmp"
	"errors"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// AppRecovery says whether an app or a published version would start on empty Docker hosts without a registry.
type AppRecovery struct {
	Container, Project, Title, ProjectTitle string
	Published                               bool
	PublishedAt                             time.Time
	// Problem and Remedy are one sentence each, or empty if the content store has everything.
	Problem, Remedy msg.Text
}

// AppRecoveries returns every published version, and the apps whose current image or code is damaged.
func (tx *Tx) AppRecoveries() (list []AppRecovery, err error) {
	check, each := tx.DamageCheck(), tx.eachVersion
	if check.marked { // otherwise, no app is affected
		each = tx.EachContainer
	}
	unreadable := each(func(c Container) bool {
		var d Damage
		if d, err = check.Of(&c); err == nil && (d.Problem != "" || c.Published()) {
			var project Project
			project, _, err = tx.Project(c.Project)
			r := AppRecovery{
				Container:    c.ID,
				Project:      c.Project,
				Title:        c.Spec.Title,
				ProjectTitle: project.Title,
				Published:    c.Published(),
				Problem:      d.Problem,
				Remedy:       d.Remedy,
			}
			if r.Published {
				r.PublishedAt = c.Version.At
			}
			list = append(list, r)
		}
		return err == nil
	})
	return list, errors.Join(err, unreadable)
}

// eachVersion is EachContainer for the versions. It reads no app.
func (tx *Tx) eachVersion(f func(Container) bool) error {
	for id, raw := range tx.all(tx.layout().containers(), nil) {
		if !bytes.Contains(raw, []byte("Version")) { // the stored key, which only a version must have
			continue
		}
		if c, _, err := tx.Container(string(id)); err != nil || c.Version != nil && !f(c) {
			return err
		}
	}
	return nil
}

// DamageCheck finds the damage of containers. It reads each image and bundle once, and is valid during its transaction.
type DamageCheck struct {
	tx      *Tx
	marked  bool                          // some blob is damaged
	images  map[string]map[string]Damage  // by project, and by each hash of an image
	bundles map[[2]string]bundleCondition // by project and ID
}

type bundleCondition struct{ recorded, damaged bool }

// DamageCheck returns an empty DamageCheck.
func (tx *Tx) DamageCheck() *DamageCheck {
	return &DamageCheck{
		tx:      tx,
		marked:  tx.hasDamagedBlobs(),
		images:  make(map[string]map[string]Damage),
		bundles: make(map[[2]string]bundleCondition),
	}
}

const remedyRestore msg.Text = "Ask an administrator to restore the content store's files, or publish a new version."

// Of returns a container's first problem. For an app, only a damaged image or damaged code counts, because it can pull
// an image that is not archived, and install its dependencies again.
func (k *DamageCheck) Of(c *Container) (Damage, error) {
	if !c.Published() && (c.Version != nil || !k.marked) {
		return Damage{}, nil
	}
	current, _, err := k.tx.Revision(c.ID, c.Revision)
	if err != nil {
		return Damage{}, err
	}
	if d, err := k.image(c, current.Resolved); err != nil || d.Problem != "" {
		return d, err
	}
	if lost, err := k.lost(c, c.Spec.Bundle); err != nil || lost {
		return Damage{
			Problem: "The stored code is missing or damaged.",
			Remedy:  "If Kiosc cannot copy it from a Docker host automatically, deploy the same folder again.",
		}, err
	}
	if c.Version == nil {
		return Damage{}, nil
	}
	if lost, err := k.lost(c, current.Dependencies); err != nil || lost {
		return Damage{"The stored dependencies are missing or damaged.", remedyRestore}, err
	}
	for _, v := range c.Version.Volumes {
		if lost, err := k.lost(c, v.Bundle); err != nil || lost {
			return Damage{
				Problem: msg.New("The stored files of the volume %s are missing or damaged.", v.Name),
				Remedy: "If Kiosc cannot copy them from a Docker host automatically, ask an administrator to restore " +
					"the content store's files, or publish a new version.",
			}, err
		}
	}
	return Damage{}, nil
}

func (k *DamageCheck) image(c *Container, resolved UsedImage) (Damage, error) {
	name := c.Spec.Image()
	if spec.BuiltOnEachHost(name) {
		return Damage{}, nil
	}
	images, err := k.imagesOf(c.Project)
	if err != nil {
		return Damage{}, err
	}
	var exact UsedImage
	for _, u := range []UsedImage{c.Status.Pinned, resolved, c.Status.Used} {
		if u.Name == name && u.ID+u.Digest != "" {
			exact = cmp.Or(exact, u)
		}
	}
	if exact == (UsedImage{}) && c.Version == nil { // the first start resolves a pushed name
		tag, _, err := get[ImageTag](k.tx, bucketImageTags, key(c.Project, fullImage(name)))
		return images[tag.Manifest], err
	}
	for _, hash := range []string{exact.ID, exact.Digest} {
		if d, archived := images[hash]; archived {
			return d, nil
		}
	}
	if c.Version == nil {
		return Damage{}, nil
	}
	return Damage{
		Problem: msg.New("The image %s is not in the image archive.", ShortImage(name)),
		Remedy:  "Push the same image again, or publish a new version.",
	}, nil
}

func (k *DamageCheck) imagesOf(project string) (map[string]Damage, error) {
	if images, known := k.images[project]; known {
		return images, nil
	}
	all, err := k.tx.ArchivedImagesOf(project)
	images := make(map[string]Damage)
	for _, i := range all {
		d := k.tx.ImageDamage(&i)
		for _, hash := range append(i.Aliases, i.Config.Digest, i.Manifest.Digest) {
			if _, taken := images[hash]; !taken { // like Tx.ArchivedImage
				images[hash] = d
			}
		}
	}
	k.images[project] = images
	return images, err
}

// lost reports whether an optional bundle is damaged, or whether a version's bundle is not recorded.
func (k *DamageCheck) lost(c *Container, id string) (bool, error) {
	if id == "" {
		return false, nil
	}
	condition, known := k.bundles[[2]string{c.Project, id}]
	if !known {
		b, recorded, err := k.tx.Bundle(c.Project, id)
		if err != nil {
			return false, err
		}
		condition = bundleCondition{recorded, k.marked && len(k.tx.DamagedAmong(b.Blobs())) > 0}
		k.bundles[[2]string{c.Project, id}] = condition
	}
	return condition.damaged || !condition.recorded && c.Version != nil, nil
}

package state

import "slices"

const maxFormerTitles = 10

// rememberTitle keeps the title that a rename replaces, so that URLs with that title still find the app.
func (c *Container) rememberTitle(tx *Tx, before string) {
	if before == c.Spec.Title || tx.FeatureLevel() < ReleaseA3110a68 {
		return
	}
	others := slices.DeleteFunc(slices.Clone(c.FormerTitles),
		func(t string) bool { return t == before || t == c.Spec.Title })
	c.FormerTitles = append(others[max(0, len(others)+1-maxFormerTitles):], before)
}

package images

import (
	"errors"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/site"
)

// DamageConcerns reports damaged images and bundles to administrators, with one of their projects.
func (s *Service) DamageConcerns(a auth.Actor) (list []site.Concern, err error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		damaged, err := tx.DamagedContent()
		if len(damaged) == 0 {
			return err
		}
		p, _, projectErr := tx.Project(damaged[0].Project)
		page := "/project/" + p.ID
		if damaged[0].Image != nil {
			page = "/containers/images/" + p.ID
		}
		list = []site.Concern{{
			Key:  "images damaged",
			Page: page,
			Text: msg.New("Damaged images and code uploads in the content store: %d. One of them is in the project "+
				"%s. \"kiosc store verify\" lists them.", len(damaged), p.Title),
		}}
		return errors.Join(err, projectErr)
	})
	return list, err
}

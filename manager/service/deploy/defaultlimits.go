package deploy

import (
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// noteDefaultLimits tells the user of the limits that the app gets because it sets none.
func (s *Service) noteDefaultLimits(p *plan) error {
	return s.store.View(func(tx *state.Tx) error {
		limits, err := tx.DefaultLimits(p.project, &p.Spec)
		if limits = limits.For(&p.Spec); limits.MilliCPUs > 0 {
			p.summary.Notes = append(p.summary.Notes, msg.New("Each instance gets the default CPU limit of %s. To "+
				"change it, set the app's CPU limit (cpu_limit in kiosc.yaml).",
				msg.Number(human.CPUs(limits.MilliCPUs))))
		}
		if limits.MemoryBytes > 0 {
			p.summary.Notes = append(p.summary.Notes, msg.New("Each instance gets the default memory limit of %s. To "+
				"change it, set the app's memory limit (memory_limit in kiosc.yaml).", msg.Bytes(limits.MemoryBytes)))
		}
		return err
	})
}

package apps

import "kiosc/cluster/state"

// DefaultLimits returns the default limits that apply to a view's workload: those of its active instance, or else those
// of the next start.
func (s *Service) DefaultLimits(view *ContainerView) (limits state.Limits, err error) {
	if !view.IsPool() && view.Status().Active() {
		return view.Instance.Defaults.For(view.Spec()), nil
	}
	err = s.store.View(func(tx *state.Tx) error {
		limits, err = tx.DefaultLimits(view.Project, view.Spec())
		return err
	})
	return limits.For(view.Spec()), err
}

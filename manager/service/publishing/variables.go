package publishing

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/auth"
)

var variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.]{0,254}$`)

// Variables returns the names of the secret variables that the app's next deployment will have.
func (s *Service) Variables(ctx context.Context, a auth.Actor, project, id string) ([]string, error) {
	d, err := s.open(ctx, a, project, id, auth.EditContainer)
	if err != nil {
		return nil, err
	}
	d.rebase()
	return d.variableNames(), nil
}

func (d *draft) variableNames() []string {
	names := make(map[string]bool)
	if d.container != nil {
		maps.Copy(names, d.container.Spec.SecretKeySet())
	}
	for name, value := range d.Variables {
		if names[name] = true; value == nil {
			delete(names, name)
		}
	}
	return append([]string{}, slices.Sorted(maps.Keys(names))...)
}

// SetVariables changes secret variables with the app's next deployment; nil removes one. With now, it deploys the
// current code with them instead. It returns the same as Variables.
func (s *Service) SetVariables(ctx context.Context, a auth.Actor, project, id string, changes map[string]*string,
	now bool) ([]string, error) {
	d, err := s.open(ctx, a, project, id, auth.EditContainer)
	if err != nil {
		return nil, err
	}
	d.rebase()
	if now = now && d.container != nil; now || d.Variables == nil {
		d.Variables = make(map[string]*string)
	}
	maps.Copy(d.Variables, changes)
	size := 0
	for name, value := range d.Variables {
		if !variableName.MatchString(name) {
			return nil, fault.New(fault.Invalid, msg.New("\"%s\" is not a valid name for a variable. Use letters, "+
				"digits and underscores.", human.Truncate(name, 64)))
		}
		if size += len(name); value != nil {
			size += len(*value)
		}
	}
	switch {
	case size > spec.MaxEnvironment:
		err = fault.New(fault.Invalid, msg.New("The variables can have up to %s in total.",
			msg.Bytes(int64(spec.MaxEnvironment))))
	case now:
		err = s.deployVariables(ctx, a, d)
	default:
		err = s.save(ctx, d)
	}
	return d.variableNames(), err
}

// variablesPatience is below the usual timeout of reverse proxies. A slower deployment continues unobserved.
const variablesPatience = 45 * time.Second

// deployVariables waits for the outcome, because the client follows no task.
func (s *Service) deployVariables(ctx context.Context, a auth.Actor, d *draft) error {
	project := d.record.Project
	r, err := s.cfg.Deploy.Deploy(ctx, a, project, d.variablesInput())
	if err != nil {
		return err
	}
	p, err := s.Follow(ctx, a, project, Task{App: d.record.App, Number: r.Number}, 0, variablesPatience)
	if err == nil && p.Failure != "" {
		err = fault.New(fault.Invalid, msg.New("The app failed with the new variables. %s", p.Failure))
	}
	return err
}

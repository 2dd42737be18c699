package images

import (
	"context"
	"fmt"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// RegistryInput is a login for a registry as somebody enters it.
type RegistryInput struct {
	Host, User, Password string
}

// Registries lists the registries that a project has a login for, without the passwords.
func (s *Service) Registries(a auth.Actor, project string) (list []state.Registry, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.ManageCredentials); err != nil {
			return err
		}
		list, err = tx.RegistriesOf(project)
		for i := range list {
			list[i].Sealed = nil
		}
		return err
	})
	return list, err
}

// SetRegistry gives a project a login for a registry, in place of the one that it has. The password can't be had back.
func (s *Service) SetRegistry(ctx context.Context, a auth.Actor, project string,
	in RegistryInput) (r state.Registry, err error) {
	if err := a.CheckIn(s.store, project, auth.ManageCredentials); err != nil {
		return r, err
	}
	r = state.Registry{
		Project: project,
		Host:    state.RegistryHost(in.Host),
		User:    strings.TrimSpace(in.User),
		SetBy:   a.User.Name,
		SetAt:   timeline.Now(),
	}
	switch {
	case len(in.Password) > state.MaxRegistryPassword:
		return r, fault.Field("password",
			msg.New("Ensure this field has no more than %d bytes.", state.MaxRegistryPassword))
	case in.Password != "":
		if r.Sealed, err = s.cfg.Sealer.Seal([]byte(in.Password), state.RegistryContext(project, r.Host)); err != nil {
			return r, fmt.Errorf("encrypting the registry password: %w", err)
		}
	}
	if err := r.Validate(state.KnownLevel); err != nil {
		return r, err
	}
	e := timeline.NewEvent(a, timeline.AppContainers, project, "registry_set",
		"set the credentials for the registry {registry}", registryObject(r.Host))
	set, err := timeline.Act[state.Registry](ctx, s.cfg.Timeline, &state.RegistrySet{Registry: r}, e)
	set.Sealed = nil
	return set, err
}

// RemoveRegistry takes the login for a registry from a project.
func (s *Service) RemoveRegistry(ctx context.Context, a auth.Actor, project, host string) error {
	if err := a.CheckIn(s.store, project, auth.ManageCredentials); err != nil {
		return err
	}
	e := timeline.NewEvent(a, timeline.AppContainers, project, "registry_remove",
		"remove the credentials for the registry {registry}", registryObject(host))
	_, err := timeline.Act[any](ctx, s.cfg.Timeline, &state.RegistryRemoved{Project: project, Host: host}, e)
	return err
}

func registryObject(host string) state.EventObject {
	return state.EventObject{Label: "registry", Name: host, Model: "Registry", ID: host}
}

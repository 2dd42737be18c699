package apps

import (
	"kiosc/cluster/environment"
	"kiosc/cluster/spec"
)

// Supplied returns the settings that the app would have if nobody had changed those of its template. It returns nil if
// the app has no template that the actor may see.
func (v *ContainerView) Supplied() *spec.Spec {
	if v.From == nil {
		return nil
	}
	own, supplied := v.Spec(), v.From.Spec
	if b, ok := FindBuiltIn(v.From.ID); ok && len(b.Framework) > 0 {
		if _, built := environment.ParseCommand(own.InstallCommand); built {
			supplied = WithEnvironment(supplied, b.Framework)
		} else if IsFormerInstallCommand(own.InstallCommand, b.Framework) {
			supplied.InstallCommand = own.InstallCommand
		}
	}
	if own.Bundle != "" && own.Replicas == 1 && supplied.Replicas == 0 { // a deployment adds it
		supplied.Replicas = 1
	}
	return &supplied
}

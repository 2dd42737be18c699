package webui

import (
	"slices"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// hides reports whether the form carries a field without showing it. Only deployments set the bundle and the time of
// the package update, and the other code fields mean nothing to a container that runs just an image.
func (p specPage) hides(f field) bool {
	template := p.Project == ""
	switch {
	case f.Section != string(spec.SectionCode):
		return false
	case f.Name == spec.FieldBundle || f.Name == spec.FieldPackagesUpdated:
		return len(f.Errors) == 0
	case template || f.Name == spec.FieldDetect:
		return !template
	}
	return !slices.ContainsFunc(p.Fields, func(f field) bool {
		return f.Section == string(spec.SectionCode) && f.Name != spec.FieldDetect &&
			(f.Value != "" || len(f.Errors) > 0)
	})
}

// HiddenFields are those that Sections omits.
func (p specPage) HiddenFields() (hidden []field) {
	for _, f := range p.Fields {
		if p.hides(f) && f.Name != spec.FieldDetect {
			hidden = append(hidden, field{Kind: "hidden", Name: f.Name, Value: f.Value})
		}
	}
	return hidden
}

// submitted returns the text of a field. A script that predates the code fields omits them, which keeps them.
func submitted(v *request, f spec.Field, current *spec.Spec) string {
	if f.Section != spec.SectionCode || v.Request().PostArgs().Has(f.Name) {
		return strings.Clone(v.FormValue(f.Name))
	}
	if form, err := v.MultipartForm(); err == nil && len(form.Value[f.Name]) > 0 {
		return strings.Clone(form.Value[f.Name][0])
	}
	return f.Value.Text(current)
}

// keptCode returns the fields that a template must not replace in a container with deployed code.
func keptCode(container, template *spec.Spec) []string {
	switch {
	case container.Bundle == "":
		return nil
	case template.IsRuntime():
		return []string{spec.FieldBundle, spec.FieldPackagesUpdated, "main_file"}
	}
	return []string{spec.FieldBundle, spec.FieldPackagesUpdated, "main_file", "bundle_path", "lock_file",
		"install_command"}
}

// dropForeignCode removes the bundle from settings that a form copies from a project to another, or to a template.
func (p *specPage) dropForeignCode(def *spec.Spec, from string) (note msg.Text) {
	if def.PackagesUpdated = ""; def.Bundle == "" || from == p.Project {
		return ""
	}
	if def.Bundle = ""; p.Project == "" {
		return "A template does not include the deployed code."
	}
	return "The code is not copied to another project. Deploy the folder to the new app."
}

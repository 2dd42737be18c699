package dispatch

import (
	"cmp"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// visitor is whom an instance is for, and what was chosen for it. Without a name it is for several visitors.
type visitor struct {
	name, uuid, email, role string
	values                  map[string]string
}

// visitorOf returns nil for a container that all its visitors share. The mail address is only there for apps that are
// told it with each request, too.
func visitorOf(tx *state.Tx, c *state.Instance, fileHost string) (*visitor, error) {
	if !c.InPool() {
		return nil, nil
	}
	values, err := valuesOf(tx, c, fileHost)
	if c.Trial && c.Spec.Instances == spec.PerUser { // it acts as the instance of the user who deploys
		return &visitor{name: cmp.Or(c.Status.ActionUser, "kiosc"), role: string(state.Guest), values: values}, err
	}
	if err != nil || c.Visitor == "" {
		return &visitor{values: values}, err
	}
	user, err := tx.VisitorOf(c)
	if err != nil {
		return nil, err
	}
	role, err := tx.RoleOf(c.Project, user.ID)
	v := &visitor{name: user.Name, role: string(role), values: values}
	if !state.CameByLink(user.Name) {
		v.uuid = user.ID
	}
	if user.Superuser {
		v.role = "superuser"
	}
	if c.Spec.ForwardEmail {
		v.email = user.Email
	}
	return v, err
}

// valuesOf are the values of an instance's parameters as the app gets them: of a file, the address where it is.
func valuesOf(tx *state.Tx, c *state.Instance, fileHost string) (map[string]string, error) {
	values := make(map[string]string)
	for _, p := range c.Spec.ParametersOf() {
		value := c.Values[p.Name]
		if c.Trial && p.Check(value) != "" {
			value = sampleValue(&p)
		}
		if p.Kind == spec.FileParameter {
			file, exists, err := tx.File(value)
			if err != nil {
				return nil, err
			}
			if !exists && c.Trial {
				values[p.Name] = ""
				continue
			}
			if !exists {
				return nil, msg.Error(msg.New("%s: the file of the parameter %s was deleted", errSpec, p.Name), errSpec)
			}
			value = file.ContainerURL(fileHost)
		}
		values[p.Name] = value
	}
	return values, nil
}

// variables are those that tell the app of its visitor and of what was chosen.
func (v *visitor) variables(instance string) map[string]string {
	if v == nil {
		return nil
	}
	texts := map[string]string{"KIOSC_INSTANCE": instance}
	for name, value := range v.values {
		texts[spec.ParameterVariable(name)] = value
	}
	if v.name != "" {
		texts["KIOSC_USER"], texts["KIOSC_USER_EMAIL"], texts["KIOSC_USER_ROLE"] = v.name, v.email, v.role
	}
	if v.uuid != "" {
		texts["KIOSC_USER_UUID"] = v.uuid
	}
	return texts
}

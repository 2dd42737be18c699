package spec

import (
	"strings"

	"kiosc/cluster/validate"
)

// MaxReplicas bounds Spec.Replicas.
const MaxReplicas = 100

// Mode says for whom the Docker containers of a container are.
type Mode string

// The kinds of instances. The empty one, of containers that were made before there was a choice, is Shared.
const (
	Shared  Mode = "shared"
	PerUser Mode = "per user"
	Seats   Mode = "seats" // as many visitors as Spec.Seats have one together
)

// MaxInstances bounds the instances of one container.
const MaxInstances = 1000

// UserPlaceholder stands for the visitor in the definition of a container with own instances: for the user's name in
// variables and in the command, and for the user's id in the names of volumes.
const UserPlaceholder = "{user}"

// Replicated tells whether there are always as many instances as Replicas says, for all visitors together.
func (s *Spec) Replicated() bool { return s.Mode() == Shared }

// Mode is how instances come to be; empty where all visitors share the container itself.
func (s *Spec) Mode() Mode {
	if s.Instances == "" && s.Replicas > 0 {
		return Shared
	}
	return s.Instances
}

func (s *Spec) InstanceLimit() int {
	if s.MaxInstances == 0 {
		return MaxInstances
	}
	return s.MaxInstances
}

// SeatsPerInstance is how many visitors an instance is for; 0 for any number.
func (s *Spec) SeatsPerInstance() int {
	switch s.Mode() {
	case PerUser:
		return 1
	case Seats:
		return s.Seats
	}
	return 0
}

// instanceFields say how many Docker containers there are of a container, and for whom.
var instanceFields = []Field{
	{
		Name:    "instances",
		Label:   "Instance mode",
		Section: SectionInstances,
		Since:   validate.Release090,
		Help:    "Determines whether all users share the app, each user gets an instance, or small groups share one.",
		About: "Use per-user instances for apps that serve one user at a time, such as R Shiny, or that have a " +
			"single session, such as Jupyter. See [Instances](instances.md). Stop the app to change the mode.",
		Value: choiceField("The instance mode must be shared, per user or seats.", []Option{
			{string(Shared), "Shared by all users"},
			{string(PerUser), "One instance per user"},
			{string(Seats), "Several users per instance"},
		}, func(s *Spec) *Mode { return &s.Instances }).then(func(s *Spec) {
			if s.Instances == Shared {
				s.Instances = "" // as in containers from before there was a choice
			}
		}),
	},
	{
		Name:    "replicas",
		Label:   "Replicas",
		Section: SectionInstances,
		Since:   validate.Release090,
		Live:    true,
		Help: "Optional number of identical instances, spread across Docker hosts, for rolling updates without " +
			"downtime.",
		About: "With 1 replica, two instances run during an update. See [Replicas](instances.md#replicas).",
		Value: optionalIntField(1, MaxReplicas, func(s *Spec) *int { return &s.Replicas }),
	},
	{
		Name:    "seats",
		Label:   "Users per instance",
		Section: SectionInstances,
		Since:   validate.Release090,
		Live:    true,
		Help:    "Maximum number of users that share one instance.",
		Value:   optionalIntField(1, MaxInstances, func(s *Spec) *int { return &s.Seats }),
	},
	{
		Name:    "min_instances",
		Label:   "Minimum instances",
		Section: SectionInstances,
		Since:   validate.Release090,
		Live:    true,
		Help:    "Optional number of instances that are started in advance, so that users do not wait.",
		Value:   optionalIntField(1, MaxReplicas, func(s *Spec) *int { return &s.MinInstances }),
	},
	{
		Name:    "max_instances",
		Label:   "Maximum instances",
		Section: SectionInstances,
		Since:   validate.Release090,
		Live:    true,
		Help:    "Optional limit on concurrent instances, above which users wait in a queue.",
		Value:   optionalIntField(1, MaxInstances, func(s *Spec) *int { return &s.MaxInstances }),
	},
	{
		Name:    "parameters",
		Label:   "Parameters",
		Section: SectionInstances,
		Since:   validate.Release090,
		Help: "Optional values that users enter before their instance starts, one name=type per line, such as " +
			"`dataset=text GSE[0-9]+`, `method=choice fast exact`, `k=number 1 10` or `table=file`.",
		About: "See [Parameters](instances.md#parameters).",
		Value: parametersField().area(2),
	},
	{
		Name:    "end_at_logout",
		Label:   "Stop at logout",
		Section: SectionInstances,
		Since:   validate.Release090,
		Live:    true,
		Help:    "Stops a per-user instance when its user logs out, instead of at the idle timeout.",
		Value:   boolField(func(s *Spec) *bool { return &s.EndAtLogout }),
	},
}

// validateInstances checks how the fields of instances go together.
func (s *Spec) validateInstances(f validate.Result) {
	mode := s.Mode()
	visits := mode == PerUser || mode == Seats
	switch {
	case mode == Seats && s.Seats == 0:
		f.Add("seats", "Enter the number of users per instance.")
	case mode != Seats && s.Seats > 0:
		f.Add("seats", "This applies only if several users share each instance. Clear this field, or change the "+
			"instance mode.")
	}
	if visits && s.Replicas > 0 {
		f.Add("replicas", "Replicas apply only to apps that all users share. Clear this field, or change the "+
			"instance mode.")
	}
	if !visits && s.MinInstances > 0 {
		f.Add("min_instances", "A shared app has no minimum number of instances. Clear this field and set replicas "+
			"instead.")
	}
	if s.MaxInstances > 0 && s.MinInstances > s.MaxInstances {
		f.Add("min_instances", "The minimum cannot exceed the maximum.")
	}
	if len(s.Volumes) > 0 && (mode == Seats || mode == Shared) {
		f.Add("volumes", "Volumes cannot be used with replicas or with several users per instance, because a volume "+
			"is on one Docker host. Remove the volumes, or change the instance settings.")
	}
	if !visits && len(s.Parameters) > 0 {
		f.Add("parameters", "A shared app cannot have parameters. Remove them, or change the instance mode.")
	}
	if s.MinInstances > 0 && len(s.Parameters) > 0 {
		f.Add("min_instances", "Instances that start in advance cannot have parameters. Clear this field, or remove "+
			"the parameters.")
	}
	if s.MinInstances > 0 && s.namesVisitor() {
		f.Add("min_instances", "Instances that start in advance cannot use {user} in variables, the command or "+
			"volumes. Clear this field, or remove {user}.")
	}
}

// namesVisitor tells whether an instance has to know its visitor before it starts.
func (s *Spec) namesVisitor() bool {
	for _, v := range s.Volumes {
		if strings.Contains(v.Name, UserPlaceholder) {
			return true
		}
	}
	return strings.Contains(s.Command, UserPlaceholder) || strings.Contains(s.Entrypoint, UserPlaceholder) ||
		strings.Contains(string(s.Environment), UserPlaceholder)
}

// OnDemand reports whether instances are created as visitors arrive.
func (s *Spec) OnDemand() bool { return s.Instances == PerUser || s.Instances == Seats }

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

// OwnInstances is the feature level from which on visitors can have instances of their own.
const OwnInstances validate.FeatureLevel = 4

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
		Label:   "Instances",
		Section: SectionInstances,
		Since:   OwnInstances,
		Help: "Whether all visitors share the running app, each has an own instance that starts when it is opened, or " +
			"a few have one together.",
		About: "Own ones are for apps that compute for one person at a time, such as R Shiny, or have one session, " +
			"such as Jupyter; see [visitors.md](visitors.md#instances). It can be changed while the container is " +
			"stopped.",
		Value: choiceField("Instances are shared, per user or seats.", []Option{
			{string(Shared), "for all visitors"},
			{string(PerUser), "one for each visitor"},
			{string(Seats), "one for some visitors each"},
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
		Since:   OwnInstances,
		Live:    true,
		Help: "For an app that all visitors share: how many instances run side by side, over several Docker hosts. An " +
			"update replaces one after the other, so that the app can be used all the time. Empty for a single " +
			"container that stops for updates.",
		About: "With 1 there are two for the time of an update. See [visitors.md](visitors.md#replicas).",
		Value: optionalIntField(1, MaxReplicas, func(s *Spec) *int { return &s.Replicas }),
	},
	{
		Name:    "seats",
		Label:   "Seats",
		Section: SectionInstances,
		Since:   OwnInstances,
		Live:    true,
		Help:    "Where some visitors have an instance together: how many.",
		Value:   optionalIntField(1, MaxInstances, func(s *Spec) *int { return &s.Seats }),
	},
	{
		Name:    "min_instances",
		Label:   "Minimum of instances",
		Section: SectionInstances,
		Since:   OwnInstances,
		Live:    true,
		Help: "How many instances are ready before anybody comes, for visitors who want an own one or a seat. Empty " +
			"for none.",
		Value: optionalIntField(1, MaxReplicas, func(s *Spec) *int { return &s.MinInstances }),
	},
	{
		Name:    "max_instances",
		Label:   "Maximum of instances",
		Section: SectionInstances,
		Since:   OwnInstances,
		Live:    true,
		Help: "How many instances there can be at a time for visitors who want an own one or a seat. Others wait for " +
			"a place. Empty for as many as quotas and Docker hosts allow.",
		Value: optionalIntField(1, MaxInstances, func(s *Spec) *int { return &s.MaxInstances }),
	},
	{
		Name:    "parameters",
		Label:   "Parameters",
		Section: SectionInstances,
		Since:   OwnInstances,
		Help: "What visitors choose before their instance starts, as name=kind, one a line, such as " +
			"`dataset=text GSE[0-9]+`, `method=choice fast exact`, `k=number 1 10` or `table=file`. May be empty.",
		About: "See [visitors.md](visitors.md#parameters).",
		Value: parametersField().area(2),
	},
	{
		Name:    "end_at_logout",
		Label:   "End at logout",
		Section: SectionInstances,
		Since:   OwnInstances,
		Live:    true,
		Help: "An own instance ends when its visitor logs out. Otherwise it stays as long as it may be unused, and the " +
			"visitor finds it as it was.",
		Value: boolField(func(s *Spec) *bool { return &s.EndAtLogout }),
	},
}

// validateInstances checks how the fields of instances go together.
func (s *Spec) validateInstances(f validate.Result) {
	mode := s.Mode()
	visits := mode == PerUser || mode == Seats
	switch {
	case mode == Seats && s.Seats == 0:
		f.Add("seats", "Give how many visitors have an instance together.")
	case mode != Seats && s.Seats > 0:
		f.Add("seats", "Seats are for apps of which some visitors have an instance together. Leave this empty.")
	}
	if visits && s.Replicas > 0 {
		f.Add("replicas", "Replicas are for apps that all visitors share. Leave this empty.")
	}
	if !visits && s.MinInstances > 0 {
		f.Add("min_instances", "All visitors share the app. Give a number of replicas instead, and leave this empty.")
	}
	if s.MaxInstances > 0 && s.MinInstances > s.MaxInstances {
		f.Add("min_instances", "The minimum can't be more than the maximum.")
	}
	if len(s.Volumes) > 0 && (mode == Seats || mode == Shared) {
		f.Add("volumes", "Instances for several visitors can't have volumes: each Docker host would have its own.")
	}
	if !visits && len(s.Parameters) > 0 {
		f.Add("parameters", "All visitors share the app, so that none can choose. Leave this empty.")
	}
	if s.MinInstances > 0 && len(s.Parameters) > 0 {
		f.Add("min_instances", "Instances that are ready before anybody comes can't have parameters. Leave this empty.")
	}
	if s.MinInstances > 0 && s.namesVisitor() {
		f.Add("min_instances", "Instances that are ready before anybody comes can't have "+UserPlaceholder+" in "+
			"variables, command or volumes. Leave this empty, or take it out there.")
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

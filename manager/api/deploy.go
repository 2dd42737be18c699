package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment/summary"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/deploy"
)

func (a *API) registerDeploy(api fiber.Router) {
	a.registerPackages(api)
	a.route(api, "/deploy/:project<guid>", containerMedia, methods{fiber.MethodPost: answer(a.deploy)}).
		post(about{
			summary: "Create or update a container from an uploaded bundle, and start it",
			right:   auth.EditContainer,
			in:      client.DeployInput{},
			out:     client.Deployment{},
			also: map[int]string{fiber.StatusBadRequest: "The input is invalid. If several apps fit the folder, " +
				"candidates lists each one's runtime and main_file."},
		})
}

func (a *API) deploy(c *fiber.Ctx, actor auth.Actor) (out client.Deployment, err error) {
	if err := a.service.Bundles.MayUpload(actor, id(c, "project")); err != nil { // the body can list many files
		return out, err
	}
	in, err := read(c, (*input).deploy)
	if err != nil {
		return out, err
	}
	r, err := a.service.Deploy.Deploy(c.UserContext(), actor, id(c, "project"), in)
	out = client.Deployment{
		MainFile:       orNull(r.Spec.MainFile),
		RuntimeSource:  orNull(string(r.RuntimeSource)),
		MainFileSource: orNull(string(r.MainFileSource)),
		Dependencies:   dependenciesOf(r.Dependencies),
		Notes:          append([]string{}, msg.Strings(r.Notes)...),
		Container:      orNull(r.Container),
		Title:          r.Spec.Title,
		Runtime:        orNull(r.Runtime),
		Bundle:         r.Spec.Bundle,
		Base:           orNull(r.Base),
		Revision:       revisionOrNull(r.Revision),
		Number:         revisionOrNull(r.Number),
		Created:        r.Created,
		Changed:        r.Changed,
		Starts:         r.Starts,
		Settings:       []client.SettingChange{},
		Warnings:       append([]string{}, msg.Strings(r.Warnings)...),
		LogPosition:    r.LogPosition,
	}
	if r.Container != "" {
		path := "/containers/proxy/" + r.Container + "/" + strings.ReplaceAll(r.Spec.Path, " ", "%20")
		out.URL = new(cmp.Or(a.opts.Site, c.BaseURL()) + path)
		out.ShortURL = new(cmp.Or(a.opts.Site, c.BaseURL()) + apps.ShortPath(r.Container, r.Spec.Title))
	}
	for _, d := range r.Differences {
		out.Settings = append(out.Settings, client.SettingChange{
			Field:       d.Field,
			Variable:    orNull(d.Variable),
			Before:      d.Before,
			After:       d.After,
			FromRuntime: d.FromRuntime,
		})
	}
	if in.Local != nil && in.Local.Summarizes {
		out.Environment = environmentOf(&r.Environment)
	}
	return out, err
}

func dependenciesOf(d *summary.Dependencies) *client.Dependencies {
	if d == nil {
		return nil
	}
	out := &client.Dependencies{
		Built:         d.Built,
		Language:      string(d.Language),
		Version:       d.Version,
		VersionSource: d.VersionSource,
		Sources:       append([]string{}, d.Sources...),
		Packages:      []client.Requirement{},
	}
	for _, p := range d.Packages {
		out.Packages = append(out.Packages, client.Requirement(p))
	}
	return out
}

func environmentOf(s *summary.Settings) *client.EnvironmentSettings {
	return &client.EnvironmentSettings{
		Repository:     s.Repository,
		Tag:            s.Tag,
		InstallCommand: s.InstallCommand,
		LockFile:       s.LockFile,
		Framework:      append([]string{}, s.Framework...),
		StockImage:     s.StockImage,
		Advice:         s.Advice.String(),
		Fallback:       s.Fallback,
	}
}

// withCandidates adds the apps of a folder to the errors of fields, if the user must choose one.
func withCandidates(err error, fields fault.Fields) any {
	choice, ok := errors.AsType[*deploy.ChoiceError](err)
	if !ok || len(choice.Candidates) == 0 {
		return fields
	}
	var candidates []client.Candidate
	for _, one := range choice.Shortlist() {
		candidates = append(candidates, client.Candidate{Runtime: one.Runtime, MainFile: orNull(one.MainFile)})
	}
	body := map[string]any{"candidates": candidates}
	for name, texts := range fields {
		body[name] = texts
	}
	return body
}

func (in *input) deploy() (d deploy.Input) {
	d = deploy.Input{
		Container:    strings.ToLower(in.nullableText("container")),
		Title:        in.nullableText("title"),
		DefaultTitle: in.nullableText("default_title"),
		Bundle:       in.nullableText("bundle"),
		Runtime:      in.nullableText("runtime"),
		Config:       in.nullableText("config"),
		Message:      in.nullableText(apps.FieldMessage),
		Local:        in.localFolder(),
	}
	in.value("dry_run", &d.DryRun, "Must be a valid boolean.")
	in.value("update_packages", &d.UpdatePackages, "Must be a valid boolean.")
	in.value("settings", &d.Settings, "Expected an object of container fields.")
	// Other routes ignore unknown fields. Here, a misspelled dry_run would deploy.
	for _, name := range slices.Sorted(maps.Keys(in.raw)) {
		if !in.used[name] {
			in.faults.Add("non_field_errors", msg.New("\"%s\" is not a field of a deployment. Container fields "+
				"belong in settings.", human.Truncate(name, maxIgnoredName)))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d.Settings)) {
		if !slices.ContainsFunc(spec.Fields, func(f spec.Field) bool { return f.Name == name }) {
			in.faults.Add("settings", msg.New("\"%s\" is not a container field.", human.Truncate(name, maxIgnoredName)))
		}
	}
	return d
}

// maxMatches limits the matches of a folder, in bytes of JSON.
const maxMatches = 1 << 20

func (in *input) localFolder() *deploy.LocalFolder {
	const wrong = "Expected an object with files and matches."
	var folder *struct {
		Files, Matches, Hits json.RawMessage // decoded lists can be many times larger than their text
		Unread               string
		Checked, Summarizes  bool
	}
	if in.value("folder", &folder, wrong); folder == nil {
		return nil
	}
	var matches []client.RuntimeMatch
	if len(folder.Matches) > maxMatches || folder.Matches != nil && json.Unmarshal(folder.Matches, &matches) != nil {
		in.faults.Add("folder", wrong)
	}
	index, err := bundle.ParseIndex(bytes.NewReader(folder.Files))
	if err != nil {
		in.faults.Add("folder", msg.New("The files cannot be deployed: %s.", err))
	}
	local := &deploy.LocalFolder{Index: index, IgnoreChecked: folder.Checked, Summarizes: folder.Summarizes}
	if folder.Hits != nil {
		local.Hits = &bundle.Hits{Unread: folder.Unread}
		if len(folder.Hits) > maxMatches || json.Unmarshal(folder.Hits, &local.Hits.Files) != nil {
			in.faults.Add("folder", wrong)
		}
	}
	for _, m := range matches {
		match := bundle.Match{Runtime: m.Runtime, Files: m.Files}
		if local.Each = append(local.Each, match); m.Best {
			local.Best = append(local.Best, match)
		}
	}
	return local
}

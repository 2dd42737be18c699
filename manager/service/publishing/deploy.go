package publishing

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment/summary"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/service/deploy"
	"kiosc/manager/service/timeline"
)

// upload is stored code with what its manifest has decided. Its field names are stored keys.
type upload struct {
	// Number identifies it to clients, some of which accept only 32-bit integers.
	Number         int64
	Bundle, Config string
	// Object is the Python object that the entry point names, if any.
	Runtime, MainFile, Object string
	Notes                     []string
}

// objectVariable tells the Python runtimes which object of the main file is the app.
const objectVariable = "MAIN_OBJECT"

// Upload stores the code of an app's next deployment, from a tar stream with a manifest, and returns its number.
func (s *Service) Upload(ctx context.Context, a auth.Actor, project, id string, stream io.Reader) (int64, error) {
	if _, err := s.open(ctx, a, project, id, auth.EditContainer); err != nil {
		return 0, err
	}
	u := &upload{Number: 1 + rand.Int64N(math.MaxInt32)}
	done, err := s.cfg.Bundles.UploadArchive(ctx, a, project, stream, u.readManifest)
	if err != nil {
		return 0, err
	}
	u.Bundle, u.Config = done.ID, done.Config
	u.Notes = slices.Concat(skipNotes(done.Skipped), u.Notes, prefixed("Warning: ", done.Warnings))
	d, err := s.read(a, project, id, auth.EditContainer) // the upload may have taken long
	if err != nil {
		return 0, err
	}
	d.Upload = u
	return u.Number, s.save(ctx, d)
}

func skipNotes(skipped []bundle.Skip) (notes []string) {
	paths := make(map[msg.Text][]string)
	for _, skip := range skipped {
		paths[skip.Reason] = append(paths[skip.Reason], skip.Path)
	}
	for _, reason := range slices.Sorted(maps.Keys(paths)) {
		notes = append(notes, fmt.Sprintf("Skipped %s (%s)", timeline.ShortList(paths[reason]), reason.String()))
	}
	if len(paths[bundle.Secrets]) > 0 {
		notes = append(notes, "Note: To give the app variables, use envVars in R, or --environment in rsconnect-python.")
	}
	return notes
}

func prefixed(prefix string, texts []msg.Text) (lines []string) {
	for _, text := range texts {
		lines = append(lines, prefix+text.String())
	}
	return lines
}

// Deploy begins the deployment of an upload, or of the last one if its number is 0.
func (s *Service) Deploy(ctx context.Context, a auth.Actor, project, id string, number int64) (Task, error) {
	d, err := s.open(ctx, a, project, id, auth.EditContainer)
	if err != nil {
		return Task{}, err
	}
	if d.Upload == nil || number != 0 && number != d.Upload.Number {
		return Task{}, fault.New(fault.NotFound, "This upload has expired, or a later one has replaced it. Publish the "+
			"app again.")
	}
	if d.rebase() {
		return Task{}, cmp.Or[error](s.save(ctx, d), fault.New(fault.Conflict, "The app has changed since your client "+
			"sent a title or variables, so they were discarded. Publish the app again."))
	}
	told := new(report)
	if d.container == nil {
		err = s.checkName(a, project, d.record.Name)
	} else {
		told.Earlier, err = s.instances(a, id)
	}
	if err != nil {
		return Task{}, err
	}
	r, err := s.cfg.Deploy.Deploy(ctx, a, project, d.input())
	if err != nil {
		return Task{}, err
	}
	told.Number, told.LogPosition = r.Number, r.LogPosition
	if told.Lines = slices.Concat(d.Upload.Notes, describe(&r)); !r.Changed {
		told.Earlier = nil
	}
	d.record.Name, d.content = "", content{Report: told}
	if err := s.save(ctx, d); err != nil {
		return Task{}, fault.New(fault.Unavailable, "The deployment has begun, but its progress cannot be shown. See "+
			"the app's page.")
	}
	return Task{App: id, Number: r.Number}, nil
}

func (s *Service) instances(a auth.Actor, container string) (ids []string, err error) {
	all, err := s.cfg.Apps.Instances(a, container)
	for i := range all {
		if all[i].ID != container { // a primary instance keeps its ID
			ids = append(ids, all[i].ID)
		}
	}
	return ids, err
}

// variablesInput deploys the current code with the draft's variables.
func (d *draft) variablesInput() deploy.Input {
	return deploy.Input{Container: d.container.ID, Bundle: d.container.Spec.Bundle, Settings: d.settings(nil)}
}

func (d *draft) input() deploy.Input {
	u := d.Upload
	object := map[string]*string{objectVariable: nil}
	if u.Object != "" {
		object[objectVariable] = &u.Object
	}
	in := deploy.Input{
		Container:    d.record.App,
		Title:        d.Title,
		DefaultTitle: d.record.Name,
		Bundle:       u.Bundle,
		Runtime:      u.Runtime,
		Config:       u.Config,
		Settings:     d.settings(object),
		Published:    true,
		Creates:      d.container == nil,
	}
	if u.MainFile != "" {
		in.Settings["main_file"] = encode(u.MainFile)
	}
	return in
}

// settings has the draft's variables as secrets, and further ones that are not.
func (d *draft) settings(public map[string]*string) map[string]json.RawMessage {
	all, secret := make(map[string]*string), []string{}
	maps.Copy(all, public)
	for _, name := range slices.Sorted(maps.Keys(d.Variables)) {
		if all[name] = d.Variables[name]; all[name] != nil {
			secret = append(secret, name)
		}
	}
	return map[string]json.RawMessage{"environment": encode(all), "environment_secret_keys": encode(secret)}
}

func encode(v any) json.RawMessage {
	raw, _ := json.Marshal(v) // only strings
	return raw
}

// maxReportLines and maxReportLine keep a report within the size of a draft.
const (
	maxReportLines = 100
	maxReportLine  = 2 << 10 // bytes
)

// describe returns what kiosc deploy prints before it waits.
func describe(r *deploy.Result) []string {
	lines := slices.Concat(prefixed("Warning: ", r.Warnings), prefixed("Note: ", r.Notes))
	lines = lines[:min(len(lines), maxReportLines)]
	for i := range lines {
		lines[i] = human.Truncate(lines[i], maxReportLine)
	}
	if r.Number == 0 {
		return append(lines, fmt.Sprintf("Nothing has changed. Revision %d is running.", r.Revision))
	}
	verb := map[bool]string{true: "Creating", false: "Updating"}[r.Created]
	lines = append(lines, fmt.Sprintf("%s %s (template %s)", verb, r.Spec.Title, r.Runtime))
	if r.Spec.MainFile != "" {
		lines = append(lines, "  Main file: "+r.Spec.MainFile)
	}
	if deps := r.Dependencies; deps != nil {
		lines = append(lines, "  Interpreter: "+summary.Interpreter(deps.Language, deps.Version))
		var counts []string
		for _, group := range deps.Groups() {
			counts = append(counts, fmt.Sprint(len(group.Packages), " ", summary.Origin(group.Source).String()))
		}
		if len(counts) > 0 {
			lines = append(lines, "  Packages: "+strings.Join(counts, ", "))
		}
	}
	return lines
}

package dispatch

import (
	"cmp"
	"encoding/json"
	"net/url"
	"strconv"
	"strings"

	"kiosc/cluster/appcheck"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// addProbe has the agent request the heartbeat URL, or the page that visitors open first, if the instance must respond.
// Only a trial also runs the code.
func addProbe(tx *state.Tx, in *state.Instance, order *wire.Spec, appsAtRoot bool) error {
	if must, err := tx.MustRespond(in); err != nil || !must {
		return err
	}
	start := "/" + strings.TrimPrefix(in.Spec.Path, "/")
	if _, err := url.ParseRequestURI(start); err != nil {
		start = "/"
	}
	if in.Spec.KeepPrefix && !appsAtRoot {
		start = "/containers/proxy/" + in.Container + start
	}
	order.Probe, order.Ready = string(cmp.Or(in.Spec.Protocol, spec.HTTP))+":"+cmp.Or(order.Heartbeat, start), ""
	switch {
	case !in.Trial || !appcheck.Applies(&in.Spec) || tx.FeatureLevel() < state.Level7:
	case state.DiscardsTrial(&in.Spec):
		order.Check = wire.CheckDisposable
	default:
		order.Check = wire.CheckShared
	}
	return nil
}

// addFindings words the result of a trial's check. An instance that has been accepted is not judged again.
func (d *Dispatcher) addFindings(r *state.ContainerReported, findings []wire.Finding) {
	if len(findings) == 0 || !d.hasLevel(state.Level7) {
		return
	}
	var in state.Instance
	err := d.store.View(func(tx *state.Tx) (err error) {
		in, _, err = tx.Instance(r.Container)
		return err
	})
	if err != nil || !in.Trial { // after a fatal finding, the instance still does not become ready
		return
	}
	secrets := d.Secrets(&in)
	for _, f := range findings {
		switch text := appcheck.Describe(f, secrets); {
		case f.Fatal() && r.Closed != nil:
			r.Closed.Failure = text
		case !f.Fatal() && text != "":
			r.Warnings = append(r.Warnings, text.String())
		}
	}
}

// Secrets returns the secret values that an instance has received, for masking.
func (d *Dispatcher) Secrets(in *state.Instance) (values []string) {
	for name, sealed := range in.Secrets {
		plain, err := d.cfg.Key.Open(sealed, state.SecretContext(in.Container, name))
		if err != nil { // then the instance has not received it either
			continue
		}
		text := string(plain)
		_ = json.Unmarshal(plain, &text) // other types than strings stay as they are
		values = append(values, text)
	}
	return values
}

// sampleValue is a trial's value of a parameter that no user has entered. It is empty if none is obvious.
func sampleValue(p *spec.Parameter) string {
	switch p.Kind {
	case spec.ChoiceParameter:
		return p.Choices[0]
	case spec.NumberParameter:
		return strconv.FormatFloat(p.Min, 'f', -1, 64)
	}
	return ""
}

package dispatch

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// addProbe has the agent request the heartbeat URL, or the page that visitors open first, if the instance must respond.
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
	return nil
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

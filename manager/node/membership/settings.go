package membership

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// difference is a setting that must be the same on all managers and isn't.
type difference struct {
	setting string
	others  []string // names of managers with another value, sorted
	odd     bool     // no more managers have this one's value than another one
}

// differences compares this manager's settings with those of the managers in contact. Older versions report none, and a
// setting that only one side knows is not compared.
func (n *Controller) differences() (list []difference) {
	others, same, mine := make(map[string][]string), make(map[string]int), n.cfg.Settings()
	n.mu.Lock()
	for id, h := range n.heard {
		if time.Since(h.at) >= contact {
			continue
		}
		for setting, value := range h.status.Settings {
			switch own, known := mine[setting]; {
			case known && own != value:
				others[setting] = append(others[setting], id)
			case known:
				same[setting]++
			}
		}
	}
	n.mu.Unlock()
	if len(others) == 0 {
		return nil
	}
	var names map[string]string
	if err := n.store.View(func(tx *state.Tx) (err error) {
		names, err = managerNames(tx)
		return err
	}); err != nil {
		return nil // the store is closed
	}
	for _, setting := range slices.Sorted(maps.Keys(others)) {
		d := difference{setting: setting, odd: len(others[setting]) >= 1+same[setting]}
		for _, id := range others[setting] {
			d.others = append(d.others, cmp.Or(names[id], id))
		}
		slices.Sort(d.others)
		list = append(list, d)
	}
	return list
}

// Different are warnings about settings of this manager that must be the same on all. Where most managers agree, only
// the others warn.
func (n *Controller) Different() (warnings []msg.Text) {
	settings := make(map[string][]string) // by the managers that have other values
	for _, d := range n.differences() {
		if d.odd {
			others := strings.Join(d.others, " and ")
			settings[others] = append(settings[others], d.setting)
		}
	}
	for _, others := range slices.Sorted(maps.Keys(settings)) {
		warnings = append(warnings, msg.New("%s should have the same value as on %s. This is expected while you "+
			"change settings one manager at a time.", strings.Join(settings[others], ", "), others))
	}
	return warnings
}

// settingsPatience is how long a change of settings may take until it is a fault.
const settingsPatience = 10 * time.Minute

// settingsLog logs once that settings differ, once more if they still do after settingsPatience, and when they no
// longer do.
type settingsLog struct {
	last   string
	since  time.Time
	warned bool
}

func (l *settingsLog) note(logger *slog.Logger, list []difference, now time.Time) {
	var parts []string
	for _, d := range list {
		parts = append(parts, d.setting+" ("+strings.Join(d.others, ", ")+")")
	}
	text := strings.Join(parts, ", ")
	switch {
	case text != l.last && text == "":
		logger.Info("all managers have the same settings again")
	case text != l.last:
		logger.Info("some settings differ from those of other managers", "settings", text)
	case text != "" && !l.warned && now.Sub(l.since) >= settingsPatience:
		logger.Warn("some settings still differ from those of other managers", "settings", text)
		l.warned = true
	}
	if text != l.last {
		l.last, l.since, l.warned = text, now, false
	}
}

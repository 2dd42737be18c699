package usage

import (
	"context"
	"encoding/json"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/client"
)

// Method is the call by which other managers ask the leader; see Serve.
const Method = "figures"

// askTimeout bounds the question to the leader: pages wait for it.
const askTimeout = time.Second

// Query says of what to report: exactly one of these.
type Query struct {
	Container string `json:",omitempty"`
	Project   string `json:",omitempty"`
	Node      string `json:",omitempty"`
}

// Report tells what something uses and has used. Another manager than the leader asks that; the error has code
// Unavailable where it can't be asked.
func (b *Collector) Report(ctx context.Context, of Query) (r client.UsageReport, err error) {
	leader := b.cfg.Leader()
	switch leader {
	case b.cfg.Self:
		return b.here(of)
	case "":
		return r, fault.New(fault.Unavailable, "Resource usage is unavailable, because the cluster has no leader. "+
			"Try again in a few seconds.")
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	err = b.cfg.Call(ctx, leader, Method, of, &r)
	return r, err
}

// Serve answers another manager.
func (b *Collector) Serve(body []byte) ([]byte, error) {
	var of Query
	if err := json.Unmarshal(body, &of); err != nil {
		return nil, fault.New(fault.Invalid, "Cannot decode the other manager's request. Upgrade all managers to the "+
			"same version.")
	}
	r, err := b.here(of)
	if err != nil {
		return nil, err
	}
	return json.Marshal(r)
}

func (b *Collector) here(of Query) (client.UsageReport, error) {
	ids, err := b.ids(of)
	if err != nil {
		return client.UsageReport{}, err
	}
	return b.sum(ids, time.Now()), nil
}

// ids are the containers whose figures are summed up, with their instances.
func (b *Collector) ids(of Query) (ids []string, err error) {
	err = b.cfg.Store.View(func(tx *state.Tx) error {
		var list []state.Instance
		var err error
		switch {
		case of.Container != "":
			ids = []string{of.Container}
			list, err = tx.PoolOf(of.Container)
		case of.Project != "":
			list, err = tx.InstancesIn(of.Project)
		case of.Node != "":
			list, err = tx.InstancesOn(of.Node)
		}
		for _, c := range list {
			ids = append(ids, c.ID)
		}
		return err
	})
	return ids, err
}

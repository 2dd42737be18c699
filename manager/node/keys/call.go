package keys

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
)

// Method is what managers call at each other to get a cluster key.
const Method = "cluster-key"

// fetchTimeout bounds the answer of one manager.
const fetchTimeout = 5 * time.Second

type keyRequest struct{ Number uint64 }

type keyAnswer struct{ Key pki.Key }

var errNoKey = fault.New(fault.NotFound, "This manager does not have the requested cluster key.")

// Serve gives a cluster key to another manager, which has shown its certificate.
func (k *Rotator) Serve(from string, body []byte) ([]byte, error) {
	var in keyRequest
	if err := json.Unmarshal(body, &in); err != nil {
		return nil, fmt.Errorf("reading the request for a cluster key: %w", err)
	}
	err := k.store.View(func(tx *state.Tx) error {
		n, _, err := tx.Node(from)
		if err == nil && n.Role != state.ManagerNode {
			err = fault.New(fault.Forbidden, "Only the cluster's managers can request its key.")
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	key, ok := k.cfg.Keys.Keys().Find(in.Number)
	if !ok {
		return nil, errNoKey
	}
	return json.Marshal(keyAnswer{key})
}

var errNobody = errors.New("no other manager has it")

// fetch gets a cluster key from another manager.
func (k *Rotator) fetch(ctx context.Context, number uint64) (pki.Key, error) {
	var managers []state.Node
	if err := k.store.View(func(tx *state.Tx) (err error) {
		managers, err = tx.Managers()
		return err
	}); err != nil {
		return nil, err
	}
	err := errNobody
	for _, m := range managers {
		if m.ID == k.self {
			continue
		}
		var answer keyAnswer
		calling, cancel := context.WithTimeout(ctx, fetchTimeout)
		failed := k.cfg.Call(calling, m.ID, Method, keyRequest{number}, &answer)
		cancel()
		switch {
		case failed == nil && answer.Key.Number() == number:
			return answer.Key, nil
		case fault.CodeOf(failed) != fault.NotFound:
			err = fmt.Errorf("requesting it from %s: %w", m.Name, failed)
		}
	}
	return nil, fmt.Errorf("getting the cluster key from another manager: %w", err)
}

package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// moved is a manager that is elsewhere than the cluster knows. It tells the leader itself, once the leader has found
// it.
type moved struct {
	from, to string // host:port; from is what the cluster knows meanwhile
}

// Where is the address of a manager, where known is the one that the cluster has agreed on. Another one comes from the
// manager itself, over a connection on which it has shown its certificate.
func (p *Peers) Where(id, known string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.where(id, known)
}

func (p *Peers) where(id, known string) string {
	if m, has := p.moved[id]; has && m.from == known {
		return m.to
	}
	return known
}

// found notes where a manager is, and tells whether it is another one of the cluster.
func (p *Peers) found(id, address string) bool {
	for _, m := range p.cfg.Managers() {
		if m.ID != id || id == p.self {
			continue
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.where(id, m.Address) != address {
			p.cfg.Logger.Info("another manager has a new address", "manager", id, "address", address)
			p.moved[id] = moved{from: m.Address, to: address}
		}
		return true
	}
	return false
}

// MethodLook has a manager look for others at a list of addresses.
const MethodLook = "look"

// Reconnect looks for other managers at addresses, after all of them have moved, and has those that it finds do the
// same. It returns their ids. The error says what is at the addresses where there was none.
func (p *Peers) Reconnect(ctx context.Context, addresses []string) (ids []string, err error) {
	ids, missing := p.look(ctx, addresses, append(slices.Clone(addresses), p.cfg.Address))
	if len(missing) > 0 {
		err = fault.New(fault.NotFound, msg.Join(" ", missing...))
	}
	return ids, err
}

// Look serves MethodLook.
func (p *Peers) Look(ctx context.Context, body []byte) ([]byte, error) {
	var addresses []string
	if err := json.Unmarshal(body, &addresses); err != nil {
		return nil, fmt.Errorf("reading a list of addresses: %w", err)
	}
	p.look(ctx, slices.DeleteFunc(addresses, func(a string) bool { return a == p.cfg.Address }), nil)
	return json.Marshal(struct{}{})
}

// look finds out who is at the addresses. Each manager there is given the list that it shall look at, unless that is
// empty.
func (p *Peers) look(ctx context.Context, addresses, next []string) (ids []string, missing []msg.Text) {
	var mu sync.Mutex
	var looking sync.WaitGroup
	for _, address := range addresses {
		looking.Go(func() {
			id, err := p.lookAt(ctx, address, next)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				missing = append(missing, msg.New("No other manager of this cluster was found at %s: "+
					"%s.", address, err))
			} else {
				ids = append(ids, id)
			}
		})
	}
	looking.Wait()
	return ids, missing
}

func (p *Peers) lookAt(ctx context.Context, address string, next []string) (id string, err error) {
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	tunnel, err := Dial(dialing, p.cfg.Credentials, address)
	if err != nil {
		return "", err
	}
	defer tunnel.Close()
	id = tunnel.Peer().NodeID
	if id == p.self {
		return "", errors.New("this is the manager's own address")
	}
	if !p.found(id, address) {
		return "", errors.New("the manager at this address was removed or has not joined")
	}
	if len(next) > 0 {
		// The call outlasts dialTimeout if the other manager has to wait for an address that does not respond.
		return id, CallOn(ctx, tunnel, MethodLook, next, &struct{}{})
	}
	return id, nil
}

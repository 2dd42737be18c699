package agent

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
)

// Join makes this machine a node of the cluster that the token is for: a manager at one of the addresses issues a
// certificate, which is saved in dir. A node that has one there, such as an expired one, keeps its id.
func Join(ctx context.Context, addresses []string, token, name, dir string) (pki.Identity, error) {
	join, err := pki.ParseJoinToken(token)
	if err != nil {
		return pki.Identity{}, err
	}
	if join.Role != pki.RoleAgent {
		return pki.Identity{}, errors.New("this is not an agent join token; get one with: kiosc join-token agent")
	}
	request := &wire.JoinRequest{
		Versions: []uint16{wire.Version},
		Secret:   join.Secret,
		Role:     string(pki.RoleAgent),
		Name:     name,
	}
	var key crypto.Signer
	former, err := pki.LoadIdentity(dir)
	switch {
	case err == nil:
		key, _ = former.Certificate.PrivateKey.(crypto.Signer)
		request.Former = former.Certificate.Certificate[0]
		request.CSR, err = former.Request()
	case errors.Is(err, os.ErrNotExist):
		key, request.CSR, err = pki.NewKey()
	}
	if err != nil {
		return pki.Identity{}, err
	}
	if err := pki.CheckRoom(dir); err != nil { // a node that can't keep its certificate would be listed for ever
		return pki.Identity{}, err
	}
	answer, err := wire.AskToJoin(ctx, addresses, join, request)
	if err != nil {
		return pki.Identity{}, err
	}
	identity, err := pki.JoinIdentity(key, answer.Certificate, append(answer.OtherCAs, answer.CA)...)
	if err != nil {
		return pki.Identity{}, err
	}
	if err := identity.Save(dir); err != nil {
		return pki.Identity{}, err
	}
	return identity, saveManagers(dir, answer.Managers)
}

// rejoinEvery is how often an agent tries to come back by its join token.
const rejoinEvery = time.Minute

// rejoined is when an agent last tried that. It lets one goroutine try at a time.
type rejoined struct {
	sync.Mutex
	at time.Time
}

// rejoin joins anew, with the token of the settings, because the certificate counts no longer. It returns cause, with
// what an operator has to do, unless that went well.
func (a *Agent) rejoin(ctx context.Context, cause error) error {
	a.rejoined.Lock()
	defer a.rejoined.Unlock()
	advice := fmt.Errorf("%w; get a token with \"kiosc join-token agent\", and start this agent with --join and "+
		"--token. It keeps its identity and its instances", cause)
	if a.cfg.Token == "" || time.Since(a.rejoined.at) < rejoinEvery {
		return advice
	}
	a.rejoined.at = time.Now()
	identity, err := Join(ctx, a.conns.addresses(), a.cfg.Token, a.cfg.Name, a.cfg.Dir)
	if err != nil {
		return fmt.Errorf("%w (the configured token failed: %w)", advice, err)
	}
	if err := a.cfg.Credentials.Rejoin(identity); err != nil {
		return err
	}
	return errors.New("the cluster issued a new certificate to this agent")
}

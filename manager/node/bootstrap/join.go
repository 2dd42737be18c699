package bootstrap

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"os"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/node/datadir"
	"kiosc/manager/node/membership"
	"kiosc/manager/node/peers"
)

const (
	// joinTimeout bounds one try to get a certificate, or to be admitted.
	joinTimeout = 20 * time.Second
	// admitPatience is how long a joining manager tries to be admitted; a cluster that elects a leader needs seconds.
	admitPatience = time.Minute
	admitPause    = 500 * time.Millisecond
)

// enter makes this manager part of a cluster that exists: it gets a certificate for the join token, then over the
// session that the certificate allows the cluster key and a place in Raft. One that is cut off goes on at the next
// start.
func (b *starter) enter(ctx context.Context) error {
	identity, err := pki.LoadIdentity(b.path(datadir.NodeDir))
	addresses := b.cfg.Join
	if errors.Is(err, os.ErrNotExist) {
		var answer *wire.JoinAnswer
		if identity, answer, err = b.askToJoin(ctx); err == nil {
			err = identity.Save(b.path(datadir.NodeDir))
			for _, other := range answer.Managers {
				addresses = append(addresses, other.Address)
			}
		}
	}
	if err != nil {
		return err
	}
	b.Credentials = pki.NewCredentials(identity)
	return b.askToBeAdmitted(ctx, addresses)
}

func (b *starter) askToJoin(ctx context.Context) (identity pki.Identity, answer *wire.JoinAnswer, err error) {
	token, err := pki.ParseJoinToken(b.cfg.Token)
	if err != nil {
		return identity, nil, err
	}
	if token.Role != pki.RoleManager {
		return identity, nil, errors.New("this is not a manager join token; get one with: kiosc join-token manager")
	}
	key, csr, err := pki.NewKey()
	if err != nil {
		return identity, nil, err
	}
	request := &wire.JoinRequest{
		Versions:     []uint16{wire.Version},
		Secret:       token.Secret,
		Role:         string(pki.RoleManager),
		CSR:          csr,
		Name:         b.cfg.Name,
		Address:      b.cfg.Address,
		FeatureLevel: uint16(state.KnownLevel),
	}
	// a node that can't keep its certificate would be listed for ever
	if err := pki.CheckRoom(b.path(datadir.NodeDir)); err != nil {
		return identity, nil, err
	}
	answer, err = wire.AskToJoin(ctx, b.cfg.Join, token, request)
	if err != nil {
		return identity, nil, err
	}
	identity, err = joined(key, answer)
	return identity, answer, err
}

func joined(key crypto.Signer, answer *wire.JoinAnswer) (pki.Identity, error) {
	return pki.JoinIdentity(key, answer.Certificate, append(answer.OtherCAs, answer.CA)...)
}

// askToBeAdmitted tries one manager after the other until one has made this one a member.
func (b *starter) askToBeAdmitted(ctx context.Context, addresses []string) error {
	if len(addresses) == 0 {
		return errors.New("this manager has not finished joining; specify the address of another manager with --join")
	}
	ctx, cancel := context.WithTimeout(ctx, admitPatience)
	defer cancel()
	for i := 0; ; i++ {
		answer, err := b.admitted(ctx, addresses[i%len(addresses)])
		if err == nil {
			return b.keep(answer)
		}
		if code := fault.CodeOf(err); code != fault.Unavailable && code != fault.Internal && code != fault.NotFound {
			return err
		}
		log := b.cfg.Logger.Warn
		if i < 3 { // the manager that was asked may not know this one yet
			log = b.cfg.Logger.Info
		}
		log("the cluster has not admitted this manager yet; retrying", "address", addresses[i%len(addresses)],
			"error", err)
		if backoff.Sleep(ctx, admitPause) != nil {
			return fmt.Errorf("the cluster did not admit this manager: %w", err)
		}
	}
}

// keep saves what an admitted manager needs. The key comes last: with it the manager has joined.
func (b *starter) keep(a membership.AdmitAnswer) error {
	if err := pki.SaveCA(b.Dir, a.CA, a.SealedCAKey); err != nil {
		return err
	}
	if err := consensus.PrepareJoin(b.path(datadir.RaftDir)); err != nil {
		return err
	}
	return pki.SaveKeys(b.path(datadir.KeyFile), append(pki.Keys{a.Key}, a.Next...))
}

func (b *starter) admitted(ctx context.Context, address string) (answer membership.AdmitAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	tunnel, err := peers.Dial(ctx, b.Credentials, address)
	if err != nil {
		return answer, err
	}
	defer tunnel.Close()
	if _, err := peers.Greet(ctx, tunnel, b.cfg.Version, b.cfg.Address); err != nil {
		return answer, err
	}
	err = peers.CallOn(ctx, tunnel, membership.MethodAdmit, membership.AdmitRequest{
		Address:  b.cfg.Address,
		Features: state.KnownLevel,
	}, &answer)
	return answer, err
}

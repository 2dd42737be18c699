package acme

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

// secretName is under which the managers keep the record.
const secretName = "certificates"

// record is what all managers know.
type record struct {
	Account      account
	Certificates map[string]*certificate // by the names that they are for
}

// account is at the CA whose Directory it has.
type account struct {
	Directory string
	Sealer    uint64
	Key       []byte // PKCS #8
	URL       string // empty before the CA has made it
	Email     string // as the CA knows it
}

// certificate is one, and what is under way for the next.
type certificate struct {
	Directory string   // of the CA that has issued it
	Sealer    uint64   // number of the cluster key of then
	Chain     [][]byte // DER, the certificate first; empty before there is one
	Key       []byte   // PKCS #8
	Order     *order   // nil for none
	Profile   string   `json:",omitempty"` // as ordered

	// Failures are how often in a row the next one could not be had, and Reason a sentence about the last time. The CA
	// isn't asked again before Next.
	Failures  int
	Reason    string
	ReasonMsg []byte `json:",omitempty"` // encoded msg.Text
	Next      time.Time
}

// order is one that the CA has taken. Type and Token are of the challenge that is being answered; empty for none.
type order struct {
	URL         string
	Sealer      uint64
	Key         []byte // of the certificate to come, PKCS #8
	Type, Token string
	Profile     string `json:",omitempty"`
}

func (c *certificate) parse() (*tls.Certificate, error) {
	if len(c.Chain) == 0 {
		return nil, errors.New("no certificate found")
	}
	leaf, err := x509.ParseCertificate(c.Chain[0])
	if err != nil {
		return nil, fmt.Errorf("reading a certificate: %w", err)
	}
	key, err := parseKey(c.Key)
	if err != nil {
		return nil, err
	}
	if !key.PublicKey.Equal(leaf.PublicKey) {
		return nil, errors.New("the certificate does not match the key")
	}
	return &tls.Certificate{Certificate: c.Chain, PrivateKey: key, Leaf: leaf}, nil
}

func newKey() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generating a key: %w", err)
	}
	return x509.MarshalPKCS8PrivateKey(key)
}

func parseKey(raw []byte) (*ecdsa.PrivateKey, error) {
	key, err := x509.ParsePKCS8PrivateKey(raw)
	if err != nil {
		return nil, fmt.Errorf("reading a key: %w", err)
	}
	private, ok := key.(*ecdsa.PrivateKey)
	if !ok {
		return nil, errors.New("unsupported key type")
	}
	return private, nil
}

// change brings a change of the record into the state, with an event that tells of it, or nil for none. Whatever else
// has changed in the meantime stays: edit may be called several times.
func (c *Manager) change(ctx context.Context, e *state.Event, edit func(*record) error) error {
	for {
		v, err := c.read()
		if err != nil {
			return err
		}
		next, err := v.record.clone()
		if err != nil {
			return err
		}
		if err := edit(next); err != nil {
			return err
		}
		err = c.propose(ctx, e, next, v.sealed)
		if fault.CodeOf(err) != fault.Conflict || ctx.Err() != nil {
			return err
		}
	}
}

func (r *record) clone() (*record, error) {
	next := new(record)
	plain, err := json.Marshal(r)
	if err == nil {
		err = json.Unmarshal(plain, next)
	}
	if next.Certificates == nil {
		next.Certificates = make(map[string]*certificate)
	}
	return next, err
}

// propose puts a record into the place of the one that was sealed.
func (c *Manager) propose(ctx context.Context, e *state.Event, next *record, was []byte) error {
	plain, err := json.Marshal(next)
	if err != nil {
		return err
	}
	sealed, err := c.cfg.Keys.Seal(plain, state.ManagerSecretContext(secretName))
	if err != nil {
		return err
	}
	var command state.Command = &state.ManagerSecretSet{Name: secretName, Sealed: sealed, Was: state.SealedSum(was)}
	if e != nil {
		if command, err = state.Record(*e, command); err != nil {
			return err
		}
	}
	_, err = c.cfg.Node.Propose(ctx, command)
	return err
}

package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// Identity is who this node is, with the means to prove it.
type Identity struct {
	Peer
	Certificate tls.Certificate
	// CAs are the authorities whose certificates count, first the one of this node's own. There are two while the
	// cluster goes from one to the next.
	CAs []*x509.Certificate
}

// NewIdentity makes a node's key and certificate where the CA is at hand; see Issue.
func NewIdentity(ca *CA, role Role, nodeID, clusterID string, now time.Time, life time.Duration) (Identity, error) {
	key, csr, err := NewKey()
	if err != nil {
		return Identity{}, err
	}
	certificate, err := ca.Issue(csr, role, nodeID, clusterID, now, life)
	if err != nil {
		return Identity{}, err
	}
	return JoinIdentity(key, certificate, ca.Certificate.Raw)
}

// JoinIdentity puts together what a node has and what the cluster gave it: a certificate, and the authorities to trust,
// one of which has issued it.
func JoinIdentity(key crypto.Signer, certificate []byte, cas ...[]byte) (Identity, error) {
	leaf, err := x509.ParseCertificate(certificate)
	if err != nil {
		return Identity{}, fmt.Errorf("reading the node's certificate: %w", err)
	}
	if public, ok := key.Public().(*ecdsa.PublicKey); !ok || !public.Equal(leaf.PublicKey) {
		return Identity{}, errors.New("the node's certificate does not match its key")
	}
	peer, err := PeerFromCertificate(leaf)
	if err != nil {
		return Identity{}, err
	}
	return Identity{Peer: peer, Certificate: tls.Certificate{PrivateKey: key, Leaf: leaf}}.Trusting(cas...)
}

// Trusting is the identity with other authorities to trust, in DER. The one that has issued its certificate must be
// among them.
func (id Identity) Trusting(cas ...[]byte) (Identity, error) {
	leaf := id.Certificate.Leaf
	id.CAs = nil
	issued := false
	for _, der := range cas {
		ca, err := x509.ParseCertificate(der)
		switch {
		case err != nil:
			return Identity{}, fmt.Errorf("reading the CA's certificate: %w", err)
		case id.Trusts(ca):
		case !issued && leaf.CheckSignatureFrom(ca) == nil:
			id.CAs, issued = slices.Insert(id.CAs, 0, ca), true
		default:
			id.CAs = append(id.CAs, ca)
		}
	}
	if !issued {
		return Identity{}, errors.New("the node's certificate is not signed by the cluster's certificate authority")
	}
	id.Certificate.Certificate = [][]byte{leaf.Raw, id.CAs[0].Raw}
	return id, nil
}

// Trusts tells whether the certificates of an authority count.
func (id Identity) Trusts(ca *x509.Certificate) bool { return slices.ContainsFunc(id.CAs, ca.Equal) }

// Accepts tells whether a certificate is of a CA that this node trusts. It doesn't look at its validity.
func (id Identity) Accepts(certificate *x509.Certificate) bool {
	return slices.ContainsFunc(id.CAs, func(ca *x509.Certificate) bool {
		return certificate.CheckSignatureFrom(ca) == nil
	})
}

// Roots are the CAs in DER.
func (id Identity) Roots() [][]byte {
	roots := make([][]byte, len(id.CAs))
	for i, ca := range id.CAs {
		roots[i] = ca.Raw
	}
	return roots
}

// RenewAt is when half of the certificate's life is over: time enough for a renewal that must be tried many times.
func (id Identity) RenewAt() time.Time {
	leaf := id.Certificate.Leaf
	issued := leaf.NotBefore.Add(backdate)
	return issued.Add(leaf.NotAfter.Sub(issued) / 2)
}

// Valid tells whether the certificate counts at a moment: it may have expired, or have been issued by a clock that was
// ahead.
func (id Identity) Valid(now time.Time) bool {
	leaf := id.Certificate.Leaf
	return !now.Before(leaf.NotBefore) && !now.After(leaf.NotAfter)
}

// Request asks for another certificate for the same key.
func (id Identity) Request() ([]byte, error) {
	key, ok := id.Certificate.PrivateKey.(crypto.Signer)
	if !ok {
		return nil, errNoSigner
	}
	return newRequest(key)
}

// Renewed is the identity with a new certificate for the same key and node.
func (id Identity) Renewed(certificate []byte) (Identity, error) {
	key, ok := id.Certificate.PrivateKey.(crypto.Signer)
	if !ok {
		return Identity{}, errNoSigner
	}
	renewed, err := JoinIdentity(key, certificate, id.Roots()...)
	if err != nil {
		return Identity{}, err
	}
	if renewed.Peer != id.Peer {
		return Identity{}, errors.New("the new certificate belongs to a different node")
	}
	return renewed, nil
}

var errNoSigner = errors.New("the node's key is not a signing key")

// identityFile has the private key, the node's certificate and those of the CAs, in PEM.
const identityFile = "node.pem"

// Save writes the identity into dir, readable by the owner alone, whole or not at all.
func (id Identity) Save(dir string) error {
	key, err := x509.MarshalPKCS8PrivateKey(id.Certificate.PrivateKey)
	if err != nil {
		return fmt.Errorf("encoding the node's key: %w", err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	for _, der := range append([][]byte{id.Certificate.Leaf.Raw}, id.Roots()...) {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("creating the directory for the node's certificate: %w", err)
	}
	return WriteFile(filepath.Join(dir, identityFile), text)
}

// identityRoom is more than an identity takes, in bytes.
const identityRoom = 64 << 10

// CheckRoom makes sure that Save can write in the directory.
func CheckRoom(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("creating the directory for the node's certificate: %w", err)
	}
	path := filepath.Join(dir, identityFile+".room")
	if err := WriteFile(path, make([]byte, identityRoom)); err != nil {
		return err
	}
	return os.Remove(path)
}

// ErrIdentity says that a node can't prove any more who it is.
var ErrIdentity = errors.New("restore the file from a copy, or remove this node with \"kiosc node rm NAME\", empty " +
	"its data directory, and join it again")

// LoadIdentity reads what Save wrote. The error is os.ErrNotExist where there is none, and ErrIdentity where it is
// damaged.
func LoadIdentity(dir string) (Identity, error) {
	path := filepath.Join(dir, identityFile)
	text, err := os.ReadFile(path)
	if err != nil {
		return Identity{}, fmt.Errorf("reading the node's certificate: %w", err)
	}
	id, err := parseIdentity(text)
	if err != nil {
		return Identity{}, fmt.Errorf("%s is damaged (%w); %w", path, err, ErrIdentity)
	}
	return id, nil
}

func parseIdentity(text []byte) (Identity, error) {
	var blocks [][]byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block.Bytes)
	}
	if len(blocks) < 3 {
		return Identity{}, errors.New("the key or a certificate is missing")
	}
	key, err := x509.ParsePKCS8PrivateKey(blocks[0])
	if err != nil {
		return Identity{}, fmt.Errorf("reading the node's key: %w", err)
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return Identity{}, errNoSigner
	}
	return JoinIdentity(signer, blocks[1], blocks[2:]...)
}

package pki

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
)

// Credentials is what a running node proves itself with. The identity can be replaced while connections are made: each
// handshake takes the one of its time. Its methods may be called from any goroutine.
type Credentials struct {
	identity atomic.Pointer[Identity]
}

// NewCredentials begins with an identity.
func NewCredentials(id Identity) *Credentials {
	c := new(Credentials)
	c.identity.Store(&id)
	return c
}

// Identity is the present one.
func (c *Credentials) Identity() Identity { return *c.identity.Load() }

// Peer is who this node is, which never changes.
func (c *Credentials) Peer() Peer { return c.identity.Load().Peer }

// Replace takes a renewed identity of the same node. Its certificate must be of a CA that was trusted before.
func (c *Credentials) Replace(id Identity) error {
	old := c.Identity()
	if id.Peer != old.Peer || len(id.CAs) == 0 || !old.Trusts(id.CAs[0]) {
		return errors.New("the new identity belongs to a different node or CA")
	}
	c.identity.Store(&id)
	return nil
}

// Rejoin takes the identity with which the same node has joined again. A join token has proven its CA.
func (c *Credentials) Rejoin(id Identity) error {
	if id.Peer != c.Peer() {
		return errors.New("the new identity belongs to a different node")
	}
	c.identity.Store(&id)
	return nil
}

// ServerConfig is a manager's TLS. A client certificate is verified when it is shown, and may be missing: whether one
// is needed depends on the protocol that the client asks for. There are no session tickets, so that each connection
// shows a certificate that is valid now.
func (c *Credentials) ServerConfig(protocols []string) *tls.Config {
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: protocols, ClientAuth: tls.VerifyClientCertIfGiven,
		SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			id, now := c.Identity(), config.Clone()
			now.Certificates, now.ClientCAs = []tls.Certificate{id.Certificate}, pool(id.CAs...)
			return now, nil
		},
	}
}

// ErrReplaced says that the cluster has replaced its CA, and no longer knows the one that a node's certificate is of,
// or that the node trusts: it was away for all of the time in which both counted.
var ErrReplaced = errors.New("the cluster rotated its certificate authority while this node was offline")

// ClientConfig is for one connection of a node to a manager of its own cluster.
func (c *Credentials) ClientConfig(protocol string) *tls.Config {
	id := c.Identity()
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{protocol}, RootCAs: pool(id.CAs...), ServerName: ManagerName,
		GetClientCertificate: func(asked *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			own := &c.identity.Load().Certificate
			if !slices.ContainsFunc(asked.AcceptableCAs, func(ca []byte) bool {
				return bytes.Equal(ca, own.Leaf.RawIssuer)
			}) {
				return nil, ErrReplaced
			}
			return own, nil
		},
		DynamicRecordSizingDisabled: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			peer, err := PeerFromCertificate(state.PeerCertificates[0])
			if err != nil {
				return err
			}
			if peer.Role != RoleManager || peer.ClusterID != id.ClusterID {
				return fmt.Errorf("the peer is a %s of cluster %s, not a manager of this cluster", peer.Role,
					peer.ClusterID)
			}
			return nil
		},
	}
}

// Explain says of the error of a connection to a manager that it is ErrReplaced, where the manager is of this node's
// cluster by name and of another CA.
func (c *Credentials) Explain(err error) error {
	var unverified *tls.CertificateVerificationError
	if !errors.As(err, &unverified) || !errors.As(err, new(x509.UnknownAuthorityError)) {
		return err
	}
	if peer, _ := PeerFromCertificate(unverified.UnverifiedCertificates[0]); peer.ClusterID != c.Peer().ClusterID {
		return err
	}
	return fmt.Errorf("%w (%w)", ErrReplaced, err)
}

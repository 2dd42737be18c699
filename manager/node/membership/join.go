package membership

import (
	"bytes"
	"cmp"
	"context"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// joinTimeout bounds the whole of one join.
const joinTimeout = 15 * time.Second

// maxJoining bounds the nodes that join at the same time. They have shown nothing yet, so they get little room.
const maxJoining = 16

// refusedJoin is the one answer to every wrong token, so that it tells nothing about the right one.
const refusedJoin = "The join token is not valid for this cluster. Get the current one with: kiosc join-token "

var errOlder = fault.New(fault.Conflict, "This manager runs an older version of Kiosc than the cluster. Install the "+
	"version that \"kiosc cluster status\" shows for the other managers, then join.")

// ServeJoin gives a certificate to a node that shows the secret of a join token.
func (n *Controller) ServeJoin(ctx context.Context, conn *tls.Conn, _ pki.Peer) {
	defer conn.Close()
	select {
	case n.joining <- struct{}{}:
		defer func() { <-n.joining }()
	default:
		return // more strangers than there is room for
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	conn.SetDeadline(time.Now().Add(joinTimeout))
	request, err := wire.ReadAs[*wire.JoinRequest](conn)
	if err != nil {
		return
	}
	logger := n.logger.With("name", request.Name, "role", request.Role, "from", conn.RemoteAddr().String())
	answer, err := n.join(ctx, request)
	var refused *fault.Error
	switch {
	case errors.As(err, &refused):
		answer = &wire.JoinAnswer{Refused: refused.Message.String(), Elsewhere: refused.Code == fault.Unavailable}
		logger.Warn("rejected a join request", "reason", refused.Message.String())
	case err != nil:
		answer = &wire.JoinAnswer{Refused: "The manager could not issue a certificate. See its log for details."}
		logger.Error("a node could not join", "error", err)
	default:
		logger.Info("a node joined", "node", answer.NodeID)
	}
	wire.Write(conn, answer)
}

// admits tells whether the node may join: what it speaks, and whether its token is that of its role.
func (n *Controller) admits(request *wire.JoinRequest) error {
	if _, ok := wire.Negotiate(request.Versions); !ok {
		return fault.New(fault.Conflict, msg.New("This manager uses protocol version %d, but the node uses %s. "+
			"Upgrade the older one to a compatible version of Kiosc.", wire.Version, request.Versions))
	}
	role := pki.Role(request.Role)
	if role != pki.RoleAgent && role != pki.RoleManager {
		return fault.New(fault.Invalid, "A node must join as a manager or an agent.")
	}
	var want []byte
	var level state.FeatureLevel
	err := n.store.View(func(tx *state.Tx) error {
		want, level = tx.JoinTokenHash(request.Role), tx.FeatureLevel()
		return nil
	})
	switch {
	case err != nil:
		return err
	case len(want) == 0 || subtle.ConstantTimeCompare(want, pki.HashSecret(request.Secret)) != 1:
		return fault.New(fault.Forbidden, msg.New("%s%s", refusedJoin, request.Role))
	case role == pki.RoleManager && state.FeatureLevel(request.FeatureLevel) < level:
		return errOlder
	}
	return nil
}

func (n *Controller) join(ctx context.Context, request *wire.JoinRequest) (*wire.JoinAnswer, error) {
	if err := n.admits(request); err != nil {
		return nil, err
	}
	role := pki.Role(request.Role)
	ca, err := n.cfg.CA()
	if err != nil {
		return nil, err
	}
	own := n.cfg.Credentials.Peer()
	peer := pki.Peer{Role: role, NodeID: uuid.NewString(), ClusterID: own.ClusterID}
	if len(request.Former) > 0 {
		former, err := ca.Former(request.Former, request.CSR, n.nodeKey)
		if err != nil || former.Role != role || former.ClusterID != own.ClusterID {
			return nil, fault.New(fault.Forbidden, "The certificate in the node's data directory does not belong to "+
				"this cluster. To join, start the node with an empty data directory.")
		}
		peer = former
	}
	certificate, err := ca.Issue(request.CSR, peer.Role, peer.NodeID, peer.ClusterID, time.Now(), n.cfg.CertLife)
	if err != nil {
		return nil, err
	}
	var node state.Node // known already where it joins again
	if err := n.store.View(func(tx *state.Tx) (err error) {
		node, _, err = tx.Node(peer.NodeID)
		return err
	}); err != nil {
		return nil, err
	}
	node.ID, node.Name, node.Role, node.JoinedAt, node.Address = peer.NodeID, request.Name, state.NodeRole(role),
		time.Now().UTC(), request.Address
	joined, err := state.Record(joinEvent(&node), &state.NodeRegistered{Node: node})
	if err != nil {
		return nil, err
	}
	if _, err = n.node.Propose(ctx, joined); err != nil {
		return nil, err
	}
	if err := n.noteKey(ctx, peer.NodeID, certificate); err != nil {
		return nil, err
	}
	answer := &wire.JoinAnswer{
		NodeID:      peer.NodeID,
		ClusterID:   peer.ClusterID,
		Certificate: certificate,
		CA:          ca.Certificate.Raw,
		Managers:    Addresses(n.node),
	}
	err = n.store.View(func(tx *state.Tx) error {
		cas, err := tx.CAs()
		answer.OtherCAs = slices.DeleteFunc(cas, func(der []byte) bool { return bytes.Equal(der, answer.CA) })
		return err
	})
	return answer, err
}

// joinEvent tells of a node that has joined by a join token.
func joinEvent(n *state.Node) state.Event {
	description := msg.New("{node} joins the cluster as %s", msg.Enum(n.Role))
	return state.Event{
		ID:             uuid.NewString(),
		Time:           n.JoinedAt,
		App:            "kioscadmin",
		Name:           "node_join",
		Status:         state.EventOK,
		Description:    description.String(),
		DescriptionMsg: description,
		Objects:        []state.EventObject{{Label: "node", Name: n.Name, Model: "Node", ID: n.ID}},
	}
}

// noteKey makes known that the key of a certificate is the node's. It is noted later, where not all managers know the
// command.
func (n *Controller) noteKey(ctx context.Context, id string, certificate []byte) error {
	c, err := x509.ParseCertificate(certificate)
	if err != nil {
		return fmt.Errorf("reading the certificate: %w", err)
	}
	_, err = n.node.Propose(ctx, &state.NodeKeysNoted{Keys: map[string][]byte{id: pki.KeySum(c)}})
	if errors.Is(err, consensus.ErrTooEarly) {
		return nil
	}
	return err
}

// Renew makes a new certificate for a node that has shown its present one.
func (n *Controller) Renew(peer pki.Peer, csr []byte) ([]byte, error) {
	// The state may not know of a removal.
	if err := cmp.Or(n.node.Serviceable(), n.refuseRemoved(peer.NodeID)); err != nil {
		return nil, err
	}
	ca, err := n.cfg.CA()
	if err != nil {
		return nil, err
	}
	return ca.Issue(csr, peer.Role, peer.NodeID, peer.ClusterID, time.Now(), n.cfg.CertLife)
}

// JoinToken implements site.Cluster.
func (n *Controller) JoinToken(role string) (string, error) {
	known, err := n.knownSecret(role)
	if err != nil || known == "" {
		return "", err
	}
	ca, err := n.cfg.CA()
	if err != nil {
		return "", err
	}
	token := pki.NewJoinToken(pki.Role(role), ca.Certificate)
	token.Secret = known
	return token.String(), nil
}

// NewJoinToken implements site.Cluster.
func (n *Controller) NewJoinToken(ctx context.Context, role string, replace bool, e state.Event) (string, error) {
	ca, err := n.cfg.CA()
	if err != nil {
		return "", err
	}
	token := pki.NewJoinToken(pki.Role(role), ca.Certificate)
	sealed, err := n.cfg.Keys.Seal([]byte(token.Secret), state.JoinTokenContext(role))
	if err != nil {
		return "", err
	}
	set, err := state.Record(e, &state.JoinTokenSet{
		Role:   role,
		Hash:   pki.HashSecret(token.Secret),
		Sealed: sealed,
		IfNone: !replace,
	})
	if err != nil {
		return "", err
	}
	_, err = n.node.Propose(ctx, set)
	if !replace && fault.CodeOf(err) == fault.Conflict { // made through another manager, which this one knows by now
		return n.JoinToken(role)
	}
	return token.String(), err
}

func (n *Controller) knownSecret(role string) (string, error) {
	var sealed []byte
	err := n.store.View(func(tx *state.Tx) error {
		sealed = tx.SealedJoinToken(role)
		return nil
	})
	if err != nil || len(sealed) == 0 {
		return "", err
	}
	secret, err := n.cfg.Keys.Open(sealed, state.JoinTokenContext(role))
	return string(secret), err
}

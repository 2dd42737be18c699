package people

import (
	"bytes"
	"context"
	"errors"
	"regexp"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// A key login is the device login of RStudio. The client sends a public key and an ID of its choice, and signs its
// requests. Approval stores the key as a token that can only publish to one project. The ID is not a secret.
const (
	// MaxClockSkew is how far the time of a signature may be from the manager's.
	MaxClockSkew = 5 * time.Minute

	keyReceiptContext = "key-receipt"
)

var keyID = regexp.MustCompile(`^[\w-]{8,128}$`)

// ErrBadSignature does not say why, because its caller is anonymous.
var ErrBadSignature = fault.New(fault.Unauthenticated, "The request's signature is not valid, or its token is not "+
	"approved, was deleted, or belongs to a deactivated user. Connect your account again.")

var (
	errKeyID = fault.New(fault.Invalid, "The token ID is not valid. Use 8 to 128 letters, digits, dashes and "+
		"underscores.")
	errKeyProject = fault.New(fault.NotFound, "The server URL does not contain a project's UUID. Copy the URL from "+
		"the project's deploy page.")
	errReplayed = fault.New(fault.Unauthenticated, "This signed request was already received. If two programs "+
		"publish with this account at the same time, try again.")
	errKeyLoginExpired = fault.New(fault.Forbidden, "The login request has expired. Start the login again.")
)

// KeyLoginInput is a client's request for a token with a public key.
type KeyLoginInput struct {
	Project, ID, PublicKey string
}

// keyReceipt identifies a pending request, which is not stored, for its client.
type keyReceipt struct {
	Hash     []byte
	Deadline int64
}

// StartKeyLogin returns a sealed request for DeviceLoginPath, and a receipt for SignedRequest. It does not read the
// project, so that anonymous callers cannot learn whether it exists.
func (s *Service) StartKeyLogin(in KeyLoginInput, address string) (request, receipt string, err error) {
	if id, err := uuid.Parse(in.Project); err != nil || id.String() != in.Project {
		return "", "", errKeyProject
	}
	if !keyID.MatchString(in.ID) {
		return "", "", errKeyID
	}
	key, err := auth.ParsePublicKey(in.PublicKey)
	if err != nil {
		return "", "", err
	}
	if err := s.canApprove(state.Token{PublicKey: key}); err != nil {
		return "", "", err
	}
	d := DeviceLogin{
		Address:   oneLine(address, maxDeviceName),
		Scope:     state.ScopePublish,
		Hash:      auth.HashKeyID(in.Project, in.ID),
		Deadline:  time.Now().Add(DeviceLoginLife).Unix(),
		Project:   in.Project,
		PublicKey: key,
	}
	if request, err = s.sealValue(d, deviceRequestContext); err != nil {
		return "", "", err
	}
	receipt, err = s.sealValue(keyReceipt{d.Hash, d.Deadline}, keyReceiptContext)
	return request, receipt, err
}

// SignedRequest is a request to a project's publishing API.
type SignedRequest struct {
	Project, ID string
	// Message is the text that was signed. It must contain Time.
	Message   string
	Time      time.Time
	Signature []byte
	// Receipt is optional. With it, a denied or expired login fails with Forbidden instead of ErrBadSignature.
	Receipt string
}

// BySignature returns the actor of a signed request. The cluster accepts each message only once.
func (s *Service) BySignature(ctx context.Context, r SignedRequest) (auth.Actor, error) {
	now := timeline.Now()
	if now.Sub(r.Time).Abs() >= MaxClockSkew {
		// Not Unauthenticated, on which a client that waits for approval would poll forever.
		return auth.Actor{}, fault.New(fault.Forbidden, msg.New("The request was signed at %s, but the server's time "+
			"is %s. Correct your computer's clock and try again.", r.Time.UTC().Format(time.RFC3339),
			now.Format(time.RFC3339)))
	}
	hash := auth.HashKeyID(r.Project, r.ID)
	a, _, err := s.byGrant(hash, true, func(tx *state.Tx, hash []byte) (grant, bool, error) {
		t, ok, err := tx.Token(hash)
		if err == nil && !ok {
			err = s.keyLoginEnded(tx, hash, r.Receipt)
		}
		return grantOf(t), ok && auth.VerifySignature(t.PublicKey, r.Message, r.Signature), err
	})
	if errors.Is(err, ErrNotLoggedIn) {
		return auth.Actor{}, ErrBadSignature
	} else if err != nil {
		return auth.Actor{}, err
	}
	// The message identifies the request, because a signature has several encodings.
	_, err = timeline.Propose[any](ctx, s.cfg.Timeline, &state.AppCodeUsed{
		ID:        auth.HashSecret(string(hash) + r.Message),
		ExpiresAt: r.Time.Add(MaxClockSkew).UTC(),
		At:        now,
	})
	if fault.CodeOf(err) == fault.Conflict {
		return auth.Actor{}, errReplayed
	} else if err != nil {
		return auth.Actor{}, err
	}
	return a, nil
}

// keyLoginEnded returns why the login of a receipt has ended without a token, or nil if it may still be pending.
func (s *Service) keyLoginEnded(tx *state.Tx, hash []byte, sealed string) error {
	var receipt keyReceipt
	if !s.openValue(sealed, keyReceiptContext, &receipt) || !bytes.Equal(receipt.Hash, hash) {
		return nil
	}
	switch deadline := time.Unix(receipt.Deadline, 0); {
	case tx.CodeUsed(hash, deadline):
		return errDeviceLoginDenied
	case time.Since(deadline) > collectGrace:
		return errKeyLoginExpired
	}
	return nil
}

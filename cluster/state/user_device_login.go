package state

import "kiosc/cluster/fault"

// ErrDeviceLoginOver rejects a login request that can no longer be approved or denied.
var ErrDeviceLoginOver = fault.New(fault.Conflict, "This login request has expired or was already used. "+
	"Start the login again.")

// DeviceLoginDecided approves or denies a client's request for a token. Pending requests are not stored. A decided one
// is stored as a used one-time code, so only the first decision counts.
type DeviceLoginDecided struct {
	Request AppCodeUsed
	// Token is nil for a denial.
	Token *Token `cbor:",omitempty"`
}

func (c *DeviceLoginDecided) needs() FeatureLevel { return c.Token.needs() }

func (c *DeviceLoginDecided) apply(tx *Tx) (any, error) {
	_, err := c.Request.apply(tx)
	if fault.CodeOf(err) == fault.Conflict {
		return nil, ErrDeviceLoginOver
	}
	if err != nil || c.Token == nil {
		return nil, err
	}
	return (&TokenCreated{Token: *c.Token}).apply(tx)
}

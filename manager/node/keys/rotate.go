package keys

import (
	"context"
	"crypto/sha256"
	"strings"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
)

const (
	// lostAfter is how long a leader looks for a key that only a lost manager had before it makes another one.
	lostAfter = 5 * time.Second
	// lookBytes bounds the sealed values that are held at once to be sealed anew, commandBytes those in one command.
	lookBytes    = 4 << 20
	commandBytes = 128 << 10
)

// Begin makes the next CA or cluster key and begins to bring it to all nodes. The event tells of it.
func (k *Rotator) Begin(ctx context.Context, r state.Rotation, e state.Event) error {
	k.mu.Lock() // or the next key would be dropped as one that nobody knows
	defer k.mu.Unlock()
	next := map[state.RotationOf]func(*state.Rotation) error{state.RotateCA: k.nextCA, state.RotateKey: k.nextKey}[r.Of]
	if next == nil {
		return fault.New(fault.Invalid, "Specify whether to rotate the CA or the cluster key.")
	}
	if err := k.free(); err != nil {
		return err
	}
	if err := next(&r); err != nil {
		return err
	}
	command, err := state.Record(e, &state.RotationStarted{Rotation: r})
	if err != nil {
		return err
	}
	_, err = k.node.Propose(ctx, command)
	return err
}

// free refuses where no rotation can begin, before anything is made for it.
func (k *Rotator) free() error {
	return k.store.View(func(tx *state.Tx) error {
		r, _, err := tx.Rotation()
		switch {
		case err != nil:
			return err
		case r.UnderWay():
			return r.Refusal()
		case tx.FeatureLevel() < state.LevelOf(&state.RotationStarted{}):
			return consensus.ErrTooEarly
		}
		return nil
	})
}

func (k *Rotator) nextCA(r *state.Rotation) error {
	if older := k.cfg.Agents.WithoutCAs(); len(older) > 0 {
		return fault.New(fault.Conflict, msg.New("The agents on these Docker hosts are too old for a rotation: %s. "+
			"Upgrade them first.", strings.Join(older, ", ")))
	}
	present, err := k.CA()
	if err != nil {
		return err
	}
	next, err := pki.NextCA(present.Certificate, time.Now())
	if err != nil {
		return err
	}
	key, err := next.MarshalKey()
	if err != nil {
		return err
	}
	r.OtherCA = next.Certificate.Raw
	r.NextCAKey, err = k.cfg.Keys.Seal(key, state.CAContext)
	return err
}

// nextKey makes a key and keeps it, for this manager first of all.
func (k *Rotator) nextKey(r *state.Rotation) error {
	key := pki.NextKey()
	r.OtherKey = key.Number()
	return k.have(union(k.cfg.Keys.Keys(), pki.Keys{key}), k.cfg.Credentials.Identity().Roots())
}

// Lead takes rotations on, for the leader alone, until ctx ends.
func (k *Rotator) Lead(ctx context.Context) {
	changed, stop := k.store.Watch(state.TopicRotation)
	defer stop()
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		if err := k.lead(ctx); err != nil && ctx.Err() == nil {
			k.logger.Warn("cannot continue the rotation; retrying", "error", err)
		}
		select {
		case <-changed:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (k *Rotator) lead(ctx context.Context) error {
	w, err := k.wanted()
	if err != nil || !w.rotation.UnderWay() {
		return err
	}
	r := w.rotation
	now := time.Now().UTC()
	if r.Of == state.RotateKey && r.Step == state.Spreading && now.Sub(r.StepAt) > lostAfter {
		if err := k.replaceLost(ctx, r); err != nil {
			return err
		}
	}
	if r.Of == state.RotateKey && r.Step == state.Switching {
		if done, err := k.resealSome(ctx, w.keys[0]); err != nil || !done {
			return err
		}
	}
	for _, n := range w.nodes {
		if r.Awaits(&n) {
			return nil
		}
	}
	if r.Step == state.Switching && now.Before(r.StepAt.Add(r.Overlap)) {
		return nil
	}
	got, err := k.node.Propose(ctx, &state.RotationAdvanced{ID: r.ID, From: r.Step, At: now})
	if fault.CodeOf(err) == fault.Conflict {
		return nil // something has changed since the look
	}
	if after, ok := got.(state.Rotation); ok && !after.UnderWay() {
		k.logger.Info("a rotation is complete", "of", r.Of, "begun_by", r.StartedBy)
	}
	return err
}

// replaceLost begins to spread another key where the manager was lost that had the only copy. Nothing is sealed with it
// yet.
func (k *Rotator) replaceLost(ctx context.Context, r state.Rotation) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if _, missing := k.collect(ctx, []uint64{r.OtherKey}); missing == nil {
		return nil
	}
	r.StepAt = time.Now().UTC()
	if err := k.nextKey(&r); err != nil {
		return err
	}
	_, err := k.node.Propose(ctx, &state.RotationStarted{Rotation: r})
	return err
}

// resealSome seals values anew with a key, and tells whether there were none.
func (k *Rotator) resealSome(ctx context.Context, number uint64) (done bool, err error) {
	keys := k.cfg.Keys.Keys()
	key, ok := keys.Find(number)
	if !ok {
		return false, errNoKey
	}
	var old []state.SealedValue
	size := 0
	if err := k.store.View(func(tx *state.Tx) error {
		return tx.EachSealed(func(v state.SealedValue) bool {
			if pki.SealedWith(v.Sealed) != number {
				old, size = append(old, v), size+len(v.Sealed)
			}
			return size < lookBytes
		})
	}); err != nil {
		return false, err
	}
	var unopened []string
	command, size := new(state.SecretsResealed), 0
	for i, v := range old {
		plain, err := keys.Open(v.Sealed, v.Context)
		if err != nil { // such as one that was damaged long ago; nobody can use it
			unopened = append(unopened, k.place(v.Context))
		} else {
			was := sha256.Sum256(v.Sealed)
			if v.Sealed, err = key.Seal(plain, v.Context); err != nil {
				return false, err
			}
			command.Values, size = append(command.Values, state.ResealedValue{SealedValue: v, Was: was[:]}),
				size+len(v.Sealed)
		}
		if size < commandBytes && i < len(old)-1 || len(command.Values) == 0 {
			continue
		}
		if _, err := k.node.Propose(ctx, command); err != nil {
			return false, err
		}
		command, size = new(state.SecretsResealed), 0
	}
	k.unopened.Store(&unopened)
	return len(old) == 0, nil
}

// place says for people where a sealed value is.
func (k *Rotator) place(context string) (place string) {
	k.store.View(func(tx *state.Tx) error {
		place = tx.SealedPlace(context)
		return nil
	})
	return place
}

package matrix_test

import (
	"context"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

type noContent struct{}

func (noContent) Status(context.Context) (s client.StoreStatus, _ error)        { return s, nil }
func (noContent) Progress(context.Context, string) (j client.StoreJob, _ error) { return j, nil }
func (noContent) Reset(context.Context) error                                   { return nil }

func (noContent) Verify(context.Context, auth.Actor, bool, state.Event) (j client.StoreJob, _ error) {
	return j, nil
}

func (noContent) Migrate(context.Context, auth.Actor, string, state.Event) (j client.StoreJob, _ error) {
	return j, nil
}

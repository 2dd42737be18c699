package fault_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
)

func TestCodeOf(t *testing.T) {
	require.Equal(t, fault.Code(""), fault.CodeOf(nil))
	require.Equal(t, fault.Internal, fault.CodeOf(errors.New("a cause")))
	require.Equal(t, fault.Conflict, fault.CodeOf(fmt.Errorf("doing: %w", fault.New(fault.Conflict, "It runs."))))
}

func TestFields(t *testing.T) {
	fields := make(fault.Fields)
	require.NoError(t, fields.Err())
	fields.Add("title", "This field may not be blank.")
	fields.Add("port", "Enter a number.")
	fields.Add("port", "It is in use.")

	var err *fault.Error
	require.ErrorAs(t, fields.Err(), &err)
	require.Equal(t, fault.Error{Code: fault.Invalid, Message: fault.CorrectFields, Fields: fields}, *err)
	require.Equal(t, "Enter a number.", err.Sentence().String(), "the first field, whatever the order of the map")
	require.Equal(t, "It runs.", fault.New(fault.Conflict, "It runs.").Sentence().String())
}

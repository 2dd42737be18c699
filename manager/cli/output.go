package cli

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// output returns a function that prints the result of a client call: with text, or as received with --json.
func output[T any](cmd *cobra.Command, c *connection, text func(io.Writer, T) error) func(T, error) error {
	return func(result T, err error) error {
		if err != nil {
			return err
		}
		return show(cmd, c, result, c.response, text)
	}
}

// show prints a value with text, or its JSON with --json.
func show[T any](cmd *cobra.Command, c *connection, value T, raw json.RawMessage, text func(io.Writer, T) error) error {
	if c.asJSON {
		return printJSON(cmd.OutOrStdout(), raw)
	}
	return text(cmd.OutOrStdout(), value)
}

// responseItems splits the latest response, which the client has decoded as a list.
func (c *connection) responseItems() (items []json.RawMessage) {
	_ = json.Unmarshal(c.response, &items) // known to be valid
	return items
}

// jsonFields splits a valid JSON object.
func jsonFields(object json.RawMessage) (fields map[string]json.RawMessage) {
	_ = json.Unmarshal(object, &fields)
	return fields
}

// printList prints objects of the API as one list.
func printList(w io.Writer, objects []json.RawMessage) error {
	list, err := json.Marshal(objects)
	if err != nil {
		return fmt.Errorf("encoding the list: %w", err)
	}
	return printJSON(w, list)
}

// orEmpty returns "" for null.
func orEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

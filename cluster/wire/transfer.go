package wire

// TicketLength is the length of a TransferHeader's ticket.
const TicketLength = 26

// TransferHeader opens a stream of kind Transfer, which invites the agent to dial a manager with ALPNTransfer and send
// the ticket. The agent closes the stream once it has, or sends a Refusal. An older agent kills the stream.
type TransferHeader struct {
	Manager string // node ID
	Ticket  string
	// Term is set for the jobs of a leader; see transfer.WithTerm.
	Term uint64 `cbor:",omitempty"`
}

package cli

// For tests of what people see at a given time.
var (
	ShowCluster = showCluster
	ShowDetails = showDetails
	Ago         = ago
	Greet       = greet
)

// ManagerConfig is what "kiosc manager" makes of its settings.
var ManagerConfig = managerConfig

// ArchiveFile adds an entry to the archive of "kiosc volume put".
var ArchiveFile = archiveFile

// Run runs a command with an environment, standard input and output of its own.
var Run = run

// NewRoot makes the whole command line.
var NewRoot = newRoot

// Package volumefs copies, exports, imports, browses and seals the files of a volume. It runs in helper containers.
//
// Copies and exports preserve owners, modes, times, symbolic and hard links, FIFOs, holes, ACLs, file capabilities and
// user.* attributes, including those of the top directory. They omit device nodes, and exports also omit sockets.
//
// Invariants:
//   - Every path is resolved one component at a time from an open directory, and never through a symbolic link.
//   - A Receiver and Import do not trust their input.
//   - A Sender skips a file only if its path, inode, ctime, mtime and size prove that it is unchanged. That knowledge
//     is only in memory, so a new process reads everything.
//   - Memory does not depend on the size of files. It grows by about 100 bytes for each file, and by the path of each
//     file with several links.
//
// # Owners of imported files
//
// An archive from Export keeps its owners and modes. The owners in any other archive are meaningless to the app, so its
// files get the owner and group of the existing volume's top directory, and lose ACLs, capabilities and setuid bits. If
// root owns that directory and lets its group or everyone write to it, they get the owner's permissions on all files. A
// volume that does not exist yet has no known user, so everyone gets them.
package volumefs

// Package discovery lets the processes of one user on one machine find running jobs.
//
// A job calls [Announce] once its HTTP server is listening, and withdraws the entry
// before it stops the server. Clients call [List]. Both get their directories from [Dirs].
//
// Each entry is a subdirectory that the job's process keeps locked. An entry that is not
// locked is stale, and Announce and List remove it. On a file system without locks, stale
// entries remain. The entry's file is renamed into place, so readers never see a partial
// file. On Unix, a directory that another user owns or can write to is rejected, because
// an entry determines where commands are sent.
//
// A job without a configured token gets one from [Token], and puts it into its entry. Only the
// user can read the files that hold a token.
package discovery
